//! When streams were recorded while no detector worked. That footage is owed like an event's.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use service::state_file::VersionedState;
use wire::{StreamId, UnixMicros};

use super::rule::Period;

/// How long detectors may take to start. If none does, that time is owed too.
const GRACE: Duration = Duration::from_secs(30);
/// How late it shows that a module has hung or fallen behind, with the default `timeout_s`.
const FAILURE_SHOWS_AFTER: Duration = Duration::from_secs(90);
/// The same for a module that has stopped getting video.
const WAIT_SHOWS_AFTER: Duration = Duration::from_secs(10);
/// Of a stream. Beyond it the two closest are joined, so that more is sent, never less.
const PERIODS_MAX: usize = 256;

/// Whether an event in front of a stream's camera would be noticed now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Detection {
    Works,
    /// Some detector is starting, or none has reported yet.
    Starting,
    Fails,
    /// The stream isn't being recorded.
    NoVideo,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Unwatched {
    ended: BTreeMap<StreamId, Vec<Period>>,
    /// Saved from the first moment, so that a recorder that keeps dying within the grace still sends its footage.
    open: BTreeMap<StreamId, Open>,
    #[serde(skip)]
    working_since: BTreeMap<StreamId, UnixMicros>,
}

impl VersionedState for Unwatched {}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
struct Open {
    from: UnixMicros,
    #[serde(skip)]
    grace_until: Option<Instant>,
    /// A detector had worked until then, so this time is owed however soon one works again.
    #[serde(skip)]
    is_interruption: bool,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Now {
    pub(super) wall: UnixMicros,
    pub(super) monotonic: Instant,
}

impl Now {
    pub(crate) fn read() -> Self {
        Self { wall: wire::clock::wall(), monotonic: wire::clock::now() }
    }
}

impl Unwatched {
    /// For what an earlier run has saved. Nothing was recorded between its end and `at`.
    pub(super) fn end_all(&mut self, at: UnixMicros) {
        for (stream, open) in std::mem::take(&mut self.open) {
            self.add(&stream, Period { from: open.from, to: at.max(open.from) });
        }
    }

    /// Returns a period that has just ended.
    pub(super) fn observe(&mut self, stream: &StreamId, detection: Detection, now: Now) -> Option<Period> {
        let worked_since = self.working_since.remove(stream);
        if detection == Detection::Works {
            self.working_since.insert(stream.clone(), worked_since.unwrap_or(now.wall));
        }
        if matches!(detection, Detection::Works | Detection::NoVideo) {
            let open = self.open.remove(stream)?;
            if detection == Detection::Works && open.grace_until.is_some() && !open.is_interruption {
                return None;
            }
            // The clock may have been set back.
            let period = Period { from: open.from.min(now.wall), to: open.from.max(now.wall) };
            self.add(stream, period);
            return Some(period);
        }
        let unnoticed = if detection == Detection::Fails { FAILURE_SHOWS_AFTER } else { WAIT_SHOWS_AFTER };
        let new = Open {
            from: worked_since.map_or(now.wall, |since| since.max(now.wall - unnoticed)),
            grace_until: Some(now.monotonic + GRACE),
            is_interruption: worked_since.is_some(),
        };
        let open = self.open.entry(stream.clone()).or_insert(new);
        open.from = open.from.min(now.wall);
        open.grace_until.take_if(|until| detection == Detection::Fails || *until <= now.monotonic);
        None
    }

    /// Since when the stream is sent live.
    pub(super) fn live_since(&self, stream: &StreamId) -> Option<UnixMicros> {
        self.open.get(stream).filter(|open| open.grace_until.is_none()).map(|open| open.from)
    }

    pub(super) fn open_streams(&self) -> impl Iterator<Item = &StreamId> {
        self.open.keys()
    }

    pub(super) fn ended(&self, stream: &StreamId) -> &[Period] {
        self.ended.get(stream).map_or(&[], Vec::as_slice)
    }

    /// For periods whose footage is deleted.
    pub(super) fn forget(&mut self, stream: &StreamId, period: Period) {
        self.ended.entry(stream.clone()).or_default().retain(|known| *known != period);
        self.ended.retain(|_, periods| !periods.is_empty());
    }

    fn add(&mut self, stream: &StreamId, period: Period) {
        let periods = self.ended.entry(stream.clone()).or_default();
        periods.insert(periods.partition_point(|known| known.from <= period.from), period);
        if periods.len() > PERIODS_MAX
            && let Some(later) =
                (1..periods.len()).min_by_key(|at| periods[*at].from.since(periods[at - 1].to))
        {
            let joined = periods.remove(later);
            periods[later - 1].to = periods[later - 1].to.max(joined.to);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Detection::{Fails, NoVideo, Starting, Works};
    use super::*;

    fn stream() -> StreamId {
        "door/main".parse().unwrap()
    }

    fn seconds(from: i64, to: i64) -> Period {
        Period { from: UnixMicros(from * 1_000_000), to: UnixMicros(to * 1_000_000) }
    }

    fn after(steps: impl IntoIterator<Item = (u64, Detection)>) -> Unwatched {
        let (mut unwatched, start) = (Unwatched::default(), wire::clock::now());
        for (second, detection) in steps {
            let passed = Duration::from_secs(second);
            unwatched.observe(
                &stream(),
                detection,
                Now { wall: UnixMicros(0) + passed, monotonic: start + passed },
            );
        }
        unwatched
    }

    #[test]
    fn a_detector_that_starts_in_time_costs_nothing() {
        assert_eq!(after([(0, Starting), (29, Starting)]).live_since(&stream()), None);
        let started = after([(0, Works), (500, NoVideo), (600, Starting), (629, Starting), (630, Works)]);
        assert!(started.ended.is_empty() && started.open.is_empty());
    }

    #[test]
    fn the_time_until_a_failure_shows_is_owed() {
        let hung =
            after([(100, Works), (499, Works), (500, Fails), (520, Works), (530, Fails), (540, Works)]);
        assert_eq!(hung.ended(&stream()), [seconds(410, 520), seconds(520, 540)]);
    }

    #[test]
    fn a_short_pause_of_a_detector_is_owed() {
        assert_eq!(after([(0, Works), (500, Starting), (520, Works)]).ended(&stream()), [seconds(490, 520)]);
    }

    #[test]
    fn all_that_no_detector_has_seen_is_owed() {
        assert_eq!(after([(5, Starting), (35, Starting)]).live_since(&stream()), Some(seconds(5, 5).from));
        assert_eq!(
            after([(5, Starting), (6, Fails), (7, Starting), (9, Works)]).ended(&stream()),
            [seconds(5, 9)]
        );
        assert_eq!(after([(5, Starting), (9, NoVideo), (99, NoVideo)]).ended(&stream()), [seconds(5, 9)]);
    }

    #[test]
    fn a_recorder_that_dies_within_the_grace_owes_that_time() {
        let saved = serde_json::to_vec(&after([(5, Starting)])).unwrap();
        let mut unwatched: Unwatched = serde_json::from_slice(&saved).unwrap();
        unwatched.end_all(seconds(20, 20).to);
        assert_eq!(
            (unwatched.ended(&stream()), unwatched.live_since(&stream())),
            (&[seconds(5, 20)][..], None)
        );
    }

    #[test]
    fn a_flapping_detector_loses_no_period() {
        let unwatched = after((0..1000).flat_map(|round| [(round * 10, Fails), (round * 10 + 1, Works)]));
        let periods = unwatched.ended(&stream());
        assert_eq!(periods.len(), PERIODS_MAX);
        for failure in (0..1000).map(|round| seconds(round * 10, round * 10 + 1)) {
            assert!(
                periods.iter().any(|kept| kept.from <= failure.from && failure.to <= kept.to),
                "{failure:?}"
            );
        }
    }
}
