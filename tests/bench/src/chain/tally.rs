//! Gives every frame that a camera has taken its fate, from what the shop and the hub export and what the hub's timeline says. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use api::footage::CoverageSpan;
use serde_json::json;
use wire::{TimeRange, UnixMicros};

use crate::findings::{Aim, Findings};
use crate::shop_cameras::{FRAME_US, FRAMES_PER_S};
use crate::shop_footage::MISDATED_MAX;

/// A recorder that loses its power also loses the fragment that it is writing.
const BEFORE_OUTAGE: Duration = Duration::from_secs(2);
/// A recorder that has started has to connect to its cameras, and to wait for their keyframes.
const AFTER_OUTAGE: Duration = Duration::from_secs(10);
/// The longest time for which a camera may have no picture at the hub when its recorder dies.
const TAKEOVER_GAP_S: Aim = Aim::AtMost(5.0);

/// Frames by their number, which counts from 1970.
pub(super) type Frames = BTreeSet<i64>;

pub(super) fn frames_of(stamps: impl IntoIterator<Item = UnixMicros>) -> Frames {
    stamps.into_iter().map(|taken| taken.0 / FRAME_US).collect()
}

/// What is known of one stream in a period and its surroundings.
pub(super) struct StreamEvidence {
    pub(super) name: &'static str,
    /// The frames that the shop has exported shortly after they were taken.
    pub(super) at_shop: Frames,
    pub(super) at_hub: Frames,
    /// The hub's timeline.
    pub(super) timeline: Vec<CoverageSpan>,
}

/// What has become of a frame of a stream, or of a camera's picture in all its streams.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fate {
    AtHub,
    /// The line had no room for it, and the hub says that it is at the shop.
    AtShop,
    /// The line had no room for it, and the hub says that the shop's full disk has deleted it.
    DeletedAtShop,
    /// The recorder was off, and the hub has a gap with a cause.
    NotRecorded,
    /// The hub says that it is recorded, and doesn't export it.
    FalselyRecorded,
    /// The hub lacks it, and gives a reason that isn't true.
    WronglyExplained,
    /// Nobody has it, although the recorder was running.
    Lost,
    /// The hub has the picture in no stream, while the recorder was off.
    PictureInTakeoverGap,
    /// The hub has the picture in no stream, although the recorder was running.
    PictureNotAtHub,
}

impl Fate {
    const FAULTS: [Self; 4] =
        [Self::FalselyRecorded, Self::WronglyExplained, Self::Lost, Self::PictureNotAtHub];
}

/// Neighbouring frames with the same fate.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Stretch {
    stream: &'static str,
    fate: Fate,
    pub(super) period: TimeRange,
    /// What the hub's timeline says around the first of them.
    said: String,
}

impl fmt::Display for Stretch {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = self.period.duration().as_secs_f64();
        write!(formatter, "{seconds:.2} s of {} are {:?}; the hub says {}", self.stream, self.fate, self.said)
    }
}

/// The fates of all frames of a shop.
#[derive(Default)]
pub(super) struct Tally {
    frames: BTreeMap<Fate, u64>,
    longest_takeover_gap: Duration,
    /// Each camera's last gap at a takeover, which may go on in the next period.
    last_takeover_gaps: BTreeMap<&'static str, TimeRange>,
}

impl Tally {
    /// Counts a camera's frames in a period, and returns those that break a rule or lie in a takeover's gap.
    /// `outages` are the times in which the shop's recorder was off.
    pub(super) fn count(
        &mut self,
        camera: &'static str,
        period: TimeRange,
        streams: &[StreamEvidence],
        outages: &[TimeRange],
    ) -> Vec<Stretch> {
        let frames = period.start.0 / FRAME_US..period.end.0 / FRAME_US;
        let is_off = |frame: i64| {
            let taken = time_of(frame);
            outages
                .iter()
                .any(|outage| outage.overlaps(TimeRange::new(taken - AFTER_OUTAGE, taken + BEFORE_OUTAGE)))
        };
        let mut stretches = Vec::new();
        for stream in streams {
            for frame in frames.clone() {
                self.note(&mut stretches, stream, stream.name, frame, stream.fate(frame, is_off(frame)));
            }
        }
        let Some(smallest) = streams.last() else { return stretches };
        for frame in frames.filter(|frame| streams.iter().all(|stream| !stream.at_hub.contains(frame))) {
            let fate = if is_off(frame) { Fate::PictureInTakeoverGap } else { Fate::PictureNotAtHub };
            self.note(&mut stretches, smallest, "all streams", frame, fate);
        }
        for gap in stretches.iter().filter(|stretch| stretch.fate == Fate::PictureInTakeoverGap) {
            let whole = self.last_takeover_gaps.entry(camera).or_insert(gap.period);
            *whole = if whole.end == gap.period.start { whole.hull(gap.period) } else { gap.period };
            self.longest_takeover_gap = self.longest_takeover_gap.max(whole.duration());
        }
        stretches
    }

    fn note(
        &mut self,
        stretches: &mut Vec<Stretch>,
        evidence: &StreamEvidence,
        stream: &'static str,
        frame: i64,
        fate: Fate,
    ) {
        *self.frames.entry(fate).or_default() += 1;
        if !Fate::FAULTS.contains(&fate) && fate != Fate::PictureInTakeoverGap {
            return;
        }
        let period = TimeRange::new(time_of(frame), time_of(frame + 1));
        match stretches.last_mut() {
            Some(last) if last.stream == stream && last.fate == fate && last.period.end == period.start => {
                last.period.end = period.end;
            }
            _ => {
                let said = Vec::from_iter(evidence.said_around(frame)).join(", ");
                stretches.push(Stretch { stream, fate, period, said });
            }
        }
    }
}

impl StreamEvidence {
    fn fate(&self, frame: i64, is_off: bool) -> Fate {
        if self.at_hub.contains(&frame) {
            return Fate::AtHub;
        }
        let says = |words: &[&str]| self.said_around(frame).any(|said| words.contains(&said));
        if self.said_around(frame).all(|said| said == "recorded") {
            Fate::FalselyRecorded
        } else if self.at_shop.contains(&frame) {
            if says(&["at_site", "arriving", "tail"]) {
                Fate::AtShop
            } else if says(&["lost_before_replication"]) {
                Fate::DeletedAtShop
            } else {
                Fate::WronglyExplained
            }
        } else if !is_off {
            Fate::Lost
        } else if says(&["host_down", "stopped", "starting", "hand_over", "lost_packets"]) {
            Fate::NotRecorded
        } else {
            Fate::WronglyExplained
        }
    }

    /// Returns the causes of the gaps, and the states of the other spans, among which the hub may have dated a frame.
    fn said_around(&self, frame: i64) -> impl Iterator<Item = &str> {
        let around = TimeRange::new(time_of(frame) - MISDATED_MAX, time_of(frame) + MISDATED_MAX);
        let is_near = move |span: &&CoverageSpan| {
            around.overlaps(TimeRange::new(span.period.from_us, span.period.to_us))
        };
        self.timeline.iter().filter(is_near).map(|span| span.cause.as_deref().unwrap_or(&span.state))
    }
}

fn time_of(frame: i64) -> UnixMicros {
    UnixMicros(frame * FRAME_US)
}

pub(super) fn judge(shops: &[Tally], findings: &mut Findings) {
    let mut frames = BTreeMap::<Fate, u64>::new();
    for (fate, count) in shops.iter().flat_map(|tally| &tally.frames) {
        *frames.entry(*fate).or_default() += count;
    }
    for (fate, count) in &frames {
        eprintln!("  frames {fate:?}: {count}, which is {:.1} s", *count as f64 / FRAMES_PER_S as f64);
    }
    findings.summarize(
        "frames",
        json!(BTreeMap::from_iter(frames.iter().map(|(fate, count)| (format!("{fate:?}"), count)))),
    );
    let unaccounted: u64 = Fate::FAULTS.iter().filter_map(|fate| frames.get(fate)).sum();
    findings.state("frames_unaccounted", unaccounted as f64, Some(Aim::AtMost(0.0)));
    let longest = shops.iter().map(|tally| tally.longest_takeover_gap).max().unwrap_or_default();
    findings.state("longest_takeover_gap_s", longest.as_secs_f64(), Some(TAKEOVER_GAP_S));
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use api::period::Period;

    use super::*;

    fn seconds(range: Range<i64>) -> TimeRange {
        TimeRange::from_micros(range.start * 1_000_000, range.end * 1_000_000)
    }

    /// A stream of 100 s that the hub has but for the seconds 40 to 60, of which it says `said`.
    fn with_hole(said: &str, is_at_shop: bool) -> StreamEvidence {
        let span = |range, said: &str| {
            let TimeRange { start, end } = seconds(range);
            CoverageSpan {
                period: Period::new(start, end),
                state: said.to_owned(),
                ..CoverageSpan::default()
            }
        };
        let at_hub: Frames = (0..800).chain(1200..2000).collect();
        StreamEvidence {
            name: "main",
            at_shop: if is_at_shop { (0..2000).collect() } else { at_hub.clone() },
            at_hub,
            timeline: vec![span(0..40, "recorded"), span(40..60, said), span(60..100, "recorded")],
        }
    }

    fn faults(stream: StreamEvidence, outages: &[TimeRange]) -> Vec<(Fate, TimeRange)> {
        let sub = StreamEvidence { name: "sub", at_hub: (0..2000).collect(), ..with_hole("recorded", true) };
        let stretches = Tally::default().count("till", seconds(0..100), &[stream, sub], outages);
        stretches.into_iter().map(|stretch| (stretch.fate, stretch.period)).collect()
    }

    #[test]
    fn a_hole_needs_the_true_reason() {
        let hole = seconds(40..60);
        assert_eq!(faults(with_hole("at_site", true), &[]), []);
        assert_eq!(faults(with_hole("lost_before_replication", true), &[]), []);
        assert_eq!(faults(with_hole("host_down", false), &[hole]), []);
        assert_eq!(faults(with_hole("recorded", true), &[]), [(Fate::FalselyRecorded, hole)]);
        assert_eq!(faults(with_hole("host_down", true), &[]), [(Fate::WronglyExplained, hole)]);
        assert_eq!(faults(with_hole("camera_down", false), &[hole]), [(Fate::WronglyExplained, hole)]);
        assert_eq!(faults(with_hole("host_down", false), &[]), [(Fate::Lost, hole)]);
    }

    #[test]
    fn a_camera_needs_some_stream_at_the_hub() {
        let hole = seconds(40..60);
        let mut tally = Tally::default();
        let stretches = tally.count("till", seconds(0..100), &[with_hole("at_site", true)], &[]);
        assert_eq!((stretches[0].fate, stretches[0].period), (Fate::PictureNotAtHub, hole));
        tally.count("till", seconds(0..100), &[with_hole("host_down", false)], &[hole]);
        assert_eq!(tally.longest_takeover_gap, Duration::from_secs(20));
    }

    #[test]
    fn a_takeovers_gap_is_measured_across_two_periods() {
        let mut tally = Tally::default();
        for period in [seconds(0..50), seconds(50..100)] {
            tally.count("till", period, &[with_hole("host_down", false)], &[seconds(40..60)]);
        }
        assert_eq!(tally.longest_takeover_gap, Duration::from_secs(20));
    }
}
