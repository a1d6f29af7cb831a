//! Asks a site's partner for its copy wherever the hub lacks the site's footage and the site can't deliver it.
//!
//! [`need`] says for which times, and [`survey`] finds the segments. Only a few are asked for at a time, the latest first, so
//! that little crosses the line twice if the site comes back.

mod need;
mod survey;

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use fleet::fetch_requests::SegmentsToFetch;
use tokio::sync::mpsc;
use tokio_util::task::AbortOnDropHandle;
use wire::UnixMicros;

use super::site_connection::SiteConnection;
use survey::{AskedPeriod, Conditions, Survey};

const TICK: Duration = Duration::from_secs(1);
/// A site without a session for this long can't deliver. When a line comes back, its sites reconnect within a few seconds
/// of each other.
const AWAY_AFTER: Duration = Duration::from_secs(20);

/// From then on it isn't expected to send what waits for its transfer windows.
const GONE_AFTER: Duration = Duration::from_secs(3 * 3600);

type Wanted = anyhow::Result<SegmentsToFetch>;

/// The default never wants anything.
#[derive(Default)]
pub(super) struct PartnerWants(Option<(mpsc::Receiver<Wanted>, AbortOnDropHandle<()>)>);

impl PartnerWants {
    /// Call it once the host has sent all entries that it has offered.
    pub(super) fn start(peer: Arc<SiteConnection>) -> Self {
        let (wants, wanted) = mpsc::channel(1);
        let task = tokio::spawn(async move {
            if let Err(error) = run(peer, &wants).await {
                let _ = wants.send(Err(error.context("find out what the partner has to send"))).await;
            }
        });
        Self(Some((wanted, AbortOnDropHandle::new(task))))
    }

    /// Cancel safe.
    pub(super) async fn next(&mut self) -> Wanted {
        match &mut self.0 {
            Some((wanted, _)) => wanted.recv().await.context("the search for gaps has ended")?,
            None => std::future::pending().await,
        }
    }
}

async fn run(peer: Arc<SiteConnection>, wants: &mpsc::Sender<Wanted>) -> anyhow::Result<()> {
    let mut survey = Survey::new(peer.downlink.vault.clone(), peer.sender.clone());
    while !survey.has_copy() {
        tokio::time::sleep(TICK).await;
    }
    if let Some(storage) = &peer.downlink.storage {
        storage.prepare_site(&peer.site).await?;
    }
    while peer.is_host_without_pair() {
        tokio::time::sleep(TICK).await;
    }
    let mut wanted = survey.begun_segments()?;
    let mut connected_at = wire::clock::now();
    loop {
        if !wanted.is_empty() && wants.send(Ok(std::mem::take(&mut wanted))).await.is_err() {
            return Ok(());
        }
        tokio::time::sleep(TICK).await;
        // Its parts are dropped from now on. If the pair begins again, only a new session would ask for them again.
        ensure!(!peer.is_host_without_pair(), "the pair has ended");
        let Some(conditions) = conditions(&peer, &mut connected_at) else { continue };
        let round =
            tokio::task::spawn_blocking(move || survey.round(conditions).map(|wanted| (survey, wanted)));
        (survey, wanted) = round.await??;
    }
}

/// `None` while it is open whether the site can deliver, or what it has.
fn conditions(peer: &SiteConnection, connected_at: &mut Instant) -> Option<Conditions> {
    let (downlink, site) = (&peer.downlink, &peer.site);
    let state = downlink.sites.state(site).filter(|state| state.connected);
    if state.is_some() {
        *connected_at = wire::clock::now();
    }
    if !state.as_ref().map_or(connected_at.elapsed() >= AWAY_AFTER, |state| state.is_compared) {
        return None;
    }
    let fetches = downlink.fetch_requests.pending(site).into_iter().map(|fetch| AskedPeriod {
        cameras: vec![fetch.stream.camera().to_owned()],
        times: need::micros(fetch.from, fetch.to),
    });
    let holds = downlink.intake.site_authority.standing(site).holds.unwrap_or_default().holds.into_iter();
    let holds = holds
        .filter(|hold| wire::expiry::is_in_force(UnixMicros(hold.until_us), wire::clock::trusted()))
        .map(|hold| AskedPeriod {
            times: need::micros(UnixMicros(hold.from_us), UnixMicros(hold.to_us)),
            cameras: hold.cameras,
        });
    // Only a site's session makes this node learn exactly what the others have.
    let keepers = downlink.keepers.iter().filter(|_| state.is_none());
    let elsewhere = keepers.flat_map(|keepers| keepers.periods_elsewhere(site));
    let elsewhere =
        elsewhere.map(|period| need::micros(period.from, period.until.unwrap_or(UnixMicros::MAX)));
    Some(Conditions {
        policies: downlink.policies.of(site),
        asked: fetches.chain(holds).collect(),
        elsewhere: elsewhere.collect(),
        is_site_gone: connected_at.elapsed() >= GONE_AFTER
            || downlink.intake.site_authority.is_recorder_revoked(site),
        stopped_streams: state.map(|state| {
            let stopped =
                state.cameras.into_iter().filter(|stream| !matches!(stream.state, "recording" | "unknown"));
            stopped.map(|stream| stream.stream).collect()
        }),
    })
}
