//! The only thread that changes an archive's index. It has files placed by the [threads of their disks](disk_workers), and
//! commits together all changes that are ready.

mod apply;
mod disk_workers;
mod inbox;
mod lineup;
#[cfg(test)]
mod tests;

use std::mem::DropGuard;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll, Waker};
use std::thread::JoinHandle;

use service::disk_calls::timeout_error;
use service::failpoint;
use tokio::sync::{mpsc, oneshot};
use wire::commit::{COMMIT_ORDER, CommitStep};

use super::backfill::Backfill;
use super::change::{ChangeOutcome, Job, VaultChange};
use super::change_group::{ChangeGroup, Staged};
use super::disk_number::FIRST;
use super::disk_space::SpaceReservation;
use super::disks::Disk;
use super::place_files::Placement;
use super::staging::isolate;
use super::{ArchiveError, Inner, Result, full_disk};

use disk_workers::{DiskWorkers, Finished, Task};
use inbox::{Inbox, block_unless};
use lineup::{Claim, Lineup, Turn};

// The disks' threads take the first two steps, `commit` the others.
const _: () = assert!(matches!(
    COMMIT_ORDER,
    [CommitStep::PlaceFiles, CommitStep::SyncFolders, CommitStep::WriteIndex, CommitStep::Publish]
));

/// The highest number of changes that the writer hasn't seen yet. Further callers have to wait.
const QUEUE_MAX: usize = 1024;
/// The highest number of changes that wait for a disk, or for a change that does.
const LINEUP_MAX: u64 = 16_384;
/// The highest number of changes synced together.
const GROUP_MAX: usize = 256;

/// The handle of the writer thread. Dropping it waits for the thread to end, so that the archive can be opened again.
pub(super) struct Writer {
    jobs: Option<mpsc::Sender<Job>>,
    thread: Option<JoinHandle<()>>,
}

impl Writer {
    pub(super) fn jobs(&self) -> Result<&mpsc::Sender<Job>> {
        self.jobs.as_ref().ok_or(ArchiveError::Closed)
    }

    /// Sends a change to the thread, and waits until it is durable or refused.
    pub(super) async fn submit(&self, change: VaultChange) -> Result<ChangeOutcome> {
        let (reply, done) = oneshot::channel();
        self.jobs()?.send(Job { change, reply }).await.map_err(|_| ArchiveError::Closed)?;
        done.await.map_err(|_| ArchiveError::Closed)?
    }

    /// Sends a change, and blocks until it has its result or `gives_up` says so. The change then stays in line and this returns
    /// `Ok`, unless the queue was full: then the change isn't sent, and this fails.
    pub(super) fn submit_unless(
        &self,
        change: VaultChange,
        first: &Disk,
        gives_up: impl Fn() -> bool,
    ) -> Result<()> {
        let (reply, done) = oneshot::channel();
        let sent = block_unless(&gives_up, self.jobs()?.send(Job { change, reply }));
        let sent =
            sent.ok_or_else(|| ArchiveError::io("write the index of", first.dir())(timeout_error()))?;
        sent.map_err(|_| ArchiveError::Closed)?;
        block_unless(&gives_up, done).map_or(Ok(()), |done| done.map_err(|_| ArchiveError::Closed)?.map(drop))
    }

    /// Sends all the changes, so that they can share a commit, and then blocks until each has its result.
    pub(super) fn submit_all(
        &self,
        changes: impl IntoIterator<Item: Into<VaultChange>>,
    ) -> Vec<Result<ChangeOutcome>> {
        let send = |change| {
            let (reply, done) = oneshot::channel();
            self.jobs()?.blocking_send(Job { change, reply }).map(|()| done).map_err(|_| ArchiveError::Closed)
        };
        let waiting: Vec<Result<_>> = changes.into_iter().map(Into::into).map(send).collect();
        waiting.into_iter().map(|done| done?.blocking_recv().map_err(|_| ArchiveError::Closed)?).collect()
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.jobs = None;
        if let Some(thread) = self.thread.take() {
            let _ = thread.join(); // a thread that has panicked has ended, too
        }
    }
}

/// Starts the writer thread of an archive.
pub(super) fn start(inner: Arc<Inner>) -> Result<Writer> {
    let dir = inner.dir.clone();
    let (jobs, mut queue) = mpsc::channel::<Job>(QUEUE_MAX);
    let machine = wire::clock::SimulatedMachine::of_this_thread();
    let run = move || {
        wire::clock::SimulatedMachine::enter(machine);
        // This thread isn't restarted. After a panic the archive rejects all changes, so that the daemon becomes unhealthy
        // and ends (`disk_recovery`).
        let _guard = DropGuard::new(&inner, |inner| {
            if std::thread::panicking() {
                inner.poison("the writer thread has panicked");
            }
        });
        let inbox = Arc::new(Inbox::new());
        let disks = DiskWorkers::new(inner.clone(), inbox.clone());
        WriterThread {
            inner: &inner,
            queue: &mut queue,
            is_closed: false,
            lineup: Lineup::new(),
            disks,
            inbox,
        }
        .run();
    };
    let spawned = std::thread::Builder::new().name("archive-writer".into()).spawn(run);
    let thread = spawned.map_err(ArchiveError::io("start the writer of archive", &dir))?;
    Ok(Writer { jobs: Some(jobs), thread: Some(thread) })
}

/// The state of the writer thread.
struct WriterThread<'a> {
    inner: &'a Inner,
    /// The changes that callers have sent, and that aren't in the lineup yet.
    queue: &'a mut mpsc::Receiver<Job>,
    /// Whether the handle was dropped, so that no more changes will arrive.
    is_closed: bool,
    lineup: Lineup<Pending>,
    disks: DiskWorkers<(Turn, Job)>,
    /// Receives the files that the disks have placed or failed to place. A new change in the queue wakes it, too.
    inbox: Arc<Inbox<Finished<(Turn, Job)>>>,
}

/// A change in the lineup.
struct Pending {
    job: Job,
    /// The placement of the change's file, once that file is at its final path.
    placed: Option<Placement>,
}

impl WriterThread<'_> {
    fn run(mut self) {
        let mut backfill = Backfill::new(self.inner);
        while !self.is_closed || self.lineup.count() > 0 {
            let is_backfilling = backfill.step(self.inner, self.queue);
            let is_busy = self.round();
            let is_done = self.is_closed && self.lineup.count() == 0;
            if !(is_backfilling || is_busy || is_done) {
                self.inbox.wait();
            }
        }
    }

    /// Takes in placed files and new changes, gives the disks the files that may be placed, and commits one group of changes.
    /// Returns false if nothing more can be done until the inbox is woken.
    fn round(&mut self) -> bool {
        for (Task { placement, waiting: (turn, job) }, done) in self.inbox.take() {
            match done {
                Ok(()) => self.lineup.resume(turn, Pending { job, placed: Some(placement) }),
                Err(error) => self.refuse_file(turn, job, error),
            }
        }
        let received = self.receive();
        self.inner.lined_up.store(self.lineup.count(), Ordering::Relaxed);
        let unplaced = self.lineup.take_unplaced();
        let group = self.lineup.take_group(GROUP_MAX);
        if unplaced.is_empty() && group.is_empty() {
            return received > 0;
        }
        failpoint::reached("commit/begun");
        let admission = Admission::now(self.inner);
        for (turn, Pending { job, .. }) in unplaced {
            let plan = || ChangeGroup::new(self.inner).plan_placement(&job.change);
            match admission.check(&job).and_then(|()| isolate(plan)) {
                Ok(Some(placement)) => self.disks.place(Task { placement, waiting: (turn, job) }),
                Ok(None) => self.lineup.resume(turn, Pending { job, placed: None }),
                Err(error) => self.refuse_file(turn, job, error),
            }
        }
        if !group.is_empty() {
            commit(&admission, group, self.queue);
        }
        true
    }

    /// Moves changes from the queue to the lineup without waiting, and returns their number. If the queue runs empty, the next
    /// change wakes the inbox.
    fn receive(&mut self) -> usize {
        let waker = Waker::from(self.inbox.clone());
        let mut received = 0;
        while received < GROUP_MAX && self.lineup.count() < LINEUP_MAX {
            let Poll::Ready(job) = self.queue.poll_recv(&mut Context::from_waker(&waker)) else { break };
            let Some(job) = job else {
                self.is_closed = true;
                break;
            };
            self.lineup.enter(Claim::of(&job.change), Pending { job, placed: None });
            received += 1;
        }
        received
    }

    /// Answers a change whose file can't be placed with the error, and lets the changes behind it go ahead.
    fn refuse_file(&mut self, turn: Turn, job: Job, error: ArchiveError) {
        self.lineup.leave(turn);
        let _ = job.reply.send(Err(error)); // the caller may be gone
    }
}

/// Says which changes the index has room for. That is checked beforehand, because a write that finds no space blocks everybody
/// until there is some.
struct Admission<'a> {
    inner: &'a Inner,
    /// Whether there is room for any change.
    admits_all: bool,
    /// Whether there is room for the changes that allow or record deletions.
    admits_freeing: bool,
}

impl<'a> Admission<'a> {
    fn now(inner: &'a Inner) -> Self {
        // The disk of a poisoned archive isn't touched any more.
        let admits =
            |purpose| inner.poison.get().is_none() && inner.disks.first().disk_space().admits(0, purpose);
        let admits_all = admits(SpaceReservation::Index);
        Self { inner, admits_all, admits_freeing: admits_all || admits(SpaceReservation::Freeing) }
    }

    fn check(&self, job: &Job) -> Result<()> {
        check_poison(self.inner)?;
        let has_room = if job.change.purpose() == SpaceReservation::Freeing {
            self.admits_freeing
        } else {
            self.admits_all
        };
        if has_room { Ok(()) } else { Err(ArchiveError::Full(self.inner.dir.clone())) }
    }
}

fn check_poison(inner: &Inner) -> Result<()> {
    inner.poison.get().map_or(Ok(()), |why| Err(ArchiveError::Poisoned(why.clone())))
}

/// Writes a group of changes to the index together, tells listeners, and answers each caller. A change that is refused doesn't
/// affect the others. If the write fails, the archive is poisoned and all of them fail.
fn commit(admission: &Admission<'_>, pending: Vec<Pending>, queue: &mut mpsc::Receiver<Job>) {
    let inner = admission.inner;
    let mut group = ChangeGroup::new(inner);
    let mut accepted = Vec::new();
    let is_hub_node = inner.signing.is_hub_node();
    let syncs = is_hub_node || !pending.iter().all(|pending| pending.job.change.is_told_again());
    for Pending { job, placed } in pending {
        let disk = match placed {
            // The change was admitted before its file was moved. It isn't refused for room now, since its caller couldn't try again.
            Some(placement) => placement.check_disk(inner).map(|()| placement.disk().number()),
            None => admission.check(&job).map(|()| FIRST),
        };
        match disk.and_then(|disk| group.take(job.change, disk)) {
            Ok(done) => accepted.push((job.reply, done)),
            Err(error) => drop(job.reply.send(Err(error))),
        }
    }
    if let Err(error) = check_poison(inner).and_then(|()| group.write_index(syncs, queue)) {
        inner.poison(&error.to_string());
        for (reply, _) in accepted {
            let _ = reply.send(Err(ArchiveError::Poisoned(inner.poison.get().cloned().unwrap_or_default())));
        }
        return;
    }
    group.accepted.events.drain(..).for_each(|event| drop(inner.events.send(event))); // there may be no receivers
    inner.typed_events.announce(std::mem::take(&mut group.accepted.typed_events.records));
    inner.receipt_waiters.wake();
    for (reply, done) in accepted {
        let _ = reply.send(Ok(done)); // the caller may be gone; the change is durable anyway
    }
}

impl ChangeGroup<'_> {
    /// Makes the accepted changes durable, and then updates what the archive keeps in memory about its ledgers. Their events stay in
    /// the group, for the caller to announce.
    fn write_index(&mut self, syncs: bool, queue: &mut mpsc::Receiver<Job>) -> Result<()> {
        failpoint::reached("commit/folders-synced");
        self.index_events();
        let Staged { changed, removed, mut batch, events, typed_events, .. } =
            std::mem::take(&mut self.accepted);
        for (ledger, record) in &changed {
            batch.put_ledger(ledger, record);
        }
        for ledger in &removed {
            batch.remove_ledger(ledger);
        }
        full_disk::write_rows(self.inner, &batch, syncs, queue)?;
        failpoint::reached("commit/indexed");
        let mut ledgers = self.inner.ledgers.write();
        let mut by_site = self.inner.ledgers_by_site.lock();
        let mut sites = self.inner.sites.lock();
        let mut usages = self.inner.usages.lock();
        let mut changes = self.inner.changes.lock();
        for (ledger, record) in &changed {
            by_site.insert(ledger, record);
            sites.note(ledger, record);
            usages.change(ledgers.get(ledger), record);
            changes.note(ledger);
        }
        ledgers.extend(changed);
        for ledger in removed {
            if let Some(record) = ledgers.remove(&ledger) {
                by_site.remove(&ledger, &record);
                sites.remove(&ledger, &record);
                usages.remove(&record);
                changes.remove(&ledger);
            }
        }
        self.accepted.events = events;
        self.accepted.typed_events = typed_events;
        Ok(())
    }
}
