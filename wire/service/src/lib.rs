//! What every daemon needs: configuration files, the command line, background workers, certificates, metrics,
//! small state files, failpoints.
//!
//! | module | content |
//! |---|---|
//! | [`config`] | reads settings from TOML and the environment, with errors that name file and key |
//! | [`startup`] | finds what would prevent a daemon from starting, without changing anything |
//! | [`cli`] | logging, signals, exit codes |
//! | [`clock`] | corrects a wrong clock, and says when one can be trusted |
//! | [`signals`] | several signals that mean the same |
//! | [`workers`] | the services that run in the background, and their state |
//! | [`certificates`] | warnings before certificates expire |
//! | [`metrics`] | metrics for Prometheus |
//! | [`disk_calls`] | calls to a disk that may hang |
//! | [`priority`] | which threads get the processor first |
//! | [`secret_memory`] | keeps keys out of swap space and core dumps |
//! | [`recent_log`] | the last lines of the log, for a support desk |
//! | [`reload`] | reloads the configuration file at a signal |
//! | [`state_file`] | small state files, with a version and upgrades |
//! | [`trial`] | keeps a new version from storing what the one before can't open, until it stays |
//! | [`systemd`] | tells systemd that the daemon is ready and not stuck |
//! | [`exit`] | ends a process while threads still use a database |
//! | [`failpoint`] | steps at which a test can kill a daemon |

pub mod allocator;
pub mod certificates;
pub mod cli;
pub mod clock;
pub mod config;
pub mod disk_calls;
pub mod exit;
pub mod failpoint;
mod log_lines;
pub mod metrics;
pub mod priority;
pub mod recent_log;
pub mod reload;
pub mod secret_memory;
pub mod signals;
pub mod startup;
pub mod state_file;
pub mod systemd;
pub mod trial;
pub mod workers;
