//! The status of the connection to the hub.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};

use api::status::{LinkMetrics, LiveLag, Storage, UnstoredFootage, Uplink, UplinkLine};
use parking_lot::{Mutex, MutexGuard};
use service::metrics::Encoder;
use tokio::sync::Notify;
use tokio::sync::futures::Notified;
use wire::session::site::{OwedEntries, SiteSession};
use wire::transport::Carrier;
use wire::{LedgerId, RangeSet, StreamId, UnixMicros};

use super::lag::Lag;
use super::line::LineState;
use super::link_metrics;
use super::received::{ReceivedEntries, StoreWait};

/// The result of the last forecast.
#[derive(Clone, Debug)]
pub struct ForecastSummary {
    pub storage: Option<Storage>,
    /// When footage is expected to be deleted before the hub has it.
    pub first_loss: Option<UnixMicros>,
    pub backlog_bytes: u64,
    /// Of streams that are sent live or around events, without segments that have just ended.
    pub live_backlog_bytes: u64,
    /// The backlog, and footage that is configured to stay here.
    pub only_here_bytes: u64,
    pub also_at_hub_bytes: u64,
    /// The limits allow less now than at another time of day.
    pub limited_by_plan: bool,
    /// See [`crate::storage::complete_since`].
    pub complete_since: UnixMicros,
    /// The IANA name of the site's time zone.
    pub time_zone: Option<String>,
}

/// Shared by the uplink and the status page.
#[derive(Debug, Default)]
pub struct UplinkStatus {
    state: Mutex<Uplink>,
    last_rate_bps: Mutex<Option<u64>>,
    lag: Mutex<Lag>,
    received: Mutex<ReceivedEntries>,
    owed: Mutex<BTreeMap<StreamId, u64>>,
    awaited: Mutex<OwedEntries>,
    /// The site itself has ended the last connection, and no attempt has failed since. Changed with `state` locked.
    is_reconnecting: AtomicBool,
    unscanned: Mutex<Vec<StreamId>>,
    store_wait: Mutex<StoreWait>,
    outlook: Mutex<Option<ForecastSummary>>,
    line: Mutex<LineState>,
    changed: Notify,
}

impl UplinkStatus {
    pub fn snapshot(&self) -> Uplink {
        self.state.lock().clone()
    }

    /// `None` before the first forecast.
    pub fn forecast(&self) -> Option<ForecastSummary> {
        self.outlook.lock().clone()
    }

    pub(crate) fn set_forecast(&self, outlook: ForecastSummary) {
        *self.outlook.lock() = Some(outlook);
    }

    /// What is known of the line to the hub and of the streams that fit it, as of the last connection.
    pub fn line(&self) -> Option<wire::proto::LineReport> {
        self.line.lock().reports.present()
    }

    /// The hub's node has said that it lets footage wait, for which the line isn't to blame.
    pub fn note_held_back(&self) {
        self.line.lock().reports.note_held_back(wire::clock::now());
    }

    pub(crate) fn line_state(&self) -> MutexGuard<'_, LineState> {
        self.line.lock()
    }

    /// The last measured capacity of the link, also after the connection is lost.
    pub fn last_rate_bps(&self) -> Option<u64> {
        *self.last_rate_bps.lock()
    }

    pub(crate) fn set_link_metrics(&self, line: LinkMetrics) {
        *self.last_rate_bps.lock() = Some(line.rate_bps);
        self.update(|state| state.line = Some(line));
    }

    pub(crate) fn count_unacked(&self, session: &SiteSession) {
        let unacked = session.unacked();
        let received = if self.received.lock().is_empty() { 0 } else { unacked - session.unreceived() };
        *self.owed.lock() = session.owed_by_stream();
        *self.awaited.lock() = session.awaited();
        self.update(|state| (state.unacked, state.received) = (unacked, received));
    }

    /// What the hub has asked for, or has a part of, and hasn't acknowledged, as of the last connection.
    pub fn awaited(&self) -> OwedEntries {
        self.awaited.lock().clone()
    }

    /// Entries around events that the hub hasn't received, as of the last connection.
    pub fn owed_entries(&self, stream: &StreamId) -> u64 {
        let at_least = u64::from(self.unscanned.lock().contains(stream));
        self.owed.lock().get(stream).copied().unwrap_or(0).max(at_least)
    }

    /// Streams whose events haven't been searched yet. The hub must not take them for complete.
    pub(crate) fn set_unscanned(&self, streams: Vec<StreamId>) {
        *self.unscanned.lock() = streams;
    }

    pub fn is_sent_without_detector(&self, stream: &StreamId) -> bool {
        self.state.lock().sent_without_detector.iter().any(|name| name == stream.as_str())
    }

    pub(crate) fn set_without_detector<'a>(&self, streams: impl Iterator<Item = &'a StreamId>) {
        let now: Vec<_> = streams.map(StreamId::to_string).collect();
        let before = self.state.lock().sent_without_detector.clone();
        for stream in now.iter().filter(|stream| !before.contains(stream)) {
            tracing::warn!(
                stream,
                "no detector of this camera works: sending the stream live instead of around events"
            );
        }
        if now != before {
            self.update(|state| state.sent_without_detector.clone_from(&now));
        }
    }

    /// What the hub has and hasn't stored yet. Empty without a connection, since the next node may not have it.
    pub fn received(&self) -> ReceivedEntries {
        self.received.lock().clone()
    }

    pub(crate) fn set_received(&self, ledger: LedgerId, seqs: RangeSet) {
        let mut received = self.received.lock();
        if seqs.is_empty() {
            received.remove(&ledger)
        } else {
            received.insert(ledger, seqs)
        };
    }

    pub(crate) fn forget_received(&self) {
        self.received.lock().clear();
        self.update(|state| (state.received, state.unstored, state.store_overdue_since_us) = (0, None, None));
    }

    pub(crate) fn set_store_interval(&self, seconds: u32) {
        self.store_wait.lock().set_interval(seconds);
    }

    /// `unstored` is the footage of the received entries.
    pub(crate) fn set_unstored(&self, now: UnixMicros, unstored: Option<UnstoredFootage>) {
        let received = self.received();
        self.update(|state| {
            if state.connected {
                let overdue = self.store_wait.lock().observe(now, &received);
                (state.unstored, state.store_overdue_since_us) = (unstored, unstored.and(overdue));
            }
        });
    }

    /// Cheaper than a snapshot: the number of unacknowledged entries, and the lag.
    pub fn unacked_and_lag(&self) -> (u64, LiveLag) {
        let state = self.state.lock();
        (state.unacked, state.live_lag_ms)
    }

    pub fn encode_metrics(&self, metrics: &mut Encoder) {
        let link = self.snapshot();
        metrics
            .gauge("holdfast_hub_connected", "1 while the site is connected to the hub.")
            .value(u32::from(link.connected));
        metrics
            .gauge("holdfast_unacked_entries", "Entries that the hub has not acknowledged.")
            .value(link.unacked);
        metrics
            .gauge(
                "holdfast_streams_sent_without_detector",
                "Streams that are sent live instead of around events, because no detector works.",
            )
            .value(link.sent_without_detector.len() as u64);
        metrics
            .gauge(
                "holdfast_unstored_bytes",
                "Bytes that the hub has received, and not yet put into its object store.",
            )
            .value(link.unstored.map_or(0, |unstored| unstored.bytes));
        metrics
            .gauge("holdfast_live_lag_p50_ms", "Time until a frame is on disk at the hub, median.")
            .value(link.live_lag_ms.p50);
        metrics
            .gauge("holdfast_live_lag_p99_ms", "Time until a frame is on disk at the hub, 99th percentile.")
            .value(link.live_lag_ms.p99);
        metrics
            .counter("holdfast_sent_live_bytes", "Bytes sent live since the start.")
            .value(link.live_bytes);
        metrics
            .counter("holdfast_sent_backlog_bytes", "Bytes sent as backlog since the start.")
            .value(link.backlog_bytes);
        metrics
            .counter("holdfast_sent_filler_bytes", "Bytes sent only to measure the line since the start.")
            .value(self.line.lock().filler_bytes);
        metrics
            .gauge("holdfast_restoring_segments", "Segments still to be copied back from the hub.")
            .value(link.restore.segments);
        metrics
            .gauge("holdfast_restoring_bytes", "Bytes still to be copied back from the hub, approximately.")
            .value(link.restore.bytes);
        metrics
            .counter("holdfast_restored_segments", "Segments copied back from the hub since the start.")
            .value(link.restore.restored_segments);
        metrics
            .counter("holdfast_restored_bytes", "Bytes copied back from the hub since the start.")
            .value(link.restore.restored_bytes);
        let budgets =
            || link.lines.iter().filter_map(|line| Some(([("line", line.name.as_str())], line.budget?)));
        metrics
            .gauge("holdfast_line_budget_bytes", "What a line with a budget may carry in a month.")
            .values(budgets().map(|(labels, budget)| (labels, budget.bytes)));
        metrics
            .gauge("holdfast_line_budget_used_bytes", "What a line with a budget has carried in this month.")
            .values(budgets().map(|(labels, budget)| (labels, budget.used_bytes)));
        if let Some(line) = link.line {
            link_metrics::encode_metrics(&line, metrics);
        }
    }

    pub(crate) fn update(&self, change: impl FnOnce(&mut Uplink)) {
        change(&mut self.state.lock());
        self.changed.notify_waiters();
    }

    /// Waits for the next change after this call, even if it occurs before the first poll.
    pub fn changed(&self) -> Notified<'_> {
        self.changed.notified()
    }

    pub fn set_lines(&self, lines: &[UplinkLine]) {
        if self.state.lock().lines != lines {
            self.update(|state| state.lines = lines.to_vec());
        }
    }

    pub fn set_carrier(&self, carrier: Carrier) {
        self.update(|state| state.transport = Some(carrier.into()));
    }

    /// Reports that the connection is down. Returns `true` if that or the reason is new.
    pub fn set_down(&self, why: &str) -> bool {
        self.down(why, false)
    }

    /// Like [`Self::set_down`], if the site ends the connection in order to make another.
    pub fn set_reconnecting(&self, why: &str) -> bool {
        self.down(why, true)
    }

    /// Whether there is a connection, or one is about to replace another.
    pub fn expects_hub(&self) -> bool {
        let state = self.state.lock();
        state.connected || self.is_reconnecting.load(Ordering::Relaxed)
    }

    /// Whether the connection was lost, or an attempt has failed. That is never so without a hub, or before the first attempt.
    pub fn is_cut(&self) -> bool {
        !self.expects_hub() && !self.state.lock().detail.is_empty()
    }

    fn down(&self, why: &str, on_purpose: bool) -> bool {
        let mut news = false;
        self.update(|state| {
            let was_expected = state.connected || self.is_reconnecting.load(Ordering::Relaxed);
            self.is_reconnecting.store(on_purpose && was_expected, Ordering::Relaxed);
            news = state.connected || state.detail != why;
            if state.connected {
                state.since_us = wire::clock::wall();
            }
            state.connected = false;
            (state.line, state.transport) = (None, None);
            why.clone_into(&mut state.detail);
        });
        news
    }

    /// Covers the whole run, across connections.
    pub(crate) fn lag(&self) -> MutexGuard<'_, Lag> {
        self.lag.lock()
    }
}
