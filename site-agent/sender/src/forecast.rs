//! Regularly forecasts which footage will be deleted before the hub has it.
//!
//! The forecast is computed by [`crate::reconcile::plan`]. It determines the order in which the backlog is sent
//! ([`ReplicationRulesWatch::set_send_order`]) and is exported as metrics. If footage of a camera is going to be lost, an event is
//! logged and entered into the camera's ledger, and again when the danger is over.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use api::status::PredictedFootageLoss;
use archive::ledger_ending::FORECAST;
use archive::{Archive, ArchiveChange};
use parking_lot::Mutex;
use serde_json::json;
use service::metrics::Encoder;
use service::workers::Worker;
use wire::proto::entry::Kind;
use wire::{LedgerId, OriginId, ReplicationMode, SiteId, StreamId, StreamPolicies, UnixMicros, proto};

use crate::limits::is_limited_by_plan;
use crate::reconcile::BacklogPlanner;
use crate::reconcile::plan::BacklogPlan;
use crate::reconcile::preference::preferred_backlog;
use crate::replication::ReplicationRulesWatch;
use crate::state::{ForecastSummary, UplinkStatus};
use crate::storage::complete_since;

/// Interval between forecasts.
const INTERVAL: Duration = Duration::from_secs(15);
/// A new connection measures hardly any speed at first, so a forecast by it would give up the whole backlog.
const MEASURED_AFTER: Duration = Duration::from_secs(5);
/// The danger is considered over if no loss was forecast for this long, since the link's speed varies.
const CALM_AFTER: Duration = Duration::from_secs(600);
/// Maximum number of periods that an event lists.
const PERIODS_MAX: usize = 100;

/// Runs the forecast of one site.
pub struct Forecaster {
    pub view: Arc<BacklogPlanner>,
    pub site: SiteId,
    /// Receives the order in which to send.
    pub replication: Arc<ReplicationRulesWatch>,
    /// The archive to which events are written.
    pub archive: Archive,
    /// The current run, whose ledgers receive the events.
    pub origin: OriginId,
    /// Receives the outlook, for heartbeats and the status.
    pub uplink: Arc<UplinkStatus>,
    /// Tells whether footage is being lost already.
    pub retention: Arc<retention::RetentionStatus>,
}

/// The last forecast.
#[derive(Default)]
pub struct ForecastCache(Mutex<Option<BacklogPlan>>);

impl Forecaster {
    /// Updates the forecast regularly. Never returns.
    pub async fn run(&self, cache: &ForecastCache, worker: &Worker) {
        let mut reported = ReportedLosses::default();
        loop {
            self.wait_until_measured().await;
            let was_cut = self.is_cut();
            let (view, site) = (self.view.clone(), self.site.clone());
            let replication = self.replication.clone();
            let planned = worker
                .blocking(move || -> archive::Result<_> {
                    let Some((mut plan, link)) = view.plan(&site, UnixMicros::MAX)? else { return Ok(None) };
                    let contending = replication.contending().borrow().clone();
                    let eventful = replication.eventful();
                    let waiting = std::mem::take(&mut plan.waiting);
                    replication.set_preferred_backlog(preferred_backlog(
                        waiting,
                        &contending,
                        [&eventful.entries, &link.owed],
                    ));
                    let since = complete_since(&view.archive, &site, wire::clock::wall())?;
                    Ok(Some((plan, since)))
                })
                .await;
            match planned {
                Ok(Some((plan, complete_since))) => {
                    let rules = self.replication.rules_on(&self.uplink.snapshot().path);
                    let (stored, withheld) = self.stored_and_withheld_bytes(&rules.policies);
                    self.uplink.set_forecast(ForecastSummary {
                        storage: plan.storage,
                        first_loss: plan
                            .first_loss()
                            .map(|at| self.retention.snapshot().start_of_loss(at, wire::clock::wall())),
                        backlog_bytes: plan.bytes,
                        live_backlog_bytes: live_backlog_bytes(&plan, &rules.policies, wire::clock::wall()),
                        only_here_bytes: plan.bytes + withheld,
                        also_at_hub_bytes: stored.saturating_sub(plan.bytes + withheld),
                        limited_by_plan: is_limited_by_plan(&rules.limits, rules.local(wire::clock::wall())),
                        time_zone: rules.zone.iana_name().map(str::to_owned),
                        complete_since,
                    });
                    self.uplink.set_unstored(wire::clock::wall(), plan.unstored);
                    self.replication.set_send_order(plan.send_order.clone());
                    for (stream, lost) in reported.changes(wire::clock::wall(), &plan.lost) {
                        self.report(&stream, &lost).await;
                    }
                    *cache.0.lock() = Some(plan);
                }
                Ok(None) => {}
                Err(error) => {
                    tracing::warn!(
                        %error,
                        "can't estimate whether footage will be deleted before it reaches the hub"
                    );
                    worker.record_error(error);
                }
            }
            worker.rest_until(self.wait_until_outdated(was_cut)).await;
        }
    }

    fn is_cut(&self) -> bool {
        self.uplink.is_cut() || self.replication.is_line_stopped(&self.uplink.snapshot().path)
    }

    async fn wait_until_measured(&self) {
        let link = self.uplink.snapshot();
        if link.connected {
            tokio::time::sleep(MEASURED_AFTER.saturating_sub(wire::clock::wall().since(link.since_us))).await;
        }
    }

    /// A forecast lasts for the interval, or until the link is cut or back.
    async fn wait_until_outdated(&self, was_cut: bool) {
        for _ in 0..INTERVAL.as_secs() {
            tokio::time::sleep(Duration::from_secs(1)).await;
            if self.is_cut() != was_cut {
                return;
            }
        }
    }

    /// What was fetched of a stream that stays here is estimated from the number of its segments.
    fn stored_and_withheld_bytes(&self, policies: &StreamPolicies) -> (u64, u64) {
        let owed = self.replication.owed();
        let sizes = self.archive.map_ledgers(|ledger, record| {
            let stays = record.is_recorded_by_site() && policies.replicate(&ledger.stream).stays_at_site();
            // What is owed is backlog.
            let unsent = || {
                record.present().difference(&record.acked()).difference(owed.entries.of(ledger)).len() as f64
            };
            let share = if stays { unsent() / record.present().len().max(1) as f64 } else { 0.0 };
            (record.site == self.site.as_str())
                .then_some((record.bytes, (record.bytes as f64 * share) as u64))
        });
        sizes.into_iter().fold((0, 0), |sum, (stored, withheld)| (sum.0 + stored, sum.1 + withheld))
    }

    async fn report(&self, stream: &StreamId, lost: &[PredictedFootageLoss]) {
        match lost.first() {
            Some(first) => tracing::warn!(
                %stream,
                bytes = lost.iter().map(|lost| lost.period.bytes).sum::<u64>(),
                from = %first.period.from,
                at = %first.at,
                "footage of this camera will be deleted before the hub has it, unless the connection gets faster"
            ),
            None => tracing::info!(%stream, "this camera's footage is no longer at risk of being lost"),
        }
        let now = wire::clock::wall();
        let body = json!({ "lost": &lost[..lost.len().min(PERIODS_MAX)], "pieces": lost.len() });
        let event = proto::Event {
            at_us: now.0,
            kind: FORECAST.to_owned(),
            content_type: "application/json".to_owned(),
            body: body.to_string().into(),
        };
        let ledger = LedgerId { origin: self.origin, stream: stream.clone() };
        if self.archive.ledger(&ledger).is_none_or(|record| record.ended) {
            return; // the camera isn't recorded anymore, so the event is only logged
        }
        let change = ArchiveChange::Append { ledger, at: now, kind: Kind::Event(event), file: None };
        if let Err(error) = self.archive.submit(change).await {
            tracing::warn!(
                %stream, %error,
                "can't save the camera event that warns of footage being deleted before it reaches the hub"
            );
        }
    }
}

/// It is 0 while the link keeps up, although some segment is always on its way.
fn live_backlog_bytes(plan: &BacklogPlan, policies: &StreamPolicies, now: UnixMicros) -> u64 {
    let is_prompt =
        |stream| matches!(policies.replicate(stream), ReplicationMode::Live | ReplicationMode::Events);
    let live = plan.pieces.iter().filter(|piece| is_prompt(&piece.stream));
    live.filter(|piece| piece.segments > 1 || now.since(piece.to) > INTERVAL).map(|piece| piece.bytes).sum()
}

impl ForecastCache {
    /// `None` before the first forecast.
    pub fn losses(&self) -> Option<Vec<PredictedFootageLoss>> {
        self.0.lock().as_ref().map(|plan| plan.lost.iter().take(PERIODS_MAX).cloned().collect())
    }

    /// Writes nothing before the first forecast.
    pub fn encode_metrics(&self, metrics: &mut Encoder) {
        let plan = self.0.lock();
        let Some(plan) = plan.as_ref() else { return };
        metrics
            .gauge("holdfast_lag_seconds", "How long the oldest footage that the hub lacks has been waiting.")
            .value(plan.lag.as_secs_f64());
        metrics.gauge("holdfast_lag_bytes", "Bytes of footage that the hub lacks.").value(plan.bytes);
        metrics
            .gauge("holdfast_forecast_lost_bytes", "Bytes that will be deleted before the hub has them.")
            .value(plan.lost.iter().map(|lost| lost.period.bytes).sum::<u64>());
    }
}

/// Remembers for which streams a loss was reported, and when one was last forecast. Pure.
#[derive(Debug, Default)]
struct ReportedLosses(BTreeMap<StreamId, UnixMicros>);

impl ReportedLosses {
    /// Returns the streams to report, with their expected losses, or without any if the danger is over.
    fn changes(
        &mut self,
        now: UnixMicros,
        lost: &[PredictedFootageLoss],
    ) -> Vec<(StreamId, Vec<PredictedFootageLoss>)> {
        let mut losing: BTreeMap<StreamId, Vec<PredictedFootageLoss>> = BTreeMap::new();
        for lost in lost {
            losing.entry(lost.period.stream.clone()).or_default().push(lost.clone());
        }
        let calm = |stream: &StreamId, last: &UnixMicros| {
            !losing.contains_key(stream) && *last < now && now.since(*last) >= CALM_AFTER
        };
        let over: Vec<_> = self
            .0
            .iter()
            .filter(|(stream, last)| calm(stream, last))
            .map(|(stream, _)| stream.clone())
            .collect();
        for stream in &over {
            self.0.remove(stream);
        }
        let mut changes: Vec<_> = over.into_iter().map(|stream| (stream, Vec::new())).collect();
        for (stream, lost) in losing {
            if self.0.insert(stream.clone(), now).is_none() {
                changes.push((stream, lost));
            }
        }
        changes
    }
}

#[cfg(test)]
mod tests {
    use api::status::{FootagePeriod, LossReason};

    use super::*;
    use crate::reconcile::PlannerSide;
    use crate::replication::ReplicationConfig;

    const NOW: UnixMicros = UnixMicros(1_750_000_000_000_000);

    fn lost(stream: &str) -> PredictedFootageLoss {
        let period = FootagePeriod {
            stream: stream.parse().unwrap(),
            from: NOW,
            to: NOW + INTERVAL,
            segments: 1,
            bytes: 1_000,
        };
        PredictedFootageLoss { period, at: NOW + CALM_AFTER, why: LossReason::Age }
    }

    #[tokio::test(start_paused = true)]
    async fn a_line_that_is_back_is_measured_before_the_next_forecast() {
        let dir = tempfile::tempdir().unwrap();
        let (archive, uplink) = (Archive::open(dir.path()).unwrap(), Arc::new(UplinkStatus::default()));
        let (asked, mut forecasts) = tokio::sync::mpsc::unbounded_channel();
        let view = Arc::new(BacklogPlanner {
            side: PlannerSide::Site,
            archive: archive.read_only(),
            rules: None,
            link: Arc::new(move |_| asked.send(wire::clock::now()).ok().and(None)),
            policies: Arc::new(|_| StreamPolicies::default()),
            backlog: Default::default(),
        });
        let replication = Arc::new(ReplicationRulesWatch::from_config(&ReplicationConfig {
            streams: Default::default(),
            event_rules: BTreeMap::new(),
            limits: Vec::new(),
            windows: Vec::new(),
            zone: jiff::tz::TimeZone::UTC,
        }));
        let (site, origin) = (SiteId::new("shop-1").unwrap(), "1".repeat(32).parse().unwrap());
        let forecaster = Forecaster {
            view,
            site,
            replication,
            archive,
            origin,
            uplink: uplink.clone(),
            retention: Arc::default(),
        };
        uplink.set_down("cut");
        tokio::spawn(async move { forecaster.run(&ForecastCache::default(), &Worker::default()).await });

        let while_cut = forecasts.recv().await.unwrap();
        uplink.update(|state| (state.connected, state.since_us) = (true, wire::clock::wall()));
        let pause = forecasts.recv().await.unwrap() - while_cut;
        assert!(MEASURED_AFTER / 2 < pause && pause < INTERVAL, "{pause:?}");
    }

    /// The reported streams, and whether they lose something.
    fn changes(
        reported: &mut ReportedLosses,
        after_s: u64,
        lost: &[PredictedFootageLoss],
    ) -> Vec<(String, bool)> {
        let changes = reported.changes(NOW + Duration::from_secs(after_s), lost);
        changes.into_iter().map(|(stream, lost)| (stream.camera().to_owned(), !lost.is_empty())).collect()
    }

    #[test]
    fn a_forecast_is_reported_once_and_when_it_clears() {
        let mut state = ReportedLosses::default();
        let both = [lost("till-1/main"), lost("till-1/main"), lost("till-2/main")];
        assert_eq!(changes(&mut state, 0, &both), [("till-1".to_owned(), true), ("till-2".to_owned(), true)]);
        assert_eq!(changes(&mut state, 15, &both), []);
        assert_eq!(changes(&mut state, 600, &both[..1]), []);
        assert_eq!(changes(&mut state, 615, &both[..1]), [("till-2".to_owned(), false)]);
        assert_eq!(changes(&mut state, 700, &[]), [], "not after the first forecast without a loss");
        assert_eq!(changes(&mut state, 1199, &both[..1]), [], "the forecast varies");
        assert_eq!(changes(&mut state, 1799, &[]), [("till-1".to_owned(), false)]);
        assert_eq!(changes(&mut state, 1800, &both[..1]), [("till-1".to_owned(), true)]);
    }
}
