//! `holdfast reconcile`: shows what only a site has, and follows it on its way to the hub.

mod fetch_all;
mod losses;
mod text;

use std::time::{Duration, Instant};

use api::status::Backlog;
use indicatif::ProgressBar;
use serde::Serialize;
use wire::{SiteId, UnixMicros};

use super::common::CommonArgs;
use super::{colours, print, progress};
use crate::client::{Client, Verbatim};
use losses::DeletedPeriod;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Arguments of `holdfast reconcile`.
#[derive(clap::Args, Clone, Debug)]
pub struct Args {
    /// Site ID
    #[arg(value_name = "SITE", value_parser = |text: &str| SiteId::new(text))]
    site: SiteId,
    /// Fetch all that only the site has, also what it sends only on request or at other hours. Run this at the hub
    #[arg(long)]
    all: bool,
    /// Only show what would be sent, how long that takes and what would be lost. If the hub is unreachable,
    /// point --at to the site
    #[arg(long)]
    dry_run: bool,
    /// Stop waiting after this many seconds
    #[arg(long, value_name = "SECONDS")]
    timeout: Option<u64>,
    #[command(flatten)]
    common: CommonArgs,
}

/// What `--json` prints after the wait.
#[derive(Serialize)]
struct Reconciled {
    #[serde(flatten)]
    plan: Verbatim<Backlog>,
    /// What the site has deleted instead of sending it, while the command ran.
    deleted: Vec<DeletedPeriod>,
}

/// The wait for the footage that a site has recorded before some time.
struct Transfer<'a> {
    daemon: &'a Client,
    site: &'a SiteId,
    before: UnixMicros,
    deadline: Option<Instant>,
    bar: ProgressBar,
}

/// `holdfast reconcile`. Returns whether the hub has everything that was recorded before the call; with `--dry-run`, whether
/// nothing will be deleted before it is sent.
pub fn run(args: &Args) -> anyhow::Result<bool> {
    let daemon = args.common.open()?;
    let site = &args.site;
    let first = fetch_plan(&daemon, site, None)?;
    if !args.common.json {
        print(&text::whole(&first, colours()))?;
    }
    if args.dry_run {
        return args.common.show(first.lost.is_empty(), &first, "");
    }
    let began = wire::clock::now();
    let deadline = args.timeout.and_then(|seconds| began.checked_add(Duration::from_secs(seconds)));
    let transfer = Transfer { daemon: &daemon, site, before: wire::clock::wall(), deadline, bar: progress() };
    if args.all {
        transfer.fetch_all()?;
    }
    let plan = transfer.follow()?;
    transfer.bar.finish_and_clear();
    let fetched = first.stays_at_site.pieces.iter().filter(|_| args.all);
    let deleted = losses::deleted_of(&daemon, site, first.to_hub.pieces.iter().chain(fetched))?;
    let is_complete = is_equal(&plan) && plan.stays_at_site.segments == 0 && deleted.is_empty();
    let took = began.elapsed().as_secs_f64();
    if is_complete {
        eprint!("{site}: in sync after {took:.1} s\n{}", text::back(&plan));
    } else {
        let left = plan.to_hub.description().map(|footage| format!("still to send: {footage}\n"));
        let lost = String::from_iter(deleted.iter().map(|period| format!("{period}\n")));
        let why = if is_equal(&plan) { "" } else { ", when the time was up" };
        let rest = left.unwrap_or_default() + &text::staying(&plan) + &lost;
        eprint!("{site}: NOT complete after {took:.1} s{why}\n{rest}");
    }
    args.common.show(is_complete, &Reconciled { plan, deleted }, "")
}

fn fetch_plan(
    daemon: &Client,
    site: &SiteId,
    before: Option<UnixMicros>,
) -> anyhow::Result<Verbatim<Backlog>> {
    let before = before.map(|before| format!("?before_us={}", before.0)).unwrap_or_default();
    Ok(daemon.fetch(&format!("/sites/{site}/reconcile{before}"))?.value)
}

impl Transfer<'_> {
    /// Waits until the site has nothing left to send, or until the time is up. Returns the last plan.
    fn follow(&self) -> anyhow::Result<Verbatim<Backlog>> {
        loop {
            let plan = fetch_plan(self.daemon, self.site, Some(self.before))?;
            self.show_left(plan.to_hub.bytes + plan.to_site.as_ref().map_or(0, |back| back.bytes));
            self.bar.set_message(match (plan.connected, plan.to_hub.segments, plan.to_store) {
                (false, ..) => "waiting for the connection",
                (true, 0, Some(_)) => "waiting for the hub's object store",
                (true, ..) => "sending",
            });
            if is_equal(&plan) || self.is_time_up() {
                return Ok(plan);
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// Moves the progress bar. Its length grows if more is left than ever before, as when a segment has been closed.
    fn show_left(&self, bytes: u64) {
        let most = self.bar.length().unwrap_or(0).max(bytes);
        self.bar.set_length(most);
        self.bar.set_position(most - bytes);
    }

    fn is_time_up(&self) -> bool {
        self.deadline.is_some_and(|deadline| wire::clock::now() >= deadline)
    }
}

/// Whether nothing is left to send in either direction, except what waits for something else.
fn is_equal(plan: &Backlog) -> bool {
    plan.equal && plan.to_site.as_ref().is_none_or(|back| back.segments == 0 || !back.waits_for.is_empty())
}
