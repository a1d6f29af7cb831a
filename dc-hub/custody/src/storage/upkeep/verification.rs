//! A check that an operator has asked for. A node runs one at a time, and remembers the last until it stops.

use std::sync::Arc;
use std::time::Duration;

use api::store::{NewVerification, Verification, VerificationStage};
use cluster::relay::call;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use store::Store;
use tokio_util::sync::CancellationToken;
use wire::{SiteId, UnixMicros};

use super::check::Check;
use super::damage::{Hope, Sample, Tally};
use super::{Upkeep, scrub};

call!(pub(super) VERIFY = "store/verify": Question => Option<Verification>);
/// What is read unless the operator says how much.
const SAMPLE_BYTES: f64 = 1e9;
const PATIENCE_S: u64 = 300;
const REPAIR_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Beyond two intervals of uploads, for another node to learn of a loss and upload its copy.
const OTHER_NODES_SLACK: Duration = Duration::from_secs(5);
/// Then the rest isn't tried.
const ERRORS_MAX: usize = 20;

#[derive(Clone, Serialize, Deserialize)]
pub(super) enum Question {
    /// The request has been checked.
    Begin(NewVerification),
    Last,
    Stop,
}

#[derive(Clone)]
pub(super) struct Run {
    shown: Arc<Mutex<Verification>>,
    tally: Arc<Mutex<Tally>>,
    stop: CancellationToken,
}

pub(super) async fn answer(upkeep: Arc<Upkeep>, question: Question) -> Result<Option<Verification>, String> {
    let mut last = upkeep.asked.lock();
    match (question, last.as_ref().map(Run::view)) {
        (Question::Begin(_), Some(running)) if running.stage != VerificationStage::Ended => {
            return Err(format!(
                "{} is verifying already: wait with `holdfast store verify --last`, or end it with `--stop`",
                running.node
            ));
        }
        (Question::Begin(asked), _) => *last = Some(Run::begin(upkeep.clone(), asked)?),
        (Question::Stop, _) => last.iter().for_each(|run| run.stop.cancel()),
        (Question::Last, _) => {}
    }
    Ok(last.as_ref().map(Run::view))
}

impl Run {
    fn view(&self) -> Verification {
        let mut shown = self.shown.lock().clone();
        self.tally.lock().show_counts(&mut shown);
        shown
    }

    fn begin(upkeep: Arc<Upkeep>, asked: NewVerification) -> Result<Self, String> {
        let (storage, node) = (&upkeep.storage, upkeep.storage.config.now().hub.name.clone());
        let store = storage.store().ok_or_else(|| format!("{node} can't use the object store"))?;
        let mut sites: Vec<_> = storage.log.state().sites().keys().cloned().collect();
        sites.retain(|site| asked.site.as_ref().is_none_or(|asked| asked == site.as_str()));
        let bytes: u64 = sites.iter().map(|site| storage.site_progress(site).stored_bytes).sum();
        let shown = Verification {
            id: format!("{:016x}", wire::clock::seed()),
            node,
            site: asked.site.clone(),
            began_us: wire::clock::wall(),
            sample_percent: asked
                .sample_percent
                .unwrap_or((100.0 * SAMPLE_BYTES / bytes.max(1) as f64).min(100.0)),
            sites: sites.len() as u64,
            ..Verification::default()
        };
        let run = Self {
            shown: Arc::new(shown.into()),
            tally: Arc::default(),
            stop: upkeep.shutdown.child_token(),
        };
        let running = run.clone();
        tokio::spawn(async move {
            let work = async {
                running.check(&upkeep, &store, &asked, &sites).await;
                let patience = Duration::from_secs(asked.patience_s.unwrap_or(PATIENCE_S));
                running.await_repairs(&upkeep, patience).await;
            };
            if running.stop.run_until_cancelled(work).await.is_none() {
                running.shown.lock().errors.push("it was stopped".to_owned());
            }
            running.refresh(&upkeep).await;
            running.shown.lock().stage = VerificationStage::Ended;
        });
        Ok(run)
    }

    async fn check(&self, upkeep: &Upkeep, store: &Store, asked: &NewVerification, sites: &[SiteId]) {
        let sample = Sample { share: self.view().sample_percent / 100.0, seed: wire::clock::seed() };
        let accepted_since = if asked.accept_loss { UnixMicros::MIN } else { UnixMicros::MAX };
        let check = Check { upkeep, store, sample, accepted_since, tally: &self.tally };
        if let Err(error) = store.check_marker().await {
            return self.shown.lock().errors.push(error.to_string());
        }
        if asked.site.is_none()
            && let Err(error) = check.keys().await
        {
            self.shown.lock().errors.push(format!("the keys: {error:#}"));
        }
        let news = || {
            let tally = self.tally.lock();
            tally.found() + tally.returned
        };
        for site in sites {
            let before = news();
            let checked = check.site(site).await;
            let has_news = news() > before;
            if checked.is_ok() && upkeep.storage.log.state().may_expire(site, upkeep.me()) {
                let found = self.tally.lock().of_site(site);
                upkeep.rechecks.lock().insert(site.clone(), found);
            } else if has_news || asked.site.is_some() {
                // Also without news: the operator may have restored what the keeper misses.
                scrub::tell_keeper(upkeep, site).await;
            }
            if has_news {
                self.refresh(upkeep).await;
            }
            let mut shown = self.shown.lock();
            shown.sites_done += 1;
            shown.errors.extend(checked.err().map(|error| format!("site {site}: {error}")));
            if shown.errors.len() >= ERRORS_MAX && shown.sites_done < shown.sites {
                return shown.errors.push("the remaining sites".to_owned());
            }
        }
    }

    async fn await_repairs(&self, upkeep: &Upkeep, patience: Duration) {
        let began = wire::clock::now();
        let for_other_nodes = upkeep.storage.upload_every() * 2 + OTHER_NODES_SLACK;
        loop {
            let limit = match self.refresh(upkeep).await {
                Hope::None => return,
                Hope::OtherNodes => patience.min(for_other_nodes),
                Hope::SiteOrThisNode => patience,
            };
            if wire::clock::since(began) >= limit {
                return;
            }
            self.shown.lock().stage = VerificationStage::Repairing;
            tokio::time::sleep(REPAIR_POLL_INTERVAL).await;
        }
    }

    async fn refresh(&self, upkeep: &Upkeep) -> Hope {
        let tally = self.tally.lock().clone();
        let looked =
            upkeep.in_archive(move |archive| Ok((tally.outcome(archive), tally.hope(archive)))).await;
        let mut shown = self.shown.lock();
        match looked {
            Ok((Verification { found, repaired, lost, findings, .. }, hope)) => {
                (shown.found, shown.repaired, shown.lost, shown.findings) = (found, repaired, lost, findings);
                hope
            }
            Err(error) => {
                shown.errors.push(error.to_string());
                Hope::None
            }
        }
    }
}
