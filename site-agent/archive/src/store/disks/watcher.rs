//! Monitors the additional disks of an open archive: detects failures, updates the index, and takes disks
//! back into use. It runs in its own thread, so recorders never wait for it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::{Duration, Instant};

use service::disk_calls::Wait;
use service::workers::{Thread, Worker, Workers};
use wire::backoff::Backoff;
use wire::{LedgerId, SiteId};

use super::{Disk, DiskNumber, Disks, FIRST};
use crate::store::{Archive, ArchiveError, ArchiveEvent, Result, SpaceReservation};

/// How often to check.
const EVERY: Duration = Duration::from_secs(2);
/// The wait before a failed disk is tried again.
const AGAIN: Backoff = Backoff::new(Duration::from_secs(4), Duration::from_secs(300));
/// After this time without failures, the wait starts from the beginning.
const WELL: Duration = Duration::from_secs(600);

/// Who writes to an archive, and so records the unfinished segments found on a disk that is back.
#[derive(Clone, Debug)]
pub enum ArchiveOwner {
    Site(SiteId),
    /// A vault, and the standbys that use it.
    Vault,
}

impl ArchiveOwner {
    pub(in crate::store) fn is_vault(&self) -> bool {
        matches!(self, Self::Vault)
    }

    /// The site of a file without an entry, if its entry is written here.
    pub(in crate::store) fn site_of(&self, archive: &Archive, ledger: &LedgerId) -> Option<SiteId> {
        match self {
            Self::Site(site) if ledger.origin.kind() != wire::OriginKind::Partner => Some(site.clone()),
            Self::Site(_) => {
                archive.ledger(ledger).filter(|record| record.is_from_local_standby())?.site().ok()
            }
            Self::Vault => archive.ledger(ledger).filter(|record| record.standby)?.site().ok(),
        }
    }
}

/// Starts the monitoring thread, unless the archive has only ever had one disk. It is stopped after its current
/// check.
pub fn watch(archive: &Archive, owner: ArchiveOwner, workers: &Workers) -> Result<Option<Thread>> {
    if !archive.disks().is_multi_disk() {
        return Ok(None);
    }
    let mut checks = DiskChecks::new(archive.clone(), owner);
    let stopped = archive.clone();
    let run = move |worker: &Worker| checks.run(worker);
    let spawned = workers.spawn_thread("disks", run, move || stopped.disks().end());
    spawned.map(Some).map_err(ArchiveError::io("start the disk monitor of archive", archive.dir()))
}

/// How often a disk has failed recently, and when.
pub(super) struct RecentFailures {
    times: u32,
    at: Instant,
}

pub(in crate::store) struct DiskChecks {
    archive: Archive,
    owner: ArchiveOwner,
    /// Disks whose failure is recorded in the index.
    away: BTreeSet<DiskNumber>,
    pub(super) trouble: BTreeMap<PathBuf, RecentFailures>,
}

impl DiskChecks {
    pub(in crate::store) fn new(archive: Archive, owner: ArchiveOwner) -> Self {
        Self { archive, owner, away: BTreeSet::new(), trouble: BTreeMap::new() }
    }

    fn run(&mut self, worker: &Worker) {
        loop {
            if let Err(error) = self.run_once() {
                tracing::error!(archive = %self.archive.dir().display(), %error, "can't check the disks of the archive");
                worker.record_error(error);
            }
            if !self.archive.disks().wait(EVERY) {
                return;
            }
        }
    }

    /// Checks every disk once.
    pub(in crate::store) fn run_once(&mut self) -> Result<()> {
        let archive = self.archive.clone();
        let disks = archive.disks();
        let _turn = disks.turn.lock();
        look_at_all(disks);
        for disk in disks.all().into_iter().filter(|disk| disk.number() != FIRST) {
            if !disk.is_in_use() && !disks.is_written_off(disk.number()) && self.away.insert(disk.number()) {
                self.went_out(&disk)?;
            }
        }
        let now = wire::clock::now();
        let may = |dir: &PathBuf, trouble: &BTreeMap<PathBuf, RecentFailures>| {
            trouble.get(dir).is_none_or(|trouble| {
                now.saturating_duration_since(trouble.at) >= AGAIN.after(trouble.times.saturating_sub(1))
            })
        };
        let tried = disks.find_available_disks(&archive.inner.index, |dir| may(dir, &self.trouble))?;
        for disk in tried {
            let dir = disk.dir().to_owned();
            if let Err(error) = self.came_back(disk) {
                tracing::error!(
                    disk = %dir.display(), %error,
                    "can't put a reconnected disk back into service; trying again later"
                );
                self.had_trouble(dir);
            }
        }
        Ok(())
    }

    fn went_out(&mut self, disk: &Disk) -> Result<()> {
        self.had_trouble(disk.dir().to_owned());
        let sent = self.archive.mark_away(disk).inspect_err(|_| {
            self.away.remove(&disk.number()); // the next check tries again
        })?;
        // Even if nothing was on it, since writes to it have to be repeated.
        self.tell(false);
        if sent > 0 {
            tracing::error!(
                disk = %disk.dir().display(), segments = sent, why = disk.unavailable_reason(),
                "a disk is missing: requesting other copies of its segments until it is back"
            );
        }
        Ok(())
    }

    fn had_trouble(&mut self, dir: PathBuf) {
        let now = wire::clock::now();
        let trouble = self.trouble.entry(dir).or_insert(RecentFailures { times: 0, at: now });
        if now.saturating_duration_since(trouble.at) >= WELL {
            trouble.times = 0;
        }
        (trouble.times, trouble.at) = (trouble.times + 1, now);
    }

    fn came_back(&mut self, disk: Disk) -> Result<()> {
        let disk = self.archive.disks().return_disk(disk);
        let back = self.archive.restore_contents(&disk, &self.owner);
        let back = back.inspect_err(|error| disk.fail(&format!("can't restore its contents: {error}")))?;
        if back > 0 {
            tracing::info!(disk = %disk.dir().display(), segments = back, "a disk is back: its segments are available again");
        }
        self.away.remove(&disk.number());
        self.archive.disks().use_disk(&disk);
        if back > 0 {
            self.tell(true);
        }
        Ok(())
    }

    /// Sent once for all segments, so that receivers start again from the beginning.
    fn tell(&self, back: bool) {
        let _ = self.archive.inner.events.send(ArchiveEvent::DiskChanged { back }); // there may be no receivers
    }
}

/// Takes disks that are missing, hang or are read-only out of use. All are asked at once, since several may be shares of one server.
fn look_at_all(disks: &Disks) {
    let in_use = disks.in_use();
    let has_room = |disk: &Disk| disk.disk_space().admits(0, SpaceReservation::Media);
    let with_room: Vec<_> = in_use.iter().filter(|disk| has_room(disk)).map(|disk| disk.number()).collect();
    if let Some(calls) = &disks.first().calls {
        calls.set_last_with_room(with_room.iter().all(|number| *number == FIRST));
    }
    let look = |disk: &Disk| {
        if let Some(calls) = &disk.calls {
            calls.set_last_with_room(with_room == [disk.number()]);
            calls.ping(Wait::Limited);
        }
        if !disk.is_lost() {
            disk.fail_if_read_only();
        }
    };
    std::thread::scope(|scope| {
        for disk in in_use.iter().filter(|disk| disk.number() != FIRST) {
            let look = &look;
            if std::thread::Builder::new().spawn_scoped(scope, move || look(disk)).is_err() {
                look(disk);
            }
        }
    });
}

impl Archive {
    /// Takes available disks into use immediately. For programs that open an archive without starting a
    /// thread with [`watch`].
    pub fn attach_available_disks(&self, owner: ArchiveOwner) -> Result<()> {
        if self.disks().is_multi_disk() { DiskChecks::new(self.clone(), owner).run_once() } else { Ok(()) }
    }
}
