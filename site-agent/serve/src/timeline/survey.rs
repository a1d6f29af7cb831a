//! The timelines of many sites at once, for a daemon's own operations.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use timeline::Overview;
use wire::{SiteId, StreamId, TimeRange};

use crate::context::app::{ApiState, blocking};
use crate::http::background;
use crate::http::error::{ApiError, ErrorKind};

/// Most of the time goes into waiting for other nodes, which answer eight questions at once.
const SITES_AT_ONCE: usize = 4;

/// Reads the footage of all nodes. Each of a daemon's own operations has it as an extension.
#[derive(Clone)]
pub struct FootageSurvey(pub(crate) Arc<ApiState>);

pub struct SurveyedSite<'a> {
    pub site: &'a SiteId,
    pub streams: &'a [StreamId],
    /// The object store's index isn't read yet.
    pub may_have_more_streams: bool,
    /// Blocks. Time on a node that doesn't answer is elsewhere, not an error.
    pub overview: &'a dyn Fn(&StreamId, TimeRange) -> archive::Result<Overview>,
}

impl FootageSurvey {
    /// All that are configured or were ever recorded.
    pub async fn streams(&self) -> Result<BTreeMap<SiteId, Vec<StreamId>>, ApiError> {
        blocking(&self.0, |shared| {
            let mut sites: BTreeMap<SiteId, Vec<StreamId>> = BTreeMap::new();
            for (site, stream) in shared.known() {
                sites.entry(site).or_default().push(stream);
            }
            Ok(sites)
        })
        .await
    }

    /// What `examine` makes of each site, in no particular order. It runs with low priority, takes turns with the searches for
    /// gaps, and ends early if the future is dropped.
    pub async fn examine<T: Send + 'static>(
        &self,
        sites: Vec<(SiteId, Vec<StreamId>)>,
        examine: impl Fn(SurveyedSite<'_>) -> T + Send + Sync + 'static,
    ) -> Result<Vec<T>, ApiError> {
        let shared = self.0.clone();
        background::run(&self.0.backgrounds, move |asker| {
            let next = AtomicUsize::new(0);
            let one = |(site, streams): &(SiteId, Vec<StreamId>)| {
                let footage = shared.site_footage(site);
                let overview = |stream: &StreamId, range| shared.overview(&footage, (site, stream), range);
                let may_have_more_streams = shared.unread_store(site).is_some();
                examine(SurveyedSite { site, streams, may_have_more_streams, overview: &overview })
            };
            let take = || sites.get(next.fetch_add(1, Ordering::Relaxed)).filter(|_| !asker.is_gone());
            let work = || std::iter::from_fn(take).map(one).collect::<Vec<T>>();
            let mut all = Vec::new();
            // They inherit this thread's priority.
            std::thread::scope(|scope| {
                for thread in [(); SITES_AT_ONCE].map(|()| scope.spawn(work)) {
                    all.extend(
                        thread.join().map_err(|_| ApiError::internal("the request's thread panicked"))?,
                    );
                }
                Ok::<(), ApiError>(())
            })?;
            match all.len() == sites.len() {
                true => Ok(all),
                false => Err(ApiError::new(ErrorKind::Busy, "the client has disconnected")),
            }
        })
        .await
    }
}
