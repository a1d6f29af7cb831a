//! `holdfast scrub`: checks all footage now, and waits for repairs.

use std::time::Duration;

use serde::Deserialize;
use serde_json::{Value, json};

use wire::SiteId;

use super::human;
use super::target::TargetArgs;
use crate::client::Client;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How long to wait for a daemon that doesn't answer.
const UNREACHABLE_MAX: Duration = Duration::from_secs(60);

/// Arguments of `holdfast scrub`.
#[derive(clap::Args, Clone, Debug)]
pub struct Args {
    /// Check this site's archive, via the hub [default: the archive of the hub or site that --at points to]
    #[arg(value_name = "SITE", value_parser = |text: &str| SiteId::new(text))]
    site: Option<SiteId>,
    /// Start the check and return immediately
    #[arg(long)]
    no_wait: bool,
    /// How many seconds to wait for repairs after the check
    #[arg(long, default_value_t = 300, value_name = "SECONDS")]
    patience: u64,
    /// Print JSON instead of text
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    target: TargetArgs,
}

/// The progress, as reported by the daemon.
#[derive(Clone, Debug, Deserialize)]
struct Scrub {
    read_segments: u64,
    read_bytes: u64,
    bad: u64,
    missing: u64,
    failing: u64,
    repaired: u64,
    given_up: u64,
    wanted: u64,
    asked: bool,
    pass_segments: u64,
    pass_bytes: u64,
}

/// `holdfast scrub`. Returns whether everything is intact or was repaired.
pub fn run(args: &Args) -> anyhow::Result<bool> {
    super::finish(args.json, ask(args))
}

fn ask(args: &Args) -> anyhow::Result<bool> {
    let client = args.target.open()?;
    let path = args.site.as_ref().map_or_else(|| "/scrub".to_owned(), |site| format!("/sites/{site}/scrub"));
    let before = fetch_status(&client, &path)?;
    client.post(&path, &json!({}))?;
    if args.no_wait {
        eprintln!("started; `holdfast status` shows what it finds");
        return Ok(true);
    }
    let after = wait(&client, &path, Duration::from_secs(args.patience))?;
    let ok = after.wanted == 0 && after.given_up == before.given_up;
    let answer = json!({
        "ok": ok,
        "read_segments": after.read_segments.saturating_sub(before.read_segments),
        "read_bytes": after.read_bytes.saturating_sub(before.read_bytes),
        "bad": after.bad.saturating_sub(before.bad),
        "missing": after.missing.saturating_sub(before.missing),
        "failing": after.failing.saturating_sub(before.failing),
        "repaired": after.repaired.saturating_sub(before.repaired),
        "given_up": after.given_up.saturating_sub(before.given_up),
        "wanted": after.wanted,
    });
    if args.json {
        super::print_json(&answer)?
    } else {
        super::print(&in_words(&answer))?
    }
    Ok(ok)
}

fn fetch_status(client: &Client, path: &str) -> anyhow::Result<Scrub> {
    serde_json::from_value(client.get(path)?).map_err(|_| anyhow::anyhow!(client.unexpected("no scrub")))
}

/// Waits until everything was read, and then up to `patience` for repairs.
fn wait(client: &Client, path: &str, patience: Duration) -> anyhow::Result<Scrub> {
    let (mut read, mut gone) = (None, None);
    let mut last_message = wire::clock::now();
    loop {
        let now = match fetch_status(client, path) {
            Ok(now) => now,
            // The check continues if the connection breaks or the daemon restarts.
            Err(error) => {
                if gone.get_or_insert_with(wire::clock::now).elapsed() >= UNREACHABLE_MAX {
                    return Err(error);
                }
                std::thread::sleep(POLL_INTERVAL);
                continue;
            }
        };
        gone = None;
        if !now.asked {
            let since = *read.get_or_insert_with(wire::clock::now);
            if now.wanted == 0 || since.elapsed() >= patience {
                return Ok(now);
            }
        }
        if last_message.elapsed() >= Duration::from_secs(10) {
            last_message = wire::clock::now();
            let (segments, bytes) =
                (human::count(now.pass_segments, "segment"), human::bytes(now.pass_bytes));
            match now.asked {
                true => eprintln!("{segments} ({bytes}) checked"),
                false => eprintln!("waiting for {} to be repaired", human::count(now.wanted, "segment")),
            }
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

fn in_words(answer: &Value) -> String {
    let number = |key: &str| answer[key].as_u64().unwrap_or_default();
    let read = format!(
        "{} ({}) checked",
        human::count(number("read_segments"), "segment"),
        human::bytes(number("read_bytes"))
    );
    let damaged = number("bad") + number("missing") + number("failing");
    let mut parts = vec![read];
    if damaged == 0 {
        parts.push("no new damage".to_owned());
    } else {
        let found = ["bad", "missing", "failing"].map(|key| format!("{} {key}", number(key)));
        parts.push(format!("{damaged} damaged ({})", found.join(", ")));
    }
    for (key, what) in [("repaired", "repaired"), ("given_up", "lost"), ("wanted", "waiting for repair")] {
        if number(key) > 0 {
            parts.push(format!("{} {what}", number(key)));
        }
    }
    parts.join("; ") + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn findings_are_summarized_in_one_line() {
        let mut answer = json!({
            "read_segments": 2, "read_bytes": 1_300_000, "bad": 0, "missing": 0, "failing": 0,
            "repaired": 0, "given_up": 0, "wanted": 0,
        });
        assert_eq!(in_words(&answer), "2 segments (1.3 MB) checked; no new damage\n");
        answer["bad"] = 1.into();
        answer["repaired"] = 1.into();
        assert_eq!(
            in_words(&answer),
            "2 segments (1.3 MB) checked; 1 damaged (1 bad, 0 missing, 0 failing); 1 repaired\n"
        );
    }
}
