//! Gets the footage of a case here before it is exported.
//!
//! A case waits only for a site that is connected. That of a burgled shop must not wait for a recorder that is gone.

use std::sync::Arc;
use std::time::{Duration, Instant};

use api::footage::Job;
use api::status::human;
use timeline::coverage::{RecordingCompleteness, SpanKind};
use wire::clock::{now, wall};
use wire::{ReplicationMode, StreamId, TimeRange};

use crate::context::app::{ApiState, blocking};
use crate::context::fetches::{FootageFetcher, WantedFootage};
use crate::http::error::ApiError;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// A site whose line drops during a fetch has so long to come back.
const RECONNECTION_MAX: Duration = Duration::from_secs(60);
/// A fetch is given up if no segment arrives for so long.
const STALL_MAX: Duration = Duration::from_secs(600);
/// By then, the segment in which a clip ends has usually been closed.
const CLOSED_AFTER: Duration = Duration::from_secs(30);

/// What a case should wait for.
#[derive(Default)]
pub(super) struct Lacking {
    at_site: Vec<(StreamId, TimeRange)>,
    /// A clip ends in a segment that is still being recorded.
    is_unfinished: bool,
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
        let job = job.clone();
        let look = move |shared: &ApiState| {
            let mut lacking = Self::default();
            for part in job.parts().filter(|_| job.case.is_some()) {
                let spans = shared.timeline(&job.site, part.stream, part.range)?.spans;
                if shared.fetcher.is_some() && spans.iter().any(|span| can_be_fetched(&span.what)) {
                    lacking.at_site.push((part.stream.clone(), part.range));
                }
                let is_open = |what: &SpanKind| {
                    matches!(
                        what,
                        SpanKind::Pending { .. }
                            | SpanKind::Recorded { place: RecordingCompleteness::Tail, .. }
                    )
                };
                if part.clip.is_none() || wall() >= part.range.end + CLOSED_AFTER {
                    continue;
                }
                lacking.is_unfinished |= spans.iter().any(|span| is_open(&span.what));
                let is_here = spans.iter().all(|span| matches!(span.what, SpanKind::Recorded { .. }));
                if job.other_streams && !is_here {
                    for other in shared.other_streams(&shared.known(), (&job.site, part.stream)) {
                        let spans = shared.timeline(&job.site, &other, part.range)?.spans;
                        lacking.is_unfinished |= spans.iter().any(|span| is_open(&span.what));
                    }
                }
            }
            Ok(lacking)
        };
        blocking(shared, move |shared| look(shared)).await.unwrap_or_default()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.at_site.is_empty() && !self.is_unfinished
    }
}

/// Returns why footage stays at the site, if some does.
pub(super) async fn gather(shared: &Arc<ApiState>, job: &Job, mut lacking: Lacking) -> Option<String> {
    let say = |detail: String| shared.exports.set_detail(&job.id, detail);
    let began = now();
    while lacking.is_unfinished
        && began.elapsed() < CLOSED_AFTER
        && say("the last seconds are still being recorded".to_owned())
    {
        tokio::time::sleep(POLL_INTERVAL).await;
        lacking = Lacking::of(shared, job).await;
    }
    let (fetcher, mut failure) = (shared.fetcher.as_deref()?, None);
    // One at a time, since a caller has only a share of the hub's fetches.
    for (stream, range) in lacking.at_site {
        let wanted = WantedFootage { by: job.by.clone(), site: job.site.clone(), stream, range };
        failure = fetch(fetcher, wanted, &say).await.err().or(failure);
    }
    failure
}

/// `say` returns whether the case is still wanted.
async fn fetch(
    fetcher: &dyn FootageFetcher,
    wanted: WantedFootage,
    say: &(dyn Fn(String) -> bool + Sync),
) -> Result<(), String> {
    let (camera, in_words) = (wanted.stream.camera().to_owned(), |error: ApiError| error.to_string());
    if !say(format!("fetching camera {camera} from the site")) {
        return Ok(());
    }
    let id = fetcher.begin(wanted).await.map_err(in_words)?;
    let (mut connected_at, mut advanced_at, mut held) = (None::<Instant>, now(), 0);
    loop {
        let progress = fetcher.progress(id).await.map_err(in_words)?;
        let has_arrived = progress.connected && progress.left.segments <= progress.lost.segments;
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
