//! Changes that wait before they delete anything. The waits themselves are in the control log: `decide::control::waits`.
//!
//! | module | job |
//! |---|---|
//! | `counting` | tells the log this node's `vault.shorten_after_s`, and how much time has passed |
//! | `forecast` | finds out what each change will delete |
//! | `at_sites` | what sites will delete, and what no cancellation reaches there (pure) |
//! | `own_cases` | whether a case that its maker has deleted could be made again |
//! | `words` | describes a change (pure) |
//! | [`http`] | lists and cancels them |

mod at_sites;
mod counting;
mod forecast;
pub mod http;
mod own_cases;
mod words;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use api::deletions::WaitingDeletion;
use api::status::SiteLink;
use archive::ArchiveReader;
use archive::unfinished::UnfinishedSegments;
use cluster::NodeContext;
use cluster::config::RunningConfig;
use control_log::ControlLog;
use decide::SiteId;
use decide::control::ControlState;
use parking_lot::Mutex;
use serve::OtherNodes;

use crate::retention::http::RetentionApi;
use forecast::Forecast;

/// A change that is older and has no forecast counts as one that deletes.
const FORECAST_TIME: Duration = Duration::from_secs(5);

/// What this node sees of the hub's footage, and of the sites' connections.
pub struct FootageView {
    pub archive: ArchiveReader,
    pub tails: Arc<dyn UnfinishedSegments>,
    pub other_nodes: Arc<dyn OtherNodes>,
    pub links: Box<dyn Fn() -> BTreeMap<SiteId, SiteLink> + Send + Sync>,
}

pub struct Deletions {
    config: RunningConfig,
    log: ControlLog,
    retention: Arc<RetentionApi>,
    view: Arc<FootageView>,
    /// By wait.
    forecasts: Mutex<BTreeMap<u64, Forecast>>,
}

impl Deletions {
    pub fn start(node: &NodeContext, retention: Arc<RetentionApi>, view: FootageView) -> Arc<Self> {
        let NodeContext { config, log, workers, .. } = node;
        let deletions = Arc::new(Self {
            config: config.clone(),
            log: log.clone(),
            retention,
            view: Arc::new(view),
            forecasts: Mutex::default(),
        });
        workers.keep_running("waiting deletions", deletions.clone(), |all, worker| {
            Box::pin(all.keep_counting(worker))
        });
        workers.keep_running("sharing of the wait", deletions.clone(), |all, worker| {
            Box::pin(all.keep_telling(worker))
        });
        workers.keep_running("forecasts of deletions", deletions.clone(), |all, worker| {
            Box::pin(all.keep_forecasting(worker))
        });
        deletions
    }

    /// Also those that delete nothing.
    pub fn list(&self, state: &ControlState) -> Vec<WaitingDeletion> {
        let (waits, now, forecasts) = (state.waits(), wire::clock::wall(), self.forecasts.lock());
        let list = waits.waiting.iter().map(|(id, wait)| {
            let (site, change) = words::change(state, wait);
            let (loss, footage) = match forecasts.get(id) {
                Some(forecast) => (forecast.loss.clone(), forecast.footage.clone()),
                None if now.since(wait.asked) < FORECAST_TIME => (None, Vec::new()),
                None => (Some("an unknown amount of footage".to_owned()), Vec::new()),
            };
            let can_be_made_again = forecasts.get(id).is_some_and(|forecast| forecast.can_be_made_again);
            WaitingDeletion {
                id: *id,
                site: site.map(ToString::to_string),
                change,
                by: Some(wait.by.clone()).filter(|by| !by.is_empty()),
                asked_us: wait.asked,
                due_us: at_sites::due(state, wait, now),
                is_quiet: can_be_made_again || at_sites::is_left_to_sites(state, wait),
                is_of_hours: forecasts.get(id).is_some_and(|forecast| forecast.is_of_hours),
                loss,
                footage,
            }
        });
        list.collect()
    }
}
