//! Commits a stream's segments in their order, each on a thread of its own. A commit waits for the round that syncs the last part,
//! so that those of several streams come together. The recorder waits for it only if no frame follows.

use std::thread::JoinHandle;

use archive::{ArchiveChange, ArchiveError, FileSyncs, OpenSegment};
use wire::proto::entry::Kind;
use wire::{SegmentNumber, UnixMicros, proto};

use super::Recorder;
use super::writing::with_space;

/// If more segments than this wait behind a commit, the recorder waits for it, however slow the disk is.
const WAITING_MAX: usize = 6;

/// A commit that is under way.
pub(super) struct Commit {
    segment: proto::Segment,
    thread: JoinHandle<(OpenSegment, Result<(), ArchiveError>)>,
    syncs: FileSyncs,
}

impl Recorder {
    /// Commits a segment that has ended, after the earlier ones.
    pub(super) fn commit_in_turn(&mut self, file: OpenSegment, segment: proto::Segment) {
        let number = SegmentNumber(segment.number);
        self.unentered.push_back((file, segment));
        self.advance_commits(false);
        match self.commit {
            Some(_) => self.context.live.keep_until_closed(&self.context.site, &self.context.ledger, number),
            None => self.context.live.closed(&self.context.site, &self.context.ledger, number),
        }
    }

    /// The end of the last segment that has ended and isn't entered yet.
    pub(super) fn unentered_until(&self) -> Option<UnixMicros> {
        let last = self.unentered.back().map(|(_, segment)| segment);
        last.or(self.commit.as_ref().map(|commit| &commit.segment)).map(|segment| UnixMicros(segment.end_us))
    }

    /// Waits for all commits. Returns `false` if a segment waits for a first disk that hangs. No later segment or gap may pass it.
    pub(super) fn finish_commits(&mut self) -> bool {
        self.advance_commits(true);
        self.unentered.is_empty()
    }

    /// Takes in the results of commits and begins the next ones. Unless it `waits`, it returns at the first that is under way.
    pub(super) fn advance_commits(&mut self, waits: bool) {
        loop {
            let waits = waits || self.unentered.len() > WAITING_MAX;
            if let Some(commit) = self.commit.take_if(|commit| waits || commit.thread.is_finished()) {
                self.end_commit(commit);
            }
            if self.commit.is_some() {
                return;
            }
            let Some((file, segment)) = self.unentered.pop_front_if(|(file, _)| !file.waits_for_disk())
            else {
                return;
            };
            self.begin_commit(file, segment);
        }
    }

    fn begin_commit(&mut self, mut file: OpenSegment, segment: proto::Segment) {
        let context = self.context.clone();
        let kind = Kind::Segment(segment.clone());
        let syncs = file.syncs().clone();
        let commit = move || {
            file.await_round();
            let change = |path| ArchiveChange::Append {
                ledger: context.ledger.clone(),
                at: wire::clock::wall(),
                kind: kind.clone(),
                file: Some(path),
            };
            let done = with_space(&context, |context| {
                file.commit(|path| context.archive.submit_unless_stalled(change(path)))
            });
            (file, done)
        };
        match std::thread::Builder::new().name("segment-commit".into()).spawn(commit) {
            Ok(thread) => self.commit = Some(Commit { segment, thread, syncs }),
            Err(source) => {
                let error =
                    ArchiveError::io("start a thread for archive", self.context.archive.dir())(source);
                self.context.live.closed(
                    &self.context.site,
                    &self.context.ledger,
                    SegmentNumber(segment.number),
                );
                self.give_up_segment(&error);
            }
        }
    }

    fn end_commit(&mut self, Commit { segment, thread, syncs }: Commit) {
        syncs.hurry();
        let (file, done) = thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        self.context.live.closed(&self.context.site, &self.context.ledger, SegmentNumber(segment.number));
        match done {
            Ok(()) => {
                // Not `max`: if the clock was set back, everything recorded since would be considered a gap.
                self.covered = UnixMicros(segment.end_us);
                self.context.status.lock().segments += 1;
            }
            Err(error) if file.waits_for_disk() => {
                self.note_disk_error(&error);
                self.unentered.push_front((file, segment));
            }
            Err(error) => self.give_up_segment(&error),
        }
    }

    /// Leaves a segment's file to the recovery at the next start. Until then, its time is a gap.
    fn give_up_segment(&mut self, error: &ArchiveError) {
        self.note_disk_error(error);
        self.cause = self.disk_error.clone();
        if let Some(next) = self.unentered.front().map(|(_, next)| UnixMicros(next.start_us)) {
            self.append_gap(next);
        }
    }
}
