//! `stamp::commit!` in a small program with a library, built by the real cargo.

use std::path::Path;
use std::process::Command;

use super::{commit_all, git, succeed, write};

const PACKAGE: &str = "edition = \"2024\"\nversion = \"1.0.0\"\n";

fn write_sources(folder: &Path) {
    let program = "[dependencies]\nstamp.path = \"stamp\"\n[workspace]\n";
    write(folder, "Cargo.toml", &format!("[package]\nname = \"program\"\n{PACKAGE}{program}"));
    write(folder, ".gitignore", "/target\n");
    write(folder, "src/lib.rs", "pub const UNKNOWN: &str = \"none\";\n");
    let main = "fn main() { print!(\"{}\", stamp::commit!().unwrap_or(program::UNKNOWN)); }\n";
    write(folder, "src/main.rs", main);
    let stamp = format!("[package]\nname = \"stamp\"\n{PACKAGE}[lib]\nproc-macro = true\n");
    write(folder, "stamp/Cargo.toml", &stamp);
    write(folder, "stamp/src/lib.rs", include_str!("../../../wire/stamp/src/lib.rs"));
}

fn cargo(home: &Path, folder: &Path) -> Command {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.current_dir(folder).env("CARGO_HOME", home).env("CARGO_TARGET_DIR", folder.join("target"));
    cargo
}

#[test]
fn a_program_names_the_commit_of_its_sources_and_a_commit_compiles_no_library() {
    let dir = tempfile::tempdir().unwrap();
    let (home, folder) = (dir.path().join("home"), dir.path().join("program"));
    // What the program says, and whether its library was compiled.
    let build = || {
        let (said, log) = succeed(cargo(&home, &folder).args(["run", "--verbose"]));
        (said, log.contains(" src/lib.rs "))
    };
    // A source archive, unpacked in another repository.
    git(dir.path(), "init");
    commit_all(dir.path());
    write_sources(&folder);
    assert_eq!(build(), ("none".to_owned(), true));

    git(&folder, "init");
    let first = commit_all(&folder);
    write(&folder, "src/lib.rs", "pub const UNKNOWN: &str = \"unknown\";\n");
    assert_eq!(build(), (format!("{first}-dirty"), true));
    let second = commit_all(&folder);
    assert_eq!(build(), (second.clone(), false));
    git(&folder, "pack-refs --all");
    assert_eq!(build(), (second, false));
    let third = commit_all(&folder);
    assert_eq!(build(), (third.clone(), false));

    let source = format!("file://{}", folder.display());
    succeed(cargo(&home, dir.path()).args(["install", "--debug", "--locked", "--git", &source, "program"]));
    assert_eq!(succeed(&mut Command::new(home.join("bin/program"))).0, third);
}
