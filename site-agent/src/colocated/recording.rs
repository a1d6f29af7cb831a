//! Starts and stops the recorders for other sites.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use recorder::recording::camera::FailedLoginLimit;
use recorder::recording::virtual_server::{RunRestarts, VirtualServer, VirtualServerContext};
use recorder::settings::Camera;
use service::workers::{Task, Worker, Workers};
use wire::SiteId;

use super::probes;
use super::site::{HostedSite, Reason, Run};
use super::sites::HostedSites;
use crate::config::When;
use crate::heartbeats::HeartbeatSender;

/// How long to keep recording after the site's own recorder works again, since it may still be connecting to its cameras.
const OVERLAP: Duration = Duration::from_secs(10);
/// Retry interval for streams whose recording could not be started.
const START_RETRY: Duration = Duration::from_secs(10);

/// A worker for each other site.
pub(crate) struct Recorders {
    context: VirtualServerContext,
    heartbeats: Arc<HeartbeatSender>,
    workers: Workers,
    running: Vec<(Arc<HostedSite>, Task)>,
}

impl Recorders {
    pub(crate) fn new(
        context: VirtualServerContext,
        heartbeats: Arc<HeartbeatSender>,
        workers: Workers,
    ) -> Self {
        Self { context, heartbeats, workers, running: Vec::new() }
    }

    /// Starts and stops workers, so that exactly these sites have one.
    pub(crate) async fn follow(&mut self, sites: &HostedSites) {
        let removed: Vec<_> =
            self.running.extract_if(.., |(hosted, _)| hosted.removed.is_cancelled()).collect();
        join_all(removed.into_iter().map(|(_, task)| task.stop())).await;
        for hosted in sites.now() {
            if !self.running.iter().any(|(known, _)| Arc::ptr_eq(known, &hosted)) {
                self.running.push((hosted.clone(), self.start(hosted)));
            }
        }
    }

    /// Everything recorded is committed when this returns.
    pub(crate) async fn stop(self) {
        join_all(self.running.into_iter().map(|(_, task)| task.stop())).await;
    }

    fn start(&self, hosted: Arc<HostedSite>) -> Task {
        let context = VirtualServerContext { site: hosted.site.clone(), ..self.context.clone() };
        let heartbeats = self.heartbeats.clone();
        self.workers.spawn_graceful(format!("recorder for {}", hosted.site), |worker| async move {
            let stop = worker.stop_token();
            let recorder =
                |reason| SiteRecorder { hosted: &hosted, reason, heartbeats: &heartbeats, worker: &worker };
            tokio::join!(
                stop.run_until_cancelled(probe(&hosted, &heartbeats)),
                stop.run_until_cancelled(send_while_lost(&hosted, &heartbeats)),
                recorder(Reason::Listed).run(&context),
                recorder(Reason::Paired).run(&context),
            );
        })
    }
}

/// Probes the cameras while this machine is a standby for the site.
async fn probe(hosted: &HostedSite, heartbeats: &HeartbeatSender) -> Infallible {
    let (mut changes, mut prober) = (hosted.paired.subscribe(), probes::Prober::new(&hosted.probe_results));
    let site = &hosted.site;
    loop {
        heartbeats.wait_for_hosting_instructions(site, |order| order.ask).await;
        tracing::info!(%site, "this machine is now a standby for another site; probing its cameras");
        loop {
            tokio::select! {
                never = prober.run(hosted.all_cameras()) => match never {},
                _ = changes.changed() => {} // never fails: the sender exists
                () = heartbeats.wait_for_hosting_instructions(site, |order| !order.ask) => break,
            }
        }
        *hosted.probe_results.lock() = probes::ProbeResults::default();
        tracing::info!(%site, "this machine is no longer a standby for the site");
    }
}

/// A partner's copy is sent without being asked for while the site's recorder may have failed.
async fn send_while_lost(hosted: &HostedSite, heartbeats: &HeartbeatSender) -> Infallible {
    let mut changes = hosted.source_changes();
    loop {
        let may_be_lost = heartbeats.hosting(&hosted.site).record;
        let rules = changes.borrow_and_update().clone();
        rules.iter().for_each(|rules| rules.set_site_may_be_lost(may_be_lost));
        tokio::select! {
            _ = changes.changed() => {} // never fails: the sender exists
            () = heartbeats.wait_for_hosting_instructions(&hosted.site, |order| order.record != may_be_lost) => {}
        }
    }
}

/// Records those cameras of a site that are recorded for one reason.
struct SiteRecorder<'a> {
    hosted: &'a HostedSite,
    reason: Reason,
    heartbeats: &'a HeartbeatSender,
    worker: &'a Worker,
}

impl SiteRecorder<'_> {
    async fn run(self, context: &VirtualServerContext) {
        let (site, stop) = (self.site(), self.worker.stop_token());
        let mut restarts = RunRestarts::default();
        loop {
            self.show_state();
            if stop.run_until_cancelled(self.until_wanted()).await.is_none() {
                return;
            }
            let (cameras, reason) = (self.hosted.cameras(self.reason).len(), self.reason);
            tracing::info!(%site, cameras, ?reason, "starting to record the cameras of another site");
            let mut server = match self.reason {
                Reason::Listed => VirtualServer::standby(context.clone()),
                Reason::Paired => VirtualServer::partner(context.clone()),
            };
            *self.hosted.run(reason).lock() =
                Some(Run { origin: server.origin(), statuses: server.statuses() });
            self.show_state();
            self.record(&mut server, &mut restarts).await;
            server.stop().await;
            *self.hosted.run(reason).lock() = None;
            tracing::info!(%site, ?reason, "stopped recording as the standby for another site");
        }
    }

    /// Follows changes of the cameras until none is wanted any more, or the run has to be replaced after a panic.
    async fn record(&self, server: &mut VirtualServer, restarts: &mut RunRestarts) {
        let (site, stop, mut changes) =
            (self.site(), self.worker.stop_token(), self.hosted.paired.subscribe());
        // A standby has already tested the cameras, which may have used up its login budget.
        let budget = match self.heartbeats.hosting(site).ask {
            true => FailedLoginLimit::Takeover,
            false => FailedLoginLimit::Standby,
        };
        let mut unwanted = std::pin::pin!(stop.run_until_cancelled(self.until_unwanted()));
        loop {
            let cameras: Vec<_> =
                self.hosted.cameras(self.reason).into_iter().map(|one| as_recorded(one, budget)).collect();
            if cameras.is_empty() {
                return;
            }
            server.set_cameras(&cameras).await;
            // The cameras' own detections are left to the site's recorder while that works.
            let may_be_lost = self.heartbeats.hosting(site).record;
            let stands_in = may_be_lost || self.hosted.when(self.reason) == When::Lost;
            server.statuses().snapshot().values().for_each(|status| status.observer.set_stands_in(stands_in));
            let has_unstarted_stream = server.has_unstarted_stream(&cameras);
            tokio::select! {
                _ = &mut unwanted => return,
                () = restarts.until_due(server) => return,
                _ = changes.changed() => {} // never fails: the sender exists
                () = self.heartbeats.wait_for_hosting_instructions(site, |order| order.record != may_be_lost) => {}
                () = tokio::time::sleep(START_RETRY), if has_unstarted_stream => {}
            }
        }
    }

    fn site(&self) -> &SiteId {
        &self.hosted.site
    }

    fn show_state(&self) {
        match [Reason::Listed, Reason::Paired]
            .into_iter()
            .any(|reason| self.hosted.run(reason).lock().is_some())
        {
            true => self.worker.set_running(),
            false => self.worker.set_waiting("the hub to request it"),
        }
    }

    async fn until_wanted(&self) {
        let mut changes = self.hosted.paired.subscribe();
        loop {
            if self.hosted.when(self.reason) == When::Lost {
                self.heartbeats.wait_for_hosting_instructions(self.site(), |order| order.record).await;
            }
            if !self.hosted.cameras(self.reason).is_empty() {
                return;
            }
            let _ = changes.changed().await; // never fails: the sender exists
        }
    }

    /// Waits until recording hasn't been needed for a while.
    async fn until_unwanted(&self) {
        if self.hosted.when(self.reason) == When::Always {
            return std::future::pending().await;
        }
        loop {
            self.heartbeats.wait_for_hosting_instructions(self.site(), |order| !order.record).await;
            let again = self.heartbeats.wait_for_hosting_instructions(self.site(), |order| order.record);
            if tokio::time::timeout(OVERLAP, again).await.is_err() {
                return;
            }
        }
    }
}

fn as_recorded(mut camera: Camera, budget: FailedLoginLimit) -> Camera {
    camera.streams.truncate(1);
    let devices = Arc::new(camera.devices.with_budget(budget));
    // Nothing tells this machine when the other site runs its modules, so their events would be there twice.
    Camera { devices, analysis: Default::default(), ..camera }
}
