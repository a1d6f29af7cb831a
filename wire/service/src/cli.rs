//! Command-line functions used by both daemons: logging, signals and exit codes.

use std::io::IsTerminal;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use serde::Serialize;
use tokio::signal::unix::SignalKind;
use tokio_util::sync::CancellationToken;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::prelude::*;
use wire::text::format_error_chain;

use crate::log_lines::SingleLineWriter;
use crate::signals::Signals;

/// Notes the result of `stamp::commit!` for the status, and adds it to the command's `--version`.
pub fn stamped(command: clap::Command, commit: Option<&'static str>) -> clap::Command {
    wire::version::set_commit(commit);
    let version: &'static str = wire::version::with_commit(wire::version::VERSION, commit).leak();
    command.version(version)
}

/// Like `Parser::parse`, with a [`stamped`] command.
pub fn parse<A: clap::Parser>(commit: Option<&'static str>) -> A {
    A::from_arg_matches(&stamped(A::command(), commit).get_matches()).unwrap_or_else(|error| error.exit())
}

/// Starts logging to standard error, one line per event. `HOLDFAST_LOG` sets the levels; the default is
/// `info`.
pub fn init_logging() {
    let asked = std::env::var("HOLDFAST_LOG").ok();
    let filter = asked.as_deref().map(str::parse::<Targets>);
    // No colour codes in log files.
    let colours =
        std::io::stderr().is_terminal() && std::env::var_os("NO_COLOR").is_none_or(|it| it.is_empty());
    let lines = tracing_subscriber::fmt::layer()
        .with_ansi(colours)
        .with_writer(|| SingleLineWriter(std::io::stderr()));
    let unread = matches!(filter, Some(Err(_)));
    let filter = filter.and_then(Result::ok).unwrap_or_else(crate::recent_log::usual_levels);
    // A second initialization, in tests, has no effect.
    let _ = tracing_subscriber::registry()
        .with(crate::recent_log::layer())
        .with(lines.with_filter(filter))
        .try_init();
    if unread {
        tracing::warn!("ignoring invalid HOLDFAST_LOG; valid examples are `info` and `info,wire=debug`");
    }
}

/// The signals that stop a daemon: SIGTERM, SIGINT and, for an agent, those that announce a restart. A second
/// signal ends the process immediately.
#[derive(Clone, Debug)]
pub struct StopSignals {
    /// Cancelled at the first signal.
    pub token: CancellationToken,
    /// Did the signal announce a restart?
    restart: Arc<AtomicBool>,
}

impl StopSignals {
    /// Will the daemon be started again immediately?
    pub fn is_restart(&self) -> bool {
        self.restart.load(Ordering::Relaxed)
    }
}

/// Listens for SIGTERM and SIGINT.
pub fn stop_signal() -> anyhow::Result<CancellationToken> {
    stop_or_restart_signal(&[]).map(|stop| stop.token)
}

/// Listens for SIGTERM, SIGINT and `restarts`.
pub fn stop_or_restart_signal(restarts: &[SignalKind]) -> anyhow::Result<StopSignals> {
    let mut stops = Signals::listen(&[SignalKind::terminate(), SignalKind::interrupt()])?;
    let mut restarts = Signals::listen(restarts)?;
    let stop = StopSignals { token: CancellationToken::new(), restart: Arc::default() };
    let on_signal = stop.clone();
    tokio::spawn(async move {
        for last in [false, true] {
            let restart = tokio::select! {
                () = stops.recv() => false,
                () = restarts.recv() => true,
            };
            if last {
                std::process::exit(130);
            }
            tracing::info!(
                restart,
                "received a signal, shutting down; a second signal forces an immediate exit"
            );
            on_signal.restart.store(restart, Ordering::Relaxed);
            on_signal.token.cancel();
        }
    });
    Ok(stop)
}

/// The exit code of a program: success, a failed check (`Ok(false)`), or an error, which is printed.
pub fn exit_code(program: &str, done: anyhow::Result<bool>) -> std::process::ExitCode {
    match done {
        Ok(true) => std::process::ExitCode::SUCCESS,
        Ok(false) => std::process::ExitCode::FAILURE,
        Err(error) => {
            eprintln!("{program}: {}", format_error_chain(&*error));
            std::process::ExitCode::FAILURE
        }
    }
}

/// Returns a valid configuration and logs its warnings. Problems are printed and returned as an error.
pub fn require_valid_config<T>(
    file: &Path,
    outcome: crate::config::ValidationResult<T>,
) -> anyhow::Result<T> {
    match outcome {
        Ok((config, warnings)) => {
            warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
            Ok(config)
        }
        Err(problems) => {
            problems.iter().for_each(|problem| eprintln!("{problem}"));
            anyhow::bail!("{} is invalid; see the problems above", file.display())
        }
    }
}

/// Prints a JSON object on one line.
pub fn print_json(value: &impl Serialize) -> anyhow::Result<()> {
    println!("{}", serde_json::to_string(value)?);
    Ok(())
}
