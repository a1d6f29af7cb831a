//! Writes parts to segment files, and enters segments, gaps and events into the ledger. No error of the disk ends a recording.

use std::sync::atomic::Ordering;
use std::time::Duration;

use archive::live::LivePart;
use archive::{ArchiveChange, ArchiveError, OpenSegment, WrittenPart};
use media::SegmentPart;
use wire::entry::part_lengths;
use wire::proto::entry::Kind;
use wire::proto::{GapCause, RecordingState};
use wire::{SegmentNumber, UnixMicros, proto};

use super::{Recorder, RecorderContext};
use crate::recording::virtual_server::state_log::State;

/// How long to wait for free space on a full disk, and how often per operation. Frames are queued meanwhile.
const SPACE_TIMEOUT: Duration = Duration::from_secs(2);
const SPACE_REQUESTS_MAX: u32 = 3;
/// A segment that can't be written is no longer than this: the hub salvages it only once it has ended, and only the next one
/// tries the disk again.
const UNWRITTEN_SEGMENT_MAX: Duration = Duration::from_secs(10);
/// Limits the part of a camera's response that is stored in a gap.
pub(super) const DETAIL_BYTES_MAX: usize = 4096;

/// The file of the current segment.
pub(super) struct OpenFile {
    file: OpenSegment,
    /// Number of complete parts in the file.
    parts: u32,
    /// Hash of these parts.
    running_hash: [u8; 32],
    /// Arrival of the last frame in the file.
    end: UnixMicros,
    /// The disk was full, so the segment ends here.
    cut_short: bool,
}

impl OpenFile {
    /// Makes the status name the file's disk as too slow, unless that disk has refused a part, which is reported as such.
    pub(super) fn note_too_slow(&self) {
        if !self.cut_short {
            self.file.note_too_slow();
        }
    }
}

impl Recorder {
    pub(super) fn handle_part(&mut self, part: SegmentPart) {
        if part.part == 0 {
            self.follow_clock(part.first_arrival);
            self.next_segment = SegmentNumber(part.segment.0 + 1);
            self.open = self.create(part.segment);
            if self.open.is_some() {
                self.enter_gap(part.first_arrival.wall);
            }
        }
        let written = self.write(&part);
        let is_written = written.is_some();
        if !is_written {
            self.segmenter.shorten_segment(UNWRITTEN_SEGMENT_MAX);
        }
        let mut status = self.context.status.lock();
        let state = match self.disk_error.0 {
            _ if is_written => RecordingState::Recording,
            GapCause::DiskFull => RecordingState::DiskFull,
            _ => RecordingState::DiskFailed,
        };
        status.set_state(state, wire::clock::wall());
        if is_written {
            status.detail.clear();
        }
        status.frames += u64::from(part.video_frames);
        status.bytes += part.data.len() as u64;
        drop(status);
        if is_written && part.part > 0 {
            self.report_when_synced(&part);
            self.note_lagging_syncs(part.last_arrival.wall);
            let line = self.states.handle_state(wire::clock::now(), State::Recorded);
            self.log_state(line);
        }
        if is_written {
            self.play_check.handle_part(&self.context, &part);
        }
        self.publish(part, written);
        self.follow_rounds();
    }

    /// Makes the status count the fragment that was just written, once it would survive a power failure.
    fn report_when_synced(&self, part: &SegmentPart) {
        let Some(open) = &self.open else { return };
        let status = self.context.status.clone();
        let newest = self.newest_synced_segment.clone();
        let position = (part.segment, part.part);
        let end = part.last_arrival.wall;
        let is_key = part.key;
        open.file.when_synced(move || {
            let mut status = status.lock();
            status.keyframes += u64::from(is_key);
            let SegmentNumber(segment) = position.0;
            // The last sync of a segment may end after the first one of the next.
            if newest.fetch_max(segment, Ordering::Relaxed) <= segment {
                status.last_durable_us = Some(end);
                status.durable = Some(position);
            }
        });
    }

    fn create(&mut self, number: SegmentNumber) -> Option<OpenFile> {
        let file = self.with_disk(|context| context.archive.create_segment(&context.ledger, number))?;
        Some(OpenFile { file, parts: 0, running_hash: [0; 32], end: UnixMicros::MIN, cut_short: false })
    }

    /// Writes a part, and has it synced; `None` if that failed. The file then ends before this part. What it contains is
    /// entered when the segment ends or, if the disk has failed, recovered at the next start.
    fn write(&mut self, part: &SegmentPart) -> Option<WrittenPart> {
        let mut open = self.open.take()?;
        if open.cut_short {
            self.open = Some(open);
            return None;
        }
        let due = self.sync_due(part);
        let written = self.with_disk(|context| {
            check_space(context, &open.file, part.data.len() as u64)?;
            open.file.append_part(part, due).map(|()| open.file.last_part())
        });
        if written.is_some() {
            self.logged_error = None;
            self.is_disk_slow = open.file.syncs().is_slow().unwrap_or(self.is_disk_slow);
            (open.parts, open.running_hash) = (part.part + 1, part.running_hash);
            open.end = part.last_arrival.wall;
        } else if open.parts < 2 {
            open.file.discard(); // it doesn't contain a single fragment
            return None;
        } else if open.file.is_intact() {
            open.cut_short = true;
        } else {
            return None;
        }
        self.open = Some(open);
        written
    }

    /// Sends a part to live viewers and the hub, even if it couldn't be written: the hub may be able to store it.
    fn publish(&self, part: SegmentPart, written: Option<WrittenPart>) {
        let now = wire::clock::now();
        // The sender leaves a late part to the backlog, which is read from the disk. So one that isn't there is never late.
        let age =
            written.as_ref().map_or(0, |_| wire::clock::boot_us().saturating_sub(part.first_arrival.boot_us));
        let part = LivePart {
            site: self.context.site.clone(),
            ledger: self.context.ledger.clone(),
            segment: part.segment,
            part: part.part,
            key: part.key,
            continues: part.continues,
            data: part.data,
            running_hash: part.running_hash,
            start: part.first_arrival.wall,
            end: part.last_arrival.wall,
            since: now.checked_sub(Duration::from_micros(age)).unwrap_or(now),
        };
        self.context.live.publish_written(part, written);
    }

    pub(super) fn enter_segment(&mut self, segment: proto::Segment) {
        // The disk may have refused this gap when the segment began.
        self.enter_gap(UnixMicros(segment.start_us));
        self.cause = self.hole_cause.take().unwrap_or_else(|| (GapCause::CameraDown, "no frames".to_owned()));
        let Some(open) = self.open.take() else {
            self.cause = self.disk_error.clone();
            return;
        };
        let segment = if open.cut_short {
            self.cause = self.disk_error.clone();
            truncate(segment, &open)
        } else {
            segment
        };
        let segment = proto::Segment { unchecked_clock: self.unchecked_clock(), ..segment };
        self.commit_in_turn(open.file, segment);
    }

    /// Enters a gap from the end of the last segment or gap to `until`, if that is later.
    pub(super) fn enter_gap(&mut self, until: UnixMicros) {
        if self.unentered_until().is_none_or(|end| end < until) && self.finish_commits() {
            self.append_gap(until);
        }
    }

    /// Enters a gap from `covered` to `until`, if that is later.
    pub(super) fn append_gap(&mut self, until: UnixMicros) {
        if until <= self.covered {
            return;
        }
        let gap = proto::Gap {
            start_us: self.covered.0,
            end_us: until.0,
            cause: self.cause.0.into(),
            detail: self.cause.1[..self.cause.1.floor_char_boundary(DETAIL_BYTES_MAX)].to_owned(),
        };
        if self.append(Kind::Gap(gap)) {
            self.covered = until;
        }
    }

    pub(super) fn append_event(
        &mut self,
        kind: &str,
        content_type: &str,
        body: bytes::Bytes,
        at: UnixMicros,
    ) {
        let event =
            proto::Event { at_us: at.0, kind: kind.to_owned(), content_type: content_type.to_owned(), body };
        self.append(Kind::Event(event));
    }

    /// Appends an entry without a file. `false` if the disk refuses it.
    pub(super) fn append(&mut self, kind: Kind) -> bool {
        // A camera may send many events a second, and nothing here depends on their results.
        let waits = !(self.is_disk_slow && matches!(kind, Kind::Event(_)));
        let entered = self.with_disk(|context| {
            let change = ArchiveChange::Append {
                ledger: context.ledger.clone(),
                at: wire::clock::wall(),
                kind: kind.clone(),
                file: None,
            };
            match waits {
                true => context.archive.submit_unless_stalled(change),
                false => context.archive.submit_without_waiting(change),
            }
        });
        entered.is_some()
    }

    /// Performs a disk operation by [`with_space`]. Failures are logged and counted, and recording continues.
    fn with_disk<T>(&mut self, act: impl FnMut(&RecorderContext) -> Result<T, ArchiveError>) -> Option<T> {
        let done = with_space(&self.context, act);
        done.inspect_err(|error| self.note_disk_error(error)).ok()
    }

    pub(super) fn note_disk_error(&mut self, error: &ArchiveError) {
        let full = error.is_out_of_space();
        let full_of = full.then(|| self.context.archive.disk_space().held_space_note()).flatten();
        let why = full_of.map_or_else(|| error.to_string(), |full_of| format!("{error}; {full_of}"));
        if self.logged_error.as_ref() != Some(&why) {
            tracing::error!(stream = %self.context.ledger.stream, error = why, "can't write the recording to disk");
            self.logged_error = Some(why.clone());
        }
        let mut status = self.context.status.lock();
        status.write_errors += 1;
        status.detail.clone_from(&why);
        drop(status);
        let cause = if full { GapCause::DiskFull } else { GapCause::DiskFailed };
        self.disk_error = (cause, why);
    }
}

/// Performs a disk operation. If the disk is full, waits for free space and tries again.
pub(super) fn with_space<T>(
    context: &RecorderContext,
    mut act: impl FnMut(&RecorderContext) -> Result<T, ArchiveError>,
) -> Result<T, ArchiveError> {
    let mut done = act(context);
    for _ in 0..SPACE_REQUESTS_MAX {
        match &done {
            Err(error)
                if error.is_out_of_space() && context.archive.disk_space().request_space(SPACE_TIMEOUT) => {}
            _ => break,
        }
        done = act(context);
    }
    done
}

/// Whether there is space for a recording. A reserve is kept for the index.
fn check_space(context: &RecorderContext, file: &OpenSegment, bytes: u64) -> Result<(), ArchiveError> {
    if file.admits(bytes) { Ok(()) } else { Err(ArchiveError::Full(context.archive.dir().to_owned())) }
}

/// Reduces the segment's metadata to what was written to the file.
fn truncate(mut segment: proto::Segment, written: &OpenFile) -> proto::Segment {
    segment.fragments.truncate(written.parts.saturating_sub(1) as usize);
    segment.bytes = part_lengths(&segment).sum();
    segment.hash = bytes::Bytes::copy_from_slice(&written.running_hash);
    segment.end_us = written.end.0;
    segment
}
