//! The operator's command line.
//!
//! | module | holds |
//! |---|---|
//! | [`init`] | certificates and configurations |
//! | [`commands`] | commands for a running hub or site, and for exports |
//! | [`help`] | the commands by task, and where to start |
//! | [`client`] | HTTP client of hub and site |
//! | [`duration`] | durations as people write them |
//! | [`terminal`] | the one way to standard output and standard error |

#![cfg_attr(not(test), warn(clippy::print_stdout, reason = "it would bypass `terminal`"))]

// First, since its macros apply to what follows.
#[macro_use]
pub mod terminal;

pub mod client;
pub mod commands;
pub mod duration;
pub mod help;
pub mod init;

#[cfg(test)]
mod tests {
    /// With any of these, building the command would mean building much of a daemon.
    const DAEMONS_ONLY: [&str; 10] = [
        "dc-hub",
        "site-agent",
        "holdfast-archive",
        "holdfast-gateway",
        "holdfast-playback",
        "holdfast-provision",
        "holdfast-recorder",
        "holdfast-sender",
        "holdfast-serve",
        "rocksdb",
    ];

    #[test]
    fn the_command_builds_without_the_daemons() {
        let tree = std::process::Command::new(env!("CARGO"))
            .args(["tree", "--frozen", "--package=holdfast-ops", "--edges=no-dev", "--prefix=none"])
            .current_dir(env!("CARGO_MANIFEST_DIR"))
            .output()
            .unwrap();
        let text = String::from_utf8(tree.stdout).unwrap();
        let crates: Vec<_> = text.lines().filter_map(|line| line.split(' ').next()).collect();
        assert!(crates.contains(&"holdfast-api"), "{}", String::from_utf8_lossy(&tree.stderr));
        let found: Vec<_> = DAEMONS_ONLY.iter().filter(|name| crates.contains(name)).collect();
        assert!(found.is_empty(), "`holdfast` depends on {found:?}: move what it needs to a crate in wire/");
    }
}
