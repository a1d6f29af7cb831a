//! Builds the web interface into a program.
//!
//! With a build script, each edit of a page would make cargo compile all that depends on this crate, the daemons' libraries
//! included. A macro in a program's `main.rs` costs only that file and the link.

use std::path::{Path, PathBuf};
use std::process::Command;

use proc_macro::{Literal, TokenStream};

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
/// A new file has no effect until one of these imports it, so cargo needn't watch folders.
const SOURCES: [&str; 5] = ["src", "index.html", "package-lock.json", "svelte.config.js", "vite.config.ts"];
/// The lints write it anew in each run, and it holds only types.
const GENERATED: &str = "schema.d.ts";

/// Runs `ops/scripts/ui.sh`, and gives the name and content of each file that it makes, as a `&'static [(&str, &[u8])]`. If the script
/// fails, it warns and gives no files: the daemons still work, and their page says what is missing. Use it only in a `main.rs`.
#[proc_macro]
pub fn files(_: TokenStream) -> TokenStream {
    let folder = Path::new(FOLDER);
    let mut watched = Vec::from_iter(SOURCES.iter().flat_map(|source| files_in(&folder.join(source))));
    watched.retain(|file| !file.ends_with(GENERATED));
    let entries = build(folder).unwrap_or_else(|why| {
        eprintln!("warning: the web interface is left out: {why}");
        // Newer than this compilation, so cargo tries again at the next build.
        let marker = folder.join("failed.log");
        watched.extend(std::fs::write(&marker, why).is_ok().then_some(marker));
        String::new()
    });
    let mut code = String::new();
    // Cargo watches the files that a source includes. These constants don't reach the program.
    for file in watched {
        code += &format!("const _: &[u8] = include_bytes!({file:?});");
    }
    format!("{{ {code} static FILES: &[(&str, &[u8])] = &[{entries}]; FILES }}")
        .parse()
        .expect("strings are written as Rust reads them")
}

/// The entries of the list, as code.
fn build(folder: &Path) -> Result<String, String> {
    let built = Command::new(folder.join("../scripts/ui.sh"))
        .output()
        .map_err(|error| format!("ops/scripts/ui.sh: {error}"))?;
    if !built.status.success() {
        return Err(format!("ops/scripts/ui.sh has failed:\n{}", String::from_utf8_lossy(&built.stderr)));
    }
    let (made, mut entries) = (folder.join("dist/web"), String::new());
    for file in files_in(&made) {
        let name = file.strip_prefix(&made).unwrap_or(&file);
        // Not `include_bytes!`: cargo would see files that are newer than this compilation, and repeat it.
        let content = std::fs::read(&file).map_err(|error| format!("{}: {error}", file.display()))?;
        entries += &format!("({name:?}, {}.as_slice()),", Literal::byte_string(&content));
    }
    Ok(entries)
}

/// A file itself, or those below a folder. They are sorted, so that builds are reproducible.
fn files_in(path: &Path) -> Vec<PathBuf> {
    if path.is_file() {
        return vec![path.to_owned()];
    }
    let entries = std::fs::read_dir(path).into_iter().flatten().flatten();
    let mut files = Vec::from_iter(entries.flat_map(|entry| files_in(&entry.path())));
    files.sort();
    files
}
