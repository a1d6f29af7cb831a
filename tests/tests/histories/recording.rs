//! One run of a recorder or a standby.

use std::time::Duration;

use anyhow::Context;
use archive::fixtures::site;
use archive::{Archive, ArchiveChange, OpenSegment};
use bytes::Bytes;
use media::read::fragment_info;
use media::{
    ArrivalTime, SegmentPart, Segmenter, SegmenterConfig, SegmenterOutput, VideoCodec, VideoFrame, VideoTrack,
};
use vault::journal::NewJournalPart;
use wire::proto::entry::Kind;
use wire::proto::{Gap, GapCause};
use wire::{LedgerId, SegmentNumber, UnixMicros};

pub(super) const FRAMES_A_SECOND: i64 = 4;

#[derive(Clone, Copy, Debug)]
pub(super) struct Frame {
    /// Counted from the history's beginning.
    pub(super) number: i64,
    pub(super) key: bool,
    pub(super) arrival: UnixMicros,
}

pub(super) struct RunPlan {
    pub(super) ledger: LedgerId,
    pub(super) opened: UnixMicros,
    pub(super) segment: Duration,
    /// By how much the machine's clock is ahead.
    pub(super) skew_us: i64,
}

/// Dropping it is a kill: the open segment stays on the disk, without an entry.
pub(super) struct Run {
    pub(super) ledger: LedgerId,
    segmenter: Segmenter,
    open: Option<OpenSegment>,
    skew_us: i64,
    /// The number of the connection's first frame.
    connected_at: Option<i64>,
    /// Since when the camera is down.
    down_since: Option<UnixMicros>,
    recorded_until: UnixMicros,
}

impl Run {
    /// Begins by entering what a killed run has left.
    pub(super) fn at_site(archive: &Archive, plan: RunPlan) -> anyhow::Result<Self> {
        let left = archive::recover(archive)?;
        let (ledger, opened) = (plan.ledger.clone(), plan.opened);
        archive.submit_blocking(ArchiveChange::Open { ledger, site: site(), opened })?;
        let mut next = SegmentNumber(0);
        for file in left.files {
            archive.submit_blocking(file.into_change(plan.ledger.origin, next, opened))?;
            next.0 += 1;
        }
        for ledger in left.ledgers {
            archive.submit_blocking(ArchiveChange::End { ledger })?;
        }
        Ok(Self::new(plan, next))
    }

    pub(super) fn at_node(archive: &Archive, plan: RunPlan) -> anyhow::Result<Self> {
        let (ledger, opened) = (plan.ledger.clone(), plan.opened);
        archive.submit_blocking(ArchiveChange::OpenStandby { ledger, site: site(), opened })?;
        Ok(Self::new(plan, SegmentNumber(0)))
    }

    fn new(plan: RunPlan, first: SegmentNumber) -> Self {
        let RunPlan { ledger, opened, segment, skew_us } = plan;
        let config = SegmenterConfig { segment, fragment: Duration::from_secs(1), first_segment: segment };
        let mut segmenter = Segmenter::new(ledger.clone(), config, 0).of_site(&site()).starting_at(first);
        segmenter.set_clock_offset(Some(0));
        Self {
            ledger,
            segmenter,
            open: None,
            skew_us,
            connected_at: None,
            down_since: None,
            recorded_until: UnixMicros(opened.0 + skew_us),
        }
    }

    /// Returns the parts that a sender would send live.
    pub(super) fn record(
        &mut self,
        archive: &Archive,
        frames: &[Frame],
    ) -> anyhow::Result<Vec<NewJournalPart>> {
        let mut outputs = Vec::new();
        for frame in frames {
            let wall = UnixMicros(frame.arrival.0 + self.skew_us);
            if self.connected_at.is_none() {
                if !frame.key {
                    continue;
                }
                self.connect(archive, wall)?;
            }
            let since_connected = frame.number - *self.connected_at.get_or_insert(frame.number);
            let slice = [0, 0, 0, 9, if frame.key { 0x65 } else { 0x41 }];
            outputs.extend(self.segmenter.video(VideoFrame {
                pts_90k: since_connected * 90_000 / FRAMES_A_SECOND,
                rtp: 0,
                key: frame.key,
                data: [&slice[..], format!("{:08}", frame.number).as_bytes()].concat().into(),
                arrival: ArrivalTime { wall, boot_us: frame.arrival.0.unsigned_abs() },
                sender_report: None,
            }));
        }
        self.write(archive, outputs)
    }

    pub(super) fn lose_camera(&mut self, archive: &Archive) -> anyhow::Result<Vec<NewJournalPart>> {
        let outputs = self.segmenter.cut();
        let parts = self.write(archive, outputs)?;
        (self.connected_at, self.down_since) = (None, Some(self.recorded_until));
        Ok(parts)
    }

    pub(super) fn stop(mut self, archive: &Archive) -> anyhow::Result<()> {
        self.lose_camera(archive)?;
        archive.submit_blocking(ArchiveChange::End { ledger: self.ledger })?;
        Ok(())
    }

    fn connect(&mut self, archive: &Archive, now: UnixMicros) -> anyhow::Result<()> {
        if let Some(since) = self.down_since.take().filter(|since| *since < now) {
            let cause = GapCause::CameraDown.into();
            let gap = Gap { start_us: since.0, end_us: now.0, cause, detail: "no answer".to_owned() };
            let (ledger, kind) = (self.ledger.clone(), Kind::Gap(gap));
            archive.submit_blocking(ArchiveChange::Append { ledger, at: now, kind, file: None })?;
        }
        let track = VideoTrack {
            codec: VideoCodec::H264,
            sample_entry: sample_entry(),
            rfc6381: "avc1".into(),
            width: 16,
            height: 16,
        };
        let outputs = self.segmenter.connected(track, None);
        self.write(archive, outputs).map(drop)
    }

    fn write(
        &mut self,
        archive: &Archive,
        outputs: Vec<SegmenterOutput>,
    ) -> anyhow::Result<Vec<NewJournalPart>> {
        let mut parts = Vec::new();
        for output in outputs {
            match output {
                SegmenterOutput::Part(part) => {
                    if part.part == 0 {
                        self.open = Some(archive.create_segment(&self.ledger, part.segment)?);
                    }
                    self.open.as_mut().context("a segment begins with its header")?.append(&part.data)?;
                    parts.push(self.as_sent(part));
                }
                SegmenterOutput::Closed(segment) => {
                    self.recorded_until = UnixMicros(segment.end_us);
                    archive.submit_blocking(ArchiveChange::Append {
                        ledger: self.ledger.clone(),
                        at: self.recorded_until,
                        kind: Kind::Segment(*segment),
                        file: self.open.take().map(OpenSegment::close),
                    })?;
                }
            }
        }
        Ok(parts)
    }

    fn as_sent(&self, part: SegmentPart) -> NewJournalPart {
        let (start, end) = match fragment_info(&part.data) {
            Ok(info) => (UnixMicros(info.first_arrival_us), UnixMicros(info.end_us)),
            Err(_) => (UnixMicros::MAX, UnixMicros::MIN),
        };
        let SegmentPart { segment, part, key, data, .. } = part;
        NewJournalPart { site: site(), ledger: self.ledger.clone(), segment, part, start, end, key, data }
    }
}

/// With parameter sets, which an export puts before each keyframe. Nothing here decodes pictures.
fn sample_entry() -> Bytes {
    let boxed = |kind: &[u8], body: &[u8]| [&(body.len() as u32 + 8).to_be_bytes()[..], kind, body].concat();
    let sets = b"\x01\x42\0\x0a\xff\xe1\0\x07\x67\x42\0\x0a\xf8\x41\xa2\x01\0\x04\x68\xce\x38\x80";
    boxed(b"avc1", &[vec![0; 78], boxed(b"avcC", sets)].concat()).into()
}
