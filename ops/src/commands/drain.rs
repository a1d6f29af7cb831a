//! `holdfast node drain`: starts emptying a node, and follows the progress.

use std::time::Duration;

use anyhow::ensure;
use api::control::{DrainProgress, NodeRequest, NodeRequestBody, NodeRequestOutcome};

use super::requests::RequestArgs;
use super::{line, print_answer, progress};
use crate::client::clean;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The node learns of the drain a moment after the one that was asked.
const START_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(clap::Args, Clone, Debug)]
pub struct Drain {
    /// Name of the node
    name: String,
    /// End the drain; sites that have moved stay where they are
    #[arg(long, conflicts_with_all = ["no_wait", "timeout"])]
    cancel: bool,
    /// Only start it. It goes on without this command, also after restarts; run the command again to follow it
    #[arg(long, conflicts_with = "timeout")]
    no_wait: bool,
    /// Stop waiting after this many seconds
    #[arg(long, value_name = "SECONDS")]
    timeout: Option<u64>,
    #[command(flatten)]
    common: RequestArgs,
}

impl Drain {
    /// Returns false if the node wasn't empty in time.
    pub(super) fn run(&self) -> anyhow::Result<bool> {
        let (common, name) = (&self.common, self.name.clone());
        let request =
            if self.cancel { NodeRequest::CancelDrain { name } } else { NodeRequest::Drain { name } };
        let body = NodeRequestBody { request, by: common.user(), two_voters: false, dry_run: common.dry_run };
        let started = common.post_to::<NodeRequestOutcome>("/nodes", &body)?;
        if self.cancel || self.no_wait || common.dry_run {
            return common.report(&started, &started.message);
        }
        self.follow(&started.message)
    }

    fn follow(&self, started: &str) -> anyhow::Result<bool> {
        eprintln!("{}", clean(started));
        let (target, name) = (self.common.target.open()?, &self.name);
        let (began, bar, mut shown) = (wire::clock::now(), progress(), String::new());
        let last = loop {
            let now = target.fetch::<DrainProgress>(&format!("/nodes/{name}/drain"))?.value.typed;
            ensure!(now.draining || began.elapsed() < START_TIMEOUT, "the drain of {name} was cancelled");
            bar.set_length(now.bytes_total);
            bar.set_position(now.bytes_total.saturating_sub(now.bytes_left));
            bar.set_message("copying");
            if std::mem::replace(&mut shown, now.waits_for.clone()) != shown && !shown.is_empty() {
                bar.suspend(|| eprintln!("waiting for {}", clean(&shown)));
            }
            if now.done || self.timeout.is_some_and(|seconds| began.elapsed() >= Duration::from_secs(seconds))
            {
                break now;
            }
            std::thread::sleep(POLL_INTERVAL);
        };
        bar.finish_and_clear();
        let done = last.done;
        let message = match done {
            true => {
                format!(
                    "other nodes have all footage and cases of {name}: `holdfast node remove {name}` loses nothing"
                )
            }
            false => format!("{name} is not empty yet; the drain goes on"),
        };
        let outcome = NodeRequestOutcome { message, lost: Vec::new(), drain: Some(last) };
        print_answer(self.common.json, done, &outcome, &line(&outcome.message))
    }
}
