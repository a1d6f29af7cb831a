//! The subcommands that talk to a running hub or site, or read an exported file.
//!
//! Results go to standard output, everything else to standard error. With `--json` the last line of standard
//! output is one JSON object with `ok`, also on failure. The exit status is 0 only if the check succeeded.

pub mod account;
pub mod alert;
pub mod approval;
pub mod audit;
mod authority;
pub mod ca;
mod camera;
pub mod cameras;
pub mod case;
mod common;
pub mod coverage;
pub mod deletions;
pub mod disk;
mod drain;
pub mod drill;
pub mod encryption;
pub mod events;
pub mod export;
mod export_advice;
mod export_wait;
pub mod fetch;
pub mod fleet;
pub mod gaps;
pub mod gateway;
pub mod healthz;
pub mod hold;
mod hub_names;
mod invite;
mod issuer;
mod left_out;
mod lines;
mod local_daemon;
pub mod login;
pub mod node;
mod node_list;
pub mod pair;
pub mod pairs;
mod part_file;
mod password;
pub mod plan;
mod protection;
mod range;
pub mod reconcile;
mod recording;
mod removal;
pub mod report;
pub mod requests;
pub mod restore;
pub mod retention;
pub mod review;
pub mod scrub;
mod session_file;
pub mod shell_help;
pub mod site;
mod site_list;
mod site_settings;
pub mod status;
pub mod store;
pub mod support;
mod table;
mod target;
mod time;
mod token;
pub mod trial;
pub mod update;
pub mod vault;
pub mod verify;
mod versions;
pub mod why;

use std::io::{self, IsTerminal};

use anyhow::Context;
use api::status::human;
use indicatif::{ProgressBar, ProgressStyle};
use serde::Serialize;
use serde_json::json;

/// Writes to standard output. A closed pipe, as after `| head`, is not an error.
fn print(text: &str) -> anyhow::Result<()> {
    match crate::terminal::write(text) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        written => written.context("write to standard output"),
    }
}

fn print_json(value: &impl Serialize) -> anyhow::Result<()> {
    print(&format!("{}\n", serde_json::to_value(value)?))
}

/// The last line of `--json`: the members of `result`, and `ok`.
fn print_result(ok: bool, result: &impl Serialize) -> anyhow::Result<()> {
    #[derive(Serialize)]
    struct Line<'a, T> {
        #[serde(flatten)]
        result: &'a T,
        ok: bool,
    }
    print_json(&Line { result, ok })
}

/// Prints `answer` with `--json`, and else `text`. Returns `ok`.
fn print_answer(json: bool, ok: bool, answer: &impl Serialize, text: &str) -> anyhow::Result<bool> {
    if json { print_result(ok, answer) } else { print(text) }.map(|()| ok)
}

/// The last line of `--json` after a failure.
pub fn print_failure(error: &str) -> anyhow::Result<()> {
    print_json(&json!({ "ok": false, "error": error }))
}

/// A daemon's message, for the terminal.
fn line(message: &str) -> String {
    crate::client::clean(message) + "\n"
}

/// Fails unless the user types `yes`.
fn ask_for_yes(question: &str) -> anyhow::Result<()> {
    eprint!("{question} Type `yes`: ");
    let mut answer = String::new();
    io::stdin().read_line(&mut answer).context("read the answer")?;
    anyhow::ensure!(answer.trim().eq_ignore_ascii_case("yes"), "nothing was changed");
    Ok(())
}

/// A progress bar on standard error.
fn progress() -> ProgressBar {
    bar(0, "{msg} {bar:32} {decimal_bytes}/{decimal_total_bytes}, {decimal_bytes_per_sec}, {eta}")
}

fn bar(length: u64, template: &str) -> ProgressBar {
    let style = ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_bar());
    ProgressBar::new(length).with_style(style)
}

fn seconds(seconds: f64) -> String {
    human::duration(std::time::Duration::try_from_secs_f64(seconds).unwrap_or_default())
}

fn slug(text: &str) -> Result<String, wire::NameError> {
    wire::id::check_slug(text).map(|()| text.to_owned())
}

fn colours() -> bool {
    io::stdout().is_terminal() && std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty())
}
