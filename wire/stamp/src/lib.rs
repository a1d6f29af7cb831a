//! The commit that a program is built from.
//!
//! A build script would make cargo compile its whole package again after each commit, and all that depends on it. A macro in a
//! program's `main.rs` costs only that file and the link. It also runs again whenever any source of the program has changed, so
//! its answer is never that of other sources.

use std::path::{Path, PathBuf};
use std::process::Command;

use proc_macro::TokenStream;

const DIGITS: usize = 8;

/// An `Option<&'static str>`, such as `4acab18f`, or `4acab18f-dirty` if tracked files differ from that commit. It is `None`
/// where git can't tell, as in a source archive. Use it only in a `main.rs`.
#[proc_macro]
pub fn commit(_: TokenStream) -> TokenStream {
    let package = PathBuf::from(std::env::var_os("CARGO_MANIFEST_DIR").unwrap_or_default());
    let root = package.ancestors().find(|folder| folder.join("Cargo.lock").is_file());
    let commit = root.and_then(|root| of_cargo_checkout(root).or_else(|| of_checkout(root)));
    let mut code = String::new();
    // Cargo watches the files that a source includes. These constants don't reach the program.
    for file in root.map(files_that_a_commit_changes).unwrap_or_default() {
        code += &format!("const _: &[u8] = include_bytes!({file:?});");
    }
    format!("{{ {code} let commit: Option<&'static str> = {commit:?}; commit }}")
        .parse()
        .expect("strings are written as Rust reads them")
}

/// `cargo install --git` works without the program `git`, and builds its checkout as it is.
fn of_cargo_checkout(root: &Path) -> Option<String> {
    if !root.join(".cargo-ok").is_file() {
        return None;
    }
    let read = |name: &str| std::fs::read_to_string(root.join(".git").join(name.trim())).ok();
    let head = read("HEAD")?;
    shortened(&head.strip_prefix("ref: ").map_or_else(|| Some(head.clone()), read)?)
}

fn of_checkout(root: &Path) -> Option<String> {
    let commit = shortened(&git(root, &["rev-parse", "--verify", "HEAD"])?)?;
    let changes = git(root, &["status", "--porcelain", "--untracked-files=no"])?;
    Some(if changes.is_empty() { commit } else { commit + "-dirty" })
}

fn shortened(id: &str) -> Option<String> {
    id.get(..DIGITS).filter(|id| id.bytes().all(|byte| byte.is_ascii_hexdigit())).map(str::to_owned)
}

fn files_that_a_commit_changes(root: &Path) -> Vec<String> {
    let branch = git(root, &["symbolic-ref", "--quiet", "HEAD"]);
    let names = ["HEAD", "logs/HEAD", "reftable/tables.list"].into_iter().chain(branch.as_deref());
    let files = names.filter_map(|name| Some(root.join(git(root, &["rev-parse", "--git-path", name])?)));
    files.filter(|file| file.is_file()).filter_map(|file| file.to_str().map(str::to_owned)).collect()
}

fn git(root: &Path, arguments: &[&str]) -> Option<String> {
    // Named, or git would answer for any repository in which a source archive was unpacked.
    let repository = ["--git-dir=.git", "--work-tree=.", "--no-optional-locks"];
    let output = Command::new("git").current_dir(root).args(repository).args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim_end().to_owned())
}
