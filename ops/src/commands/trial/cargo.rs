//! Builds the daemons for `cargo run -- try`, since `cargo run` builds only the program that it starts.

use std::env;
use std::ffi::{OsStr, OsString};
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, ensure};

/// The prefixes of the variables in which cargo describes the package that it runs.
const PACKAGE_VARIABLES: [&str; 3] = ["CARGO_PKG_", "CARGO_MANIFEST_", "OUT_DIR"];

/// Brings the daemons beside `program` up to date, if `cargo run` has started it.
pub(super) fn build_daemons(program: &Path) -> anyhow::Result<()> {
    let Some(cargo) = env::var_os("CARGO") else { return Ok(()) };
    let Some(package_folder) = env::var_os("CARGO_MANIFEST_DIR") else { return Ok(()) };
    if env::var_os("CARGO_PKG_NAME").is_none_or(|name| name != env!("CARGO_PKG_NAME")) {
        return Ok(());
    }
    let options = output_options(program).context("find cargo's target folder")?;
    let mut command = Command::new(&cargo);
    // The workspace's own manifest selects its default members, whatever the current folder is.
    command.args(["build", "--manifest-path"]).arg(Path::new(&package_folder).with_file_name("Cargo.toml"));
    command.args(options).stdin(Stdio::null());
    // Some build scripts watch these variables, so their crates would be compiled again for each `cargo run`.
    for (name, _) in env::vars_os() {
        if PACKAGE_VARIABLES.iter().any(|prefix| name.as_encoded_bytes().starts_with(prefix.as_bytes())) {
            command.env_remove(name);
        }
    }
    eprintln!("Running `cargo build` to bring site-agent and dc-hub up to date.");
    let status = command.status().with_context(|| format!("start {}", Path::new(&cargo).display()))?;
    ensure!(status.success(), "`cargo build` couldn't build site-agent and dc-hub ({status})");
    Ok(())
}

/// Returns the options with which `cargo build` writes into the folder of `program`.
///
/// That folder is `TARGET_DIR/PROFILE`, or `TARGET_DIR/TRIPLE/PROFILE` after `--target`.
fn output_options(program: &Path) -> Option<Vec<OsString>> {
    let profile_folder = program.parent()?;
    let folder_name = profile_folder.file_name()?;
    let profile = if folder_name == "debug" { OsStr::new("dev") } else { folder_name };
    let mut options = vec![OsString::from("--profile"), profile.to_owned()];
    let mut target_folder = profile_folder.parent()?;
    if is_named_after_triple(target_folder) {
        options.extend([OsString::from("--target"), target_folder.file_name()?.to_owned()]);
        target_folder = target_folder.parent()?;
    }
    options.extend([OsString::from("--target-dir"), target_folder.as_os_str().to_owned()]);
    Some(options)
}

/// Returns whether cargo has made `folder` for a `--target`. It keeps `.rustc_info.json` only in the folder above.
fn is_named_after_triple(folder: &Path) -> bool {
    let name = folder.file_name().unwrap_or_default().to_string_lossy();
    name.contains("-linux-") && folder.with_file_name(".rustc_info.json").is_file()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_daemons_are_built_into_the_folder_of_this_program() {
        let target = tempfile::tempdir().unwrap();
        std::fs::write(target.path().join(".rustc_info.json"), "{}").unwrap();
        for (program, expected) in [
            ("debug/holdfast", "--profile dev"),
            ("release/holdfast", "--profile release"),
            ("x86_64-unknown-linux-gnu/debug/holdfast", "--profile dev --target x86_64-unknown-linux-gnu"),
        ] {
            let options = output_options(&target.path().join(program)).unwrap().join(OsStr::new(" "));
            let expected = format!("{expected} --target-dir {}", target.path().display());
            assert_eq!(options.to_str().unwrap(), expected);
        }
    }
}
