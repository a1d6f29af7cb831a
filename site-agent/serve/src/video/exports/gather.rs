//! Waits until the period of a job is recorded, and gets the footage of a case here, before it is exported.
//!
//! A case waits long only for a site that is connected. That of a burgled shop must not wait for a recorder that is gone.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use api::footage::Job;
use api::status::human;
use timeline::coverage::{CoverageState, GapCause, Span, SpanKind, Viewpoint};
use wire::clock::{now, wall};
use wire::{RangeSet, ReplicationMode, StreamId, TimeRange, UnixMicros};

use super::story::footage_of_still;
use crate::context::app::{ApiState, blocking};
use crate::context::fetches::{FootageFetcher, WantedFootage};
use crate::context::stand_ins::{times, with_pictures};
use crate::http::error::ApiError;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// A site whose line drops during a fetch has so long to come back.
const RECONNECTION_MAX: Duration = Duration::from_secs(60);
/// A fetch is given up if no segment arrives for so long.
const STALL_MAX: Duration = Duration::from_secs(600);
/// So long after a period, its last segment has been closed, or salvaged if its recorder has died.
const CLOSED_AFTER: Duration = Duration::from_secs(60);
/// A connected site has so long to say what it has recorded.
const REPORTED_WITHIN: Duration = Duration::from_secs(120);

/// What a job should wait for.
#[derive(Default)]
pub(super) struct Lacking {
    at_site: Vec<(StreamId, TimeRange)>,
    /// More footage is about to be finished or reported.
    is_unfinished: bool,
}

/// What decides how long a camera or clip is waited for.
#[derive(Clone, Copy)]
struct Circumstances {
    now: UnixMicros,
    ordered: UnixMicros,
    /// Whether this is a hub to which the site is connected.
    is_connected: bool,
}

pub(super) fn can_be_fetched(what: &SpanKind) -> bool {
    match what {
        SpanKind::AtSite { replicate, .. } => *replicate != ReplicationMode::Never,
        what => matches!(what, SpanKind::Arriving { restoring: false, .. }),
    }
}

impl Lacking {
    /// Nothing if that can't be found out: the export then says why.
    pub(super) async fn of(shared: &Arc<ApiState>, job: &Job) -> Self {
        if wall() < job.to_us {
            return Self { is_unfinished: true, ..Self::default() };
        }
        let job = job.clone();
        let look = move |shared: &ApiState| {
            let videos = job.parts().map(|part| (part.stream.clone(), part.range));
            let stills = job.stills.iter().flat_map(|still| footage_of_still(shared, &job, &still.moment));
            let mut lacking = Self::default();
            for (requested, range) in videos.chain(stills) {
                let viewpoint = shared.footage_of_job(&job, &requested).context.viewpoint;
                let is_connected = viewpoint == Viewpoint::Vault { late: None };
                let mut streams = Vec::new();
                for stream in shared.streams_of_job(&job, &requested) {
                    let spans = shared.timeline(&job.site, &stream, range)?.spans;
                    streams.push((stream, spans));
                }
                // The range may be here, and the keyframe that it needs not.
                let lead_in = TimeRange::new(
                    shared.served.archive.with_lead_in((&job.site, &requested), range)?.start,
                    range.start,
                );
                if !lead_in.is_empty()
                    && shared
                        .timeline(&job.site, &requested, lead_in)?
                        .spans
                        .iter()
                        .any(|span| can_be_fetched(&span.what))
                {
                    lacking.at_site.push((requested, range));
                }
                lacking.add(
                    range,
                    &streams,
                    Circumstances { now: wall(), ordered: job.created_us, is_connected },
                );
            }
            if job.case.is_none() || shared.fetcher.is_none() {
                lacking.at_site.clear();
            }
            Ok(lacking)
        };
        blocking(shared, move |shared| look(shared)).await.unwrap_or_default()
    }

    /// Adds a camera or clip. Each of its `streams`, the best first, matters only where no better one has or gets the footage.
    fn add(&mut self, range: TimeRange, streams: &[(StreamId, Vec<Span>)], circumstances: Circumstances) {
        let Circumstances { now, ordered, is_connected } = circumstances;
        let is_recent = now < range.end + CLOSED_AFTER;
        let may_report = is_connected && now < range.end.max(ordered) + REPORTED_WITHIN;
        let mut wanted = times([range]);
        let mut unreported = RangeSet::new();
        for (stream, spans) in streams {
            let wanted_where = |counts: &dyn Fn(&SpanKind) -> bool| {
                times(spans.iter().filter(|span| counts(&span.what)).map(Span::time)).intersection(&wanted)
            };
            let [here, open, pending] =
                [CoverageState::Recorded, CoverageState::Tail, CoverageState::Pending]
                    .map(|state| wanted_where(&|what| what.state() == state));
            let at_site = wanted_where(&can_be_fetched);
            // The rest of an open segment may stay at the site too, unless it is asked for.
            let from_site = if is_connected { at_site.union(&open).union(&pending) } else { RangeSet::new() };
            if !at_site.is_empty() || !from_site.is_empty() {
                self.at_site.push((stream.clone(), range));
            }
            self.is_unfinished |= (is_recent && !open.is_empty()) || (may_report && !pending.is_empty());
            let down = wanted_where(&|what| what.reason().0 == Some(GapCause::HostDown));
            unreported = unreported.union(&pending).difference(&down);
            wanted = wanted.difference(&here.union(&open).union(&from_site));
            unreported = unreported.intersection(&wanted);
            wanted = with_pictures(&wanted);
        }
        // A standby may yet bring this time, or at a site the recorder.
        self.is_unfinished |= is_recent && !unreported.is_empty();
    }

    pub(super) fn is_empty(&self) -> bool {
        self.at_site.is_empty() && !self.is_unfinished
    }
}

/// The ids of the fetches that a job has begun, by their stream, start and end.
type Begun = BTreeMap<(StreamId, UnixMicros, UnixMicros), u64>;

/// Returns why footage stays at the site, if some does.
pub(super) async fn gather(shared: &Arc<ApiState>, job: &Job, mut lacking: Lacking) -> Option<String> {
    let say = |detail: String| shared.exports.set_detail(&job.id, detail);
    let mut begun = Begun::new();
    loop {
        let mut failure = None;
        // One at a time, since a caller has only a share of the hub's fetches.
        for (stream, range) in lacking.at_site {
            let wanted = WantedFootage { by: job.by.clone(), site: job.site.clone(), stream, range };
            failure = fetch(shared.fetcher.as_deref()?, wanted, &mut begun, &say).await.err().or(failure);
        }
        if !lacking.is_unfinished || !say("the last seconds are still being recorded".to_owned()) {
            return failure;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
        lacking = Lacking::of(shared, job).await;
    }
}

/// Returns when all segments that are known so far have arrived. `say` returns whether the case is still wanted.
async fn fetch(
    fetcher: &dyn FootageFetcher,
    wanted: WantedFootage,
    begun: &mut Begun,
    say: &(dyn Fn(String) -> bool + Sync),
) -> Result<(), String> {
    let camera = wanted.stream.camera().to_owned();
    let in_words = |error: ApiError| error.to_string();
    let key = (wanted.stream.clone(), wanted.range.start, wanted.range.end);
    let id = match begun.get(&key).copied() {
        Some(id) => id,
        None if !say(format!("fetching camera {camera} from the site")) => return Ok(()),
        None => fetcher.begin(wanted).await.map_err(in_words)?,
    };
    begun.insert(key, id);
    let (mut connected_at, mut advanced_at, mut held) = (None::<Instant>, now(), 0);
    loop {
        let progress = fetcher.progress(id).await.map_err(in_words)?;
        let has_arrived = progress.connected && progress.left.segments == 0;
        if progress.fetch.done
            || has_arrived
            || !say(format!(
                "fetching {} of camera {camera} from the site",
                human::bytes(progress.left.bytes)
            ))
        {
            return Ok(());
        }
        if progress.connected {
            connected_at = Some(now());
        } else if connected_at.is_none_or(|at| at.elapsed() > RECONNECTION_MAX) {
            return Err(progress.late.unwrap_or_else(|| "the site isn't connected".to_owned()));
        }
        if progress.held.segments > held {
            (held, advanced_at) = (progress.held.segments, now());
        } else if advanced_at.elapsed() > STALL_MAX {
            return Err(format!("the site has sent none of it for {}", human::duration(STALL_MAX)));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use timeline::coverage::RecordingCompleteness;
    use wire::{LedgerId, OriginId, SegmentNumber, Seq};

    use super::*;

    const SECOND: i64 = 1_000_000;
    const PERIOD: TimeRange = TimeRange::from_micros(0, 20 * SECOND);

    /// Each stream has a letter for each ten seconds. Returns the streams that are fetched, and whether the job waits.
    fn lacking(main: &str, sub: &str, now_s: i64, is_connected: bool) -> (Vec<String>, bool) {
        let streams = [("till/main", main), ("till/sub", sub)].map(|(name, letters)| {
            let stream: StreamId = name.parse().unwrap();
            let ledger = || LedgerId { origin: OriginId([1; 16]), stream: stream.clone() };
            let recorded = |place| SpanKind::Recorded {
                ledger: ledger(),
                seq: None,
                segment: SegmentNumber(0),
                place,
                acked: false,
            };
            let span = |(index, letter): (i64, char)| Span {
                start: UnixMicros(index * 10 * SECOND),
                end: UnixMicros((index + 1) * 10 * SECOND),
                what: match letter {
                    'r' => recorded(RecordingCompleteness::Complete),
                    't' => recorded(RecordingCompleteness::Tail),
                    's' => SpanKind::AtSite {
                        ledger: ledger(),
                        seq: Seq(0),
                        replicate: ReplicationMode::OnDemand,
                    },
                    'p' => SpanKind::Pending { detail: String::new() },
                    _ => SpanKind::Gap { cause: GapCause::HostDown, detail: String::new() },
                },
            };
            let spans = Vec::from_iter((0..).zip(letters.chars()).map(span));
            (stream, spans)
        });
        let now = UnixMicros(now_s * SECOND);
        let mut lacking = Lacking::default();
        lacking.add(PERIOD, &streams, Circumstances { now, ordered: PERIOD.end, is_connected });
        (
            lacking.at_site.iter().map(|(stream, _)| stream.stream().to_owned()).collect(),
            lacking.is_unfinished,
        )
    }

    #[test]
    fn the_best_stream_of_each_moment_is_waited_for_and_fetched() {
        let only = |stream: &str| vec![stream.to_owned()];
        assert_eq!(lacking("rr", "st", 21, true), (vec![], false));
        assert_eq!(lacking("rt", "rr", 21, true), (only("main"), true));
        assert_eq!(lacking("sp", "rr", 100, true), (only("main"), true));
        assert_eq!(lacking("r-", "rs", 21, true), (only("sub"), false));
        assert_eq!(lacking("r-", "rt", 21, false), (vec![], true));
    }

    #[test]
    fn a_site_that_is_away_is_waited_for_briefly_and_only_where_no_stream_has_footage() {
        assert_eq!(lacking("rp", "rr", 21, false), (vec![], false));
        assert_eq!(lacking("pp", "-r", 21, false), (vec![], false));
        assert_eq!(lacking("rp", "rp", 21, false), (vec![], true));
        assert_eq!(lacking("tp", "tp", 81, false), (vec![], false));
    }
}
