//! `holdfast store replace`: has the hub go on in an empty store, and waits until that is refilled.

use std::path::PathBuf;
use std::time::Duration;

use api::Outcome;
use api::store::{StoreKeyInfo, StoreStatus, StoreUnlock, Verification};
use enroll::recovery_key::RecoveryKey;
use serde::Serialize;
use ureq::http::Method;

use super::verify;
use crate::client::{Client, Verbatim, clean};
use crate::commands::common::CommonArgs;
use crate::commands::time::Clock;
use crate::commands::{colours, line};

const POLL_INTERVAL: Duration = Duration::from_millis(500);
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);
const GOES_ON: &str = "The refill goes on. `holdfast store status` shows how far it is, and afterwards `holdfast store verify` names \
                       what is still missing.\n";

#[derive(clap::Args, Clone, Debug)]
#[command(
    after_help = "Run it as root on a hub node. The exit status is 0 only if all footage is back, or with --no-wait."
)]
pub struct Args {
    /// Confirm that the store is lost for good, and not just unmounted or unreachable. The hub never uses it again
    #[arg(long, required = true)]
    lost: bool,
    /// The file that `holdfast store init` wrote. The key is sent to the hub, which doesn't keep it
    #[arg(long, value_name = "FILE")]
    recovery_key_file: PathBuf,
    /// Check the key, the nodes and the new store, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// How many seconds to wait for the refill, which goes on afterwards
    #[arg(long, default_value_t = 300, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(..=86_400))]
    patience: u64,
    /// Return as soon as the hub uses the new store
    #[arg(long)]
    no_wait: bool,
    #[command(flatten)]
    common: CommonArgs,
}

#[derive(Serialize)]
struct Replaced {
    #[serde(flatten)]
    answer: Verbatim<Outcome<StoreKeyInfo>>,
    /// `None` unless the nodes have uploaded all that they have.
    verification: Option<Verification>,
}

pub(super) fn run(args: &Args) -> anyhow::Result<bool> {
    service::secret_memory::protect_command();
    let hub = args.common.open()?;
    let proof = StoreUnlock { recovery_key: RecoveryKey::read(&args.recovery_key_file)?.reveal() };
    let path = if args.dry_run { "/store/replace?dry_run=true" } else { "/store/replace" };
    let answer = hub.call::<Outcome<StoreKeyInfo>>(Method::POST, path, Some(&proof))?;
    if args.dry_run || args.no_wait {
        let text = line(&answer.message) + if args.dry_run { "" } else { GOES_ON };
        return args.common.show(true, &Replaced { answer, verification: None }, &text);
    }
    eprint!("{}", line(&answer.message));
    let left = await_nodes(&hub, answer.result.generation, Duration::from_secs(args.patience));
    let verification = left.map(|left| verify::compare_all(&hub, left)).transpose()?;
    let text = match &verification {
        Some(found) if found.is_ok() => "All footage is in the store again.\n".to_owned(),
        Some(found) => verify::describe(found, &Clock::system(), colours()),
        None => GOES_ON.to_owned(),
    };
    let ok = verification.as_ref().is_some_and(Verification::is_ok);
    args.common.show(ok, &Replaced { answer, verification }, &text)
}

/// Waits until the nodes that are up have uploaded their index and their files. Returns what is left of `patience`.
fn await_nodes(hub: &Client, generation: u32, patience: Duration) -> Option<Duration> {
    let began = wire::clock::now();
    let mut last_message = began;
    loop {
        let left = patience.checked_sub(began.elapsed())?;
        // The store is replaced, so an error must not end the command as if it weren't.
        let busy = hub.fetch::<StoreStatus>("/store").map(|status| busy_nodes(&status.value, generation));
        match busy {
            Ok(busy) if busy.is_empty() => return Some(left),
            _ if last_message.elapsed() < PROGRESS_INTERVAL => {}
            busy => {
                last_message = wire::clock::now();
                let what = busy.map_or_else(|error| format!("the status: {error:#}"), |busy| busy.join(", "));
                eprintln!("waiting for {}", clean(&what));
            }
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

fn busy_nodes(status: &StoreStatus, generation: u32) -> Vec<String> {
    let busy = status.nodes.iter().filter(|node| {
        node.report
            .as_ref()
            .is_some_and(|report| report.generation < generation || report.refilling_sites > 0)
    });
    busy.map(|node| node.name.clone()).collect()
}
