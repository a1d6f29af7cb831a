//! Changes that wait before they delete anything. The waits themselves are in the control log: `decide::control::waits`.
//!
//! | module | job |
//! |---|---|
//! | `counting` | tells the log this node's `vault.shorten_after_s`, and how much time has passed |
//! | `forecast` | finds out what each change will delete |
//! | `words` | describes a change (pure) |
//! | [`http`] | lists and cancels them |

mod counting;
mod forecast;
pub mod http;
mod words;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use api::deletions::WaitingDeletion;
use control_log::ControlLog;
use decide::control::ControlState;
use parking_lot::Mutex;
use service::workers::Workers;

use crate::config::RunningConfig;
use crate::fleet::retention::http::RetentionApi;
use forecast::Forecast;

/// A change that is older and has no forecast counts as one that deletes.
const FORECAST_TIME: Duration = Duration::from_secs(5);

pub struct Deletions {
    config: RunningConfig,
    log: ControlLog,
    retention: Arc<RetentionApi>,
    /// By wait.
    forecasts: Mutex<BTreeMap<u64, Forecast>>,
}

impl Deletions {
    pub(crate) fn start(
        config: RunningConfig,
        log: &ControlLog,
        retention: Arc<RetentionApi>,
        workers: &Workers,
    ) -> Arc<Self> {
        let deletions = Arc::new(Self { config, log: log.clone(), retention, forecasts: Mutex::default() });
        let all = deletions.clone();
        workers.spawn_until_shutdown("waiting deletions", |_| async move {
            tokio::join!(all.keep_telling(), all.keep_counting(), all.keep_forecasting());
        });
        deletions
    }

    /// Also those that delete nothing.
    pub(crate) fn list(&self, state: &ControlState) -> Vec<WaitingDeletion> {
        let (waits, now, forecasts) = (state.waits(), wire::clock::wall(), self.forecasts.lock());
        let list = waits.waiting.iter().map(|(id, wait)| {
            let (site, change) = words::change(state, wait);
            let (loss, footage) = match forecasts.get(id) {
                Some(forecast) => (forecast.loss.clone(), forecast.footage.clone()),
                None if now.since(wait.asked) < FORECAST_TIME => (None, Vec::new()),
                None => (Some("an unknown amount of footage".to_owned()), Vec::new()),
            };
            WaitingDeletion {
                id: *id,
                site: site.map(ToString::to_string),
                change,
                by: Some(wait.by.clone()).filter(|by| !by.is_empty()),
                asked_us: wait.asked,
                due_us: waits.due(wait, now),
                loss,
                footage,
            }
        });
        list.collect()
    }
}
