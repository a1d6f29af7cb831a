//! The archive's side of one stream's card: reads gaps and their surroundings, and writes the card's ledger. It blocks.

use std::sync::Arc;
use std::time::Duration;

use archive::unfinished::{LiveUnfinishedSegments, NoUnfinishedSegments, UnfinishedSegments};
use archive::{ArchiveChange, ArchiveError, StoredEntry};
use media::read::{Header, parse_fragment, picture_hash};
use media::{
    ArrivalTime, AudioFrame, Segmenter, SegmenterConfig, SegmenterOutput, VIDEO_TIMESCALE, VideoFrame,
};
use timeline::coverage::{GapCause, Viewpoint};
use timeline::runs::SiteRunIndex;
use timeline::{TimelineContext, overview};
use wire::proto::entry::Kind;
use wire::{LedgerId, OriginKind, SegmentNumber, StreamId, TimeRange, UnixMicros, clock, proto};

use super::context::{CardContext, CardRole};
use super::place::{Landmark, Placement, Replayed, Run};
use super::plan::{self, Meaning};
use crate::settings::Schedule;

/// Pictures so far around a piece are compared with the card's.
const LANDMARKS_WITHIN: Duration = Duration::from_secs(45);
/// A replay begins at most so long before its piece.
const LEAD_MAX: Duration = Duration::from_secs(120);

type Result<T> = std::result::Result<T, ArchiveError>;

/// The oldest gap that the card may still fill.
pub(super) struct Survey {
    /// With the end of the whole gap, parts that were given up included.
    pub(super) open: Option<(TimeRange, UnixMicros)>,
    /// Nothing before this has to be looked at again.
    pub(super) done_until: UnixMicros,
}

pub(super) struct CardLedger {
    context: Arc<CardContext>,
    stream: StreamId,
    /// Opened with its first entry.
    open: Option<(LedgerId, Segmenter)>,
}

impl CardLedger {
    pub(super) fn new(context: Arc<CardContext>, stream: StreamId) -> Self {
        Self { context, stream, open: None }
    }

    pub(super) fn stream(&self) -> &StreamId {
        &self.stream
    }

    /// What a standby has in a smaller stream isn't missed: the line had no room for more.
    fn spans(&self, period: TimeRange) -> Result<Vec<(TimeRange, Meaning)>> {
        let mut spans = self.spans_of(&self.stream, period)?;
        for other in self.context.substitutes(&self.stream) {
            spans = plan::with_substitute(&spans, &self.spans_of(&other, period)?);
        }
        Ok(spans)
    }

    fn spans_of(&self, stream: &StreamId, period: TimeRange) -> Result<Vec<(TimeRange, Meaning)>> {
        let (CardContext { archive, site, role, .. }, now) = (&*self.context, clock::wall());
        let (tails, viewpoint): (Box<dyn UnfinishedSegments>, _) = match role {
            CardRole::Site => (Box::new(NoUnfinishedSegments), Viewpoint::Recorder),
            CardRole::Standby(live) => (
                Box::new(LiveUnfinishedSegments::new(live.clone(), site.clone())),
                Viewpoint::Vault { late: None },
            ),
        };
        let context = TimelineContext { viewpoint, configured: true, now, ..TimelineContext::default() };
        let runs = SiteRunIndex::of(archive, site);
        let range = TimeRange::new(period.start.min(now), period.end.min(now));
        let spans = overview(&runs, &*tails, (site, stream), range, context)?.spans;
        let is_standby = self.context.is_standby();
        Ok(spans
            .iter()
            .map(|span| {
                (TimeRange::new(span.start, span.end), Meaning::of(span.state, span.cause, is_standby))
            })
            .collect())
    }

    /// The end of the last deleted time that a replay for a piece with this start may reach.
    pub(super) fn deleted_until(&self, start: UnixMicros) -> Result<Option<UnixMicros>> {
        let spans = self.spans(TimeRange::new(start - LEAD_MAX, start))?;
        Ok(spans.iter().rfind(|(_, meaning)| *meaning == Meaning::Deleted).map(|(span, _)| span.end))
    }

    pub(super) fn survey(&self, within: TimeRange, schedule: Option<&Schedule>) -> Result<Survey> {
        let gaps = plan::gaps(&self.spans(TimeRange::new(within.start, UnixMicros::MAX))?, within);
        for gap in gaps.missed {
            let pauses = schedule.into_iter().flat_map(|schedule| schedule.pauses(gap));
            if let Some(open) = plan::first_open(gap, pauses.chain(self.given_up(gap)?).collect()) {
                return Ok(Survey { done_until: open.start, open: Some((open, gap.end)) });
            }
        }
        Ok(Survey { open: None, done_until: gaps.recorded_until.unwrap_or(within.start) })
    }

    /// What a standby has given up doesn't count at the site, which has a better way to the camera.
    fn given_up(&self, gap: TimeRange) -> Result<Vec<TimeRange>> {
        let is_own = |ledger| self.context.archive.ledger(ledger).is_some_and(|record| !record.restored);
        let entries = self.entries(gap)?;
        let gaps =
            entries.iter().filter(|one| is_from_card(one) && matches!(one.entry.kind(), Some(Kind::Gap(_))));
        Ok(gaps.filter(|one| is_own(&one.ledger)).map(StoredEntry::time).collect())
    }

    fn entries(&self, period: TimeRange) -> Result<Vec<StoredEntry>> {
        self.context.archive.query(&self.context.site, &self.stream, period)
    }

    /// Whether footage from the card ends at this time.
    pub(super) fn has_footage_until(&self, at: UnixMicros) -> Result<bool> {
        let before = self.entries(TimeRange::new(at - Duration::from_micros(1), at))?;
        Ok(before.iter().any(|one| is_from_card(one) && one.entry.segment().is_some() && one.end == at))
    }

    /// The first picture of each fragment around a piece: only its time is stored. What can't be read is left out.
    pub(super) fn landmarks(&self, piece: TimeRange) -> Result<Vec<Landmark>> {
        let around = TimeRange::new(piece.start - LANDMARKS_WITHIN, piece.end + LANDMARKS_WITHIN);
        let mut landmarks = Vec::new();
        for stored in self.entries(around)?.iter().filter(|stored| stored.present) {
            let Some(segment) = stored.entry.segment() else { continue };
            let Ok(reader) = self.context.archive.reader(&stored.ledger, segment) else { continue };
            let Some(header) = reader.part(0).ok().and_then(|bytes| Header::parse(&bytes).ok()) else {
                continue;
            };
            let landmark = |(part, fragment): (u32, &proto::Fragment)| {
                let time = Some(UnixMicros(fragment.start_us)).filter(|time| around.contains(*time))?;
                let parsed = parse_fragment(&reader.part(part).ok()?).ok()?;
                let hash = picture_hash(header.video.codec, &parsed.video.first()?.data);
                Some(Landmark { hash, time, time_error: Duration::from_micros(segment.time_error_us.into()) })
            };
            landmarks.extend((1..).zip(&segment.fragments).filter_map(landmark));
        }
        Ok(landmarks)
    }

    pub(super) fn write(&mut self, replayed: &Replayed, placement: &Placement) -> Result<()> {
        let context = self.context.clone();
        let (ledger, segmenter) = self.opened()?;
        segmenter.set_time_error(u32::try_from(placement.time_error.as_micros()).unwrap_or(u32::MAX));
        segmenter.set_clock_offset(clock::clock_offset_us());
        for run in &placement.runs {
            let mut parts = Vec::new();
            for output in segment(segmenter, replayed, run, placement.shift_us) {
                match output {
                    SegmenterOutput::Part(part) => parts.push(part.data),
                    SegmenterOutput::Closed(closed) => {
                        commit(&context, ledger, *closed, &std::mem::take(&mut parts))?
                    }
                }
            }
        }
        Ok(())
    }

    /// Enters why the card can't fill this time, which is then not fetched again.
    pub(super) fn give_up(&mut self, period: TimeRange, detail: String) -> Result<()> {
        let (start_us, end_us) = (period.start.0, period.end.0);
        let kind = Kind::Gap(proto::Gap { start_us, end_us, cause: GapCause::CameraDown.into(), detail });
        let ledger = self.opened()?.0.clone();
        let change = ArchiveChange::Append { ledger, at: clock::wall(), kind, file: None };
        self.context.archive.submit_blocking(change).map(drop)
    }

    /// The next entry opens another ledger.
    pub(super) fn end(&mut self) -> Result<()> {
        let Some((ledger, _)) = self.open.take() else { return Ok(()) };
        self.context.archive.submit_blocking(ArchiveChange::End { ledger }).map(drop)
    }

    fn opened(&mut self) -> Result<&mut (LedgerId, Segmenter)> {
        let open = match self.open.take() {
            Some(open) => open,
            None => self.begin()?,
        };
        Ok(self.open.insert(open))
    }

    fn begin(&self) -> Result<(LedgerId, Segmenter)> {
        let CardContext { archive, site, segment, fragment, role, .. } = &*self.context;
        let origin = archive::random_origin_id().with_kind(OriginKind::Card);
        let id = LedgerId { origin, stream: self.stream.clone() };
        let config = SegmenterConfig { segment: *segment, fragment: *fragment, first_segment: *segment };
        let segmenter = Segmenter::new(id.clone(), config, 0).of_site(site);
        let (ledger, site, opened) = (id.clone(), site.clone(), clock::wall());
        archive.submit_blocking(match role {
            CardRole::Site => ArchiveChange::Open { ledger, site, opened },
            CardRole::Standby(_) => ArchiveChange::OpenStandby { ledger, site, opened },
        })?;
        Ok((id, segmenter))
    }
}

fn is_from_card(stored: &StoredEntry) -> bool {
    stored.ledger.origin.kind() == OriginKind::Card
}

/// Makes complete segments of a run, as if its frames arrived at the times at which they were taken.
fn segment(segmenter: &mut Segmenter, replayed: &Replayed, run: &Run, shift_us: i64) -> Vec<SegmenterOutput> {
    let pictures = &replayed.pictures[run.pictures.clone()];
    let Some(first) = pictures.first() else { return Vec::new() };
    let arrival = |time: UnixMicros| {
        let wall = UnixMicros(time.0 + shift_us);
        ArrivalTime { wall, boot_us: wall.0.max(0).unsigned_abs() }
    };
    let ticks = |time: UnixMicros, rate: u32| {
        let ticks = (i128::from(time.0 - first.time.0) * i128::from(rate) + 500_000).div_euclid(1_000_000);
        i64::try_from(ticks).unwrap_or(i64::MAX)
    };
    let audio = replayed.audio_track.clone();
    let audio_rate = audio.as_ref().map_or(0, |track| track.clock_rate);
    let mut sounds = replayed.sounds.iter().skip_while(|sound| sound.time < first.time).peekable();
    let mut add_sounds = |segmenter: &mut Segmenter, outputs: &mut Vec<_>, until: UnixMicros| {
        while let Some(sound) = sounds.next_if(|sound| sound.time < until) {
            let (pts, data) = (ticks(sound.time, audio_rate), sound.data.clone());
            outputs.extend(segmenter.audio(AudioFrame {
                pts,
                data,
                arrival: arrival(sound.time),
                reported_ntp: None,
            }));
        }
    };
    let mut outputs = segmenter.connected((*first.track).clone(), audio.clone());
    let (mut track, mut latest) = (&first.track, first.time);
    for picture in pictures {
        latest = latest.max(picture.time);
        add_sounds(segmenter, &mut outputs, latest);
        if !Arc::ptr_eq(track, &picture.track) {
            track = &picture.track;
            outputs.extend(ending_at(
                segmenter.parameters((**track).clone(), audio.clone()),
                arrival(latest).wall,
            ));
        }
        let (pts_90k, arrival) = (ticks(picture.time, VIDEO_TIMESCALE), arrival(latest));
        outputs.extend(segmenter.video(VideoFrame { pts_90k, arrival, ..picture.frame.clone() }));
    }
    add_sounds(segmenter, &mut outputs, UnixMicros(run.end.0 - shift_us));
    outputs.extend(ending_at(segmenter.cut(), run.end));
    outputs
}

/// A segment that is cut doesn't know when the next picture was taken.
fn ending_at(mut outputs: Vec<SegmenterOutput>, end: UnixMicros) -> Vec<SegmenterOutput> {
    if let Some(SegmenterOutput::Closed(segment)) = outputs.last_mut() {
        segment.end_us = segment.end_us.max(end.0);
    }
    outputs
}

/// Unlike a live recording, it doesn't ask retention for room.
fn commit(
    context: &CardContext,
    ledger: &LedgerId,
    segment: proto::Segment,
    parts: &[bytes::Bytes],
) -> Result<()> {
    let mut file = context.archive.create_segment(ledger, SegmentNumber(segment.number))?;
    let written = match file.admits(segment.bytes) {
        true => file.append_all(parts),
        false => Err(ArchiveError::Full(context.archive.dir().to_owned())),
    };
    if let Err(error) = written {
        file.discard();
        return Err(error);
    }
    file.commit(|path| {
        let (ledger, kind, file) = (ledger.clone(), Kind::Segment(segment.clone()), Some(path));
        context
            .archive
            .submit_blocking(ArchiveChange::Append { ledger, at: clock::wall(), kind, file })
            .map(drop)
    })
}
