//! Watches the site's lines: which one carries the session, and how much of its budget each has used.

mod account;
mod floor;

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::time::{Duration, Instant};

use api::status::{LineBudget, UplinkLine};
use serde::{Deserialize, Serialize};
use service::state_file::{StateFile, VersionedState};
use tokio::task::{JoinHandle, spawn_blocking};
use wire::{UnixMicros, clock};

use super::Uplink;
use account::{Account, Months};
use floor::IdleTraffic;

/// In the archive's folder.
const FILE: &str = "line-budgets";
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// A power cut loses the count of this time, or about a hundredth of a budget if that is less.
const SAVE_EVERY: Duration = Duration::from_secs(60);
/// How long a stop waits for the disk.
const LAST_SAVE_MAX: Duration = Duration::from_secs(2);
/// A later line is a problem after this time. A router that redials is back sooner, and nobody has to do anything.
const STAND_IN_AFTER: Duration = Duration::from_secs(30);

/// By the name of the line.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Accounts {
    lines: BTreeMap<String, Account>,
}

impl VersionedState for Accounts {}

pub(super) struct LineWatch<'a> {
    uplink: &'a Uplink,
    accounts: Accounts,
    looked: Instant,
    /// What was last given to the disk, and when.
    saved: (Accounts, Instant),
    /// A disk that hangs must not stop the count.
    saving: Option<JoinHandle<()>>,
    /// When a session began on a later line, unless the first has had one since.
    left_first: Option<(Instant, UnixMicros)>,
}

impl<'a> LineWatch<'a> {
    /// A budget that was used up before the start is known when this returns.
    pub(super) async fn open(uplink: &'a Uplink) -> Self {
        let file = StateFile::<Accounts>::new(uplink.archive.dir().join(FILE));
        let load = move || file.load_or_set_aside("the lines' budgets are counted from zero for this month");
        let accounts = spawn_blocking(load).await.ok().flatten().unwrap_or_default();
        let now = clock::now();
        let saved = (accounts.clone(), now);
        let mut watch = Self { uplink, accounts, looked: now, saved, saving: None, left_first: None };
        watch.look();
        watch
    }

    pub(super) async fn run(&mut self) -> Infallible {
        loop {
            tokio::time::sleep(LOOK_EVERY).await;
            let lines = self.look();
            if self.is_save_due(&lines) && self.saving.as_ref().is_none_or(JoinHandle::is_finished) {
                self.saving = Some(self.save());
            }
        }
    }

    pub(super) async fn close(mut self) {
        let last_save = async {
            if let Some(earlier) = self.saving.take() {
                let _ = earlier.await;
            }
            if self.look().iter().any(|line| line.budget.is_some()) {
                let _ = self.save().await;
            }
        };
        let _ = tokio::time::timeout(LAST_SAVE_MAX, last_save).await;
    }

    /// Reads the meters, and tells the sender and the status.
    fn look(&mut self) -> Vec<UplinkLine> {
        service::failpoint::reached("uplink/metered");
        let Uplink { config, heartbeats, replication, status, .. } = self.uplink;
        let (config, link, now) = (config.now(), status.snapshot(), clock::now());
        let elapsed = now - std::mem::replace(&mut self.looked, now);
        let idle = IdleTraffic {
            streams: config.cameras.iter().map(|camera| camera.streams.len()).sum(),
            nodes: heartbeats.voter_count(),
            segment: config.archive.segment,
            fragment: config.archive.fragment,
        };
        let mut lines = Vec::new();
        for (place, path) in heartbeats.paths() {
            let (bytes, has_session) = (path.egress.meter.take(), link.connected && link.path == path.name);
            if has_session {
                self.left_first = (place.0 > 0).then(|| self.left_first.unwrap_or((now, clock::wall())));
            }
            let stands_in =
                self.left_first.filter(|(since, _)| has_session && now - *since >= STAND_IN_AFTER);
            let budget = config.uplink.budgets.get(&path.name).map(|budget| {
                let account = self.accounts.lines.entry(path.name.clone()).or_default();
                let months = Months { day: budget.day, zone: &config.site.time_zone };
                account.add(bytes, elapsed, clock::trusted(), months);
                LineBudget {
                    bytes: budget.bytes,
                    used_bytes: account.used_bytes,
                    day: budget.day,
                    floor_bytes: idle.floor_bytes(place.0 == 0),
                }
            });
            if budget.is_some_and(|budget| budget.is_used_up()) && !replication.is_used_up(place) {
                tracing::warn!(
                    line = path.name,
                    "a line has used up its budget, and carries no more footage"
                );
            }
            let stands_in_since_us = stands_in.map(|(_, since)| since);
            lines.push(UplinkLine { name: path.name.clone(), stands_in_since_us, budget });
        }
        replication.set_lines(&lines);
        status.set_lines(&lines);
        lines
    }

    fn is_save_due(&self, lines: &[UplinkLine]) -> bool {
        let (saved, at) = &self.saved;
        lines.iter().any(|line| {
            let Some(budget) = line.budget else { return false };
            let on_disk = saved.lines.get(&line.name).map_or(0, |account| account.used_bytes);
            let is_much = budget.used_bytes.abs_diff(on_disk) > budget.bytes / 100;
            // Beyond the budget, only the fact matters that it is used up.
            clock::since(*at) >= SAVE_EVERY || (on_disk < budget.bytes && (is_much || budget.is_used_up()))
        })
    }

    fn save(&mut self) -> JoinHandle<()> {
        let (file, accounts) = (StateFile::new(self.uplink.archive.dir().join(FILE)), self.accounts.clone());
        self.saved = (accounts.clone(), clock::now());
        let worker = self.uplink.worker.clone();
        spawn_blocking(move || {
            if let Err(error) = file.save(&accounts) {
                let file = file.path().display();
                tracing::error!(%file, %error, "can't save what the lines have carried; a restart would forget it");
                worker.record_error(error);
            }
        })
    }
}
