//! Passes events, segments and the state of detectors to the tracker, and publishes what is owed, and what a thin line
//! should carry first.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use archive::{ArchiveEvent, ArchiveReader, NewRecord};
use service::workers::Worker;
use tokio::sync::broadcast;
use tokio::sync::broadcast::error::{RecvError, TryRecvError};
use tokio::time::MissedTickBehavior;
use wire::{LedgerId, Seq, SiteId, StreamId, UnixMicros, clock};

use crate::around_events::{Detection, EventRules, Now, Tracker};
use crate::replication::ReplicationRulesWatch;
use crate::state::UplinkStatus;

const DETECTOR_INTERVAL: Duration = Duration::from_millis(500);
/// A scan also forgets what retention has deleted.
const SCAN_INTERVAL: Duration = Duration::from_secs(24 * 3600);
const RETRY_AFTER: Duration = Duration::from_secs(5);

/// `None` leaves things as they are, as when the agent shuts down.
pub type DetectionLookup = dyn Fn(&StreamId) -> Option<Detection> + Send + Sync;

pub struct EventFootageWatch {
    pub archive: ArchiveReader,
    pub site: SiteId,
    /// Before anything that this run has recorded.
    pub started: UnixMicros,
    pub replication: Arc<ReplicationRulesWatch>,
    pub status: Arc<UplinkStatus>,
    pub detection: Box<DetectionLookup>,
}

/// The streams whose footage around events a tracker follows.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Subject {
    /// Those that are sent only around events. Time without a detector counts like an event.
    Owed,
    /// Live streams that have had to share a thin line. Only real events count, and nothing is saved.
    Contending,
}

/// What has happened since the tracker's last step.
#[derive(Default)]
struct News {
    scan: Option<EventRules>,
    records: Vec<NewRecord>,
    segments: Vec<(LedgerId, Seq)>,
    detections: BTreeMap<StreamId, Detection>,
}

impl EventFootageWatch {
    /// Only returns if the archive is closed.
    pub async fn run(&self, worker: &Worker) {
        tokio::select! {
            () = self.follow(Subject::Owed, worker) => {}
            () = self.follow(Subject::Contending, worker) => {}
        }
    }

    async fn follow(&self, subject: Subject, worker: &Worker) {
        let is_owed = subject == Subject::Owed;
        let mut contending = self.replication.contending();
        if !is_owed && contending.wait_for(|streams| !streams.is_empty()).await.is_err() {
            return;
        }
        let mut tracker = Tracker::open(self.archive.clone(), self.site.clone(), self.started);
        // Before the scan, so that nothing falls in between.
        let (mut records, mut commits) = (self.archive.typed_events(), self.archive.events());
        let mut changes = self.replication.changes();
        let mut ticks = tokio::time::interval(DETECTOR_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (mut scan_at, mut wanted, mut news) = (clock::now(), EventRules::new(), News::default());
        loop {
            let rules = changes.borrow_and_update().clone();
            let current = match subject {
                Subject::Owed => rules.around_events(),
                Subject::Contending => rules.event_rules_of(contending.borrow_and_update().keys()),
            };
            let before = std::mem::replace(&mut wanted, current);
            let is_complete = drain(&mut commits, |commit| news.add_commit(commit))
                & drain(&mut records, |record| news.records.push(record));
            if !is_complete || wanted != before || scan_at <= clock::now() {
                (news.scan, scan_at) = (Some(wanted.clone()), clock::now() + SCAN_INTERVAL);
            }
            news.records.retain(|record| record.site == self.site);
            if is_owed {
                news.detections =
                    wanted.keys().filter_map(|id| Some((id.clone(), (self.detection)(id)?))).collect();
                self.status.set_unscanned(unscanned(&wanted, &tracker));
            }
            let step = std::mem::take(&mut news);
            let stepped = worker.blocking(move || {
                let applied = step.apply(&mut tracker);
                let saved = if is_owed { tracker.save() } else { Ok(()) };
                (tracker, applied, saved)
            });
            let (applied, saved);
            (tracker, applied, saved) = stepped.await;
            if applied.is_err() {
                scan_at = scan_at.min(clock::now() + RETRY_AFTER);
            }
            if let Err(error) = applied.and(saved) {
                worker.record_error(wire::text::format_error_chain(&*error));
            }
            if is_owed {
                self.status.set_without_detector(tracker.owed.without_detector());
                self.replication.set_owed(tracker.snapshot(), &tracker.rules);
                self.status.set_unscanned(unscanned(&wanted, &tracker));
            } else {
                self.replication.set_eventful(tracker.snapshot());
            }
            let is_used = !wanted.is_empty();
            let received = tokio::select! {
                _ = changes.changed() => Ok(()),
                _ = contending.changed(), if !is_owed => Ok(()),
                _ = ticks.tick(), if is_used && is_owed => Ok(()),
                record = records.recv(), if is_used => record.map(|record| news.records.push(record)),
                commit = next_segment(&mut commits), if is_used => commit.map(|commit| news.add_commit(commit)),
            };
            match received {
                Ok(()) => {}
                Err(RecvError::Lagged(_)) => scan_at = clock::now(),
                Err(RecvError::Closed) => return,
            }
        }
    }
}

impl News {
    fn add_commit(&mut self, commit: ArchiveEvent) {
        if let ArchiveEvent::Appended { ledger, seq, segment: Some(_), .. } = commit {
            self.segments.push((ledger, seq));
        }
    }

    fn apply(self, tracker: &mut Tracker) -> anyhow::Result<()> {
        self.scan.map_or(Ok(()), |rules| tracker.scan(rules))?;
        self.segments.iter().try_for_each(|(ledger, seq)| tracker.add_segment(ledger, *seq))?;
        self.records.iter().try_for_each(|new| tracker.add_record(new.stream.camera(), &new.record))?;
        let now = Now::read();
        self.detections.iter().try_for_each(|(stream, detection)| tracker.observe(stream, *detection, now))
    }
}

fn unscanned(wanted: &EventRules, tracker: &Tracker) -> Vec<StreamId> {
    let differing = wanted.iter().filter(|(stream, rule)| tracker.rules.get(*stream) != Some(*rule));
    differing.map(|(stream, _)| stream.clone()).collect()
}

async fn next_segment(commits: &mut broadcast::Receiver<ArchiveEvent>) -> Result<ArchiveEvent, RecvError> {
    loop {
        if let commit @ ArchiveEvent::Appended { segment: Some(_), .. } = commits.recv().await? {
            return Ok(commit);
        }
    }
}

/// Takes what is waiting. Returns whether nothing was missed.
fn drain<T: Clone>(channel: &mut broadcast::Receiver<T>, mut take: impl FnMut(T)) -> bool {
    let mut is_complete = true;
    for _ in 0..=channel.len() {
        match channel.try_recv() {
            Ok(item) => take(item),
            Err(TryRecvError::Lagged(_)) => is_complete = false,
            Err(TryRecvError::Empty | TryRecvError::Closed) => break,
        }
    }
    is_complete
}
