//! Live footage from all sites of an installation, from their first connection to the check of its vault.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Context, ensure};
use testbed::rig::wait_until;

use super::site::{self, Pace, Stage};
use super::tally::Tally;
use crate::fleet::crowd::{Crowd, CrowdPlan};
use crate::loopback::Installation;

/// As an agent's.
const BEAT: Duration = Duration::from_millis(500);
const CONNECTS_PER_S: u32 = 100;
/// For the last acknowledgement, after the cameras have stopped.
const DRAIN_MAX: Duration = Duration::from_secs(180);

#[derive(Clone, Copy)]
pub(crate) struct LoadPlan {
    /// Of each site.
    pub(crate) cameras: u32,
    /// Of each camera.
    pub(crate) kbit: u32,
    pub(crate) pace: Pace,
}

pub(crate) struct Load<'a> {
    installation: &'a Installation,
    stage: Arc<Stage>,
    crowd: Crowd,
}

impl<'a> Load<'a> {
    /// Connects the sites to the hub, which runs, and lets their cameras begin.
    pub(crate) fn start(installation: &'a Installation, plan: LoadPlan) -> anyhow::Result<Self> {
        let cameras = usize::try_from(plan.cameras)?;
        let stage = Arc::new(Stage::new(plan.pace, installation.sites.len() * cameras, plan.kbit)?);
        let sites = CrowdPlan { cameras, beat: BEAT, per_second: CONNECTS_PER_S, is_bare: false };
        let shared = stage.clone();
        let crowd =
            Crowd::connect(installation, sites, move |site, hub| site::run(site, hub, shared.clone()))?;
        stage.began.set(wire::clock::now()).ok().context("the cameras have begun already")?;
        Ok(Self { installation, stage, crowd })
    }

    pub(super) fn sent_bytes(&self) -> u64 {
        self.stage.tally.lock().sent_bytes
    }

    pub(crate) fn acked_segments(&self) -> u64 {
        self.stage.tally.lock().acked_segments
    }

    /// Stops the cameras, and waits until all that they have sent is acknowledged.
    pub(crate) fn drain(&self) -> anyhow::Result<()> {
        self.stage.is_over.store(true, Ordering::SeqCst);
        let is_acknowledged = || {
            let lost = self.crowd.counts.take().lost;
            ensure!(lost == 0, "{lost} sites have lost their connection");
            let (have_stopped, tally) = (self.stage.have_all_stopped(), self.stage.tally.lock());
            Ok(have_stopped && tally.acked_segments == tally.sent_segments)
        };
        wait_until("every segment is acknowledged", DRAIN_MAX, is_acknowledged).map(drop)
    }

    /// Stops sites and hub. Fails unless the vault is intact, and all but the last `kept` of the footage has expired.
    pub(super) fn verify_expiring(self, kept: Duration) -> anyhow::Result<Tally> {
        let began = *self.stage.began.get().context("the cameras have begun")?;
        let stored =
            self.installation.hub.store_status()?["stored_bytes"].as_f64().context("the store's size")?;
        drop(self.crowd);
        let tally = std::mem::take(&mut *self.stage.tally.lock());
        let at_most = tally.sent_bytes as f64 * kept.div_duration_f64(began.elapsed());
        ensure!(stored > 0.0 && stored <= at_most, "the store has {stored} bytes, of at most {at_most:.0}");
        self.installation.hub.stop()?;
        let report = archive::verify::verify(&self.installation.hub.store, |_| {})?;
        ensure!(report.ok, "the vault is damaged: {}", report.bad.join("; "));
        Ok(tally)
    }

    /// Stops sites and hub. Fails unless the vault has every segment and byte that was sent.
    pub(super) fn verify(self) -> anyhow::Result<Tally> {
        drop(self.crowd);
        let tally = std::mem::take(&mut *self.stage.tally.lock());
        let stored = self.installation.stop_and_verify(tally.sent_bytes)?.segments;
        ensure!(stored == tally.sent_segments, "{stored} of {} segments are stored", tally.sent_segments);
        Ok(tally)
    }
}
