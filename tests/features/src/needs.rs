//! What a few tests of the product's crates need beyond the demo's packages, so that plain `cargo test` passes without it.
//! A test that lacks something says so and does nothing. Where `CI` is set, nobody reads that note, so it fails instead.

use std::path::PathBuf;

/// The program on `PATH`, or in the folders for root that Debian leaves out of an ordinary user's `PATH`.
pub fn program(name: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let folders = std::env::split_paths(&path).chain(["/usr/sbin".into(), "/usr/local/sbin".into()]);
    let found = folders.map(|folder| folder.join(name)).find(|file| file.is_file());
    if found.is_none() {
        leave_out(&format!("{name}, which `ops/setup.sh --tests` installs"));
    }
    found
}

/// Whether this process runs as root.
pub fn root() -> bool {
    let is_root = nix::unistd::Uid::effective().is_root();
    if !is_root {
        leave_out("root");
    }
    is_root
}

fn leave_out(missing: &str) {
    assert!(std::env::var_os("CI").is_none(), "CI leaves nothing out, but this test needs {missing}");
    // The test harness would hide what `eprintln!` writes in a test that passes.
    let test = std::thread::current().name().unwrap_or("a test").to_owned();
    let _ = std::io::Write::write_all(
        &mut std::io::stderr(),
        format!("left out: {test} needs {missing}\n").as_bytes(),
    );
}
