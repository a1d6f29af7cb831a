//! Fits what is sent to the site's line.
//!
//! `meter` knows the line's rate, and `probe` fills the line when footage doesn't. `admission` chooses the segments that go live,
//! and `preference` the backlog that goes first. This file feeds them from a connection. `docs/design/thin-lines.md` has the reasons.

mod admission;
mod meter;
mod preference;
pub(crate) mod probe;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use archive::live::LivePart;
use wire::dial::PathIndex;
use wire::session::site::Precedence;
use wire::transport::TransportSettings;
use wire::{LedgerId, ReplicationMode, clock, proto};

use crate::around_events::Period;
use crate::context::SenderContext;
use crate::settings::TrafficClass;
pub(crate) use admission::Rank;
use admission::{Admission, Conditions, RecordedPart};
use meter::{LineMeter, Sample};
pub(crate) use preference::{ContendingStreams, preferred_backlog};

const SAMPLE_EVERY: Duration = Duration::from_secs(1);
/// A line that had nothing to carry for less than this share of a sample was full.
const IDLE_SHARE_MAX: f64 = 0.1;

/// What a sender knows about its lines and its streams. It outlasts connections, so a new one doesn't flood a thin line.
#[derive(Debug, Default)]
pub(crate) struct LineState {
    meters: BTreeMap<PathIndex, LineMeter>,
    admission: Admission,
    /// What probes have sent in this run.
    pub(crate) filler_bytes: u64,
    pub(crate) report: Option<proto::LineReport>,
}

impl LineState {
    fn meter(&mut self, path: PathIndex) -> &mut LineMeter {
        self.meters.entry(path).or_default()
    }

    /// Whether the line can't carry all that is to be sent live.
    pub(crate) fn is_thin(&self) -> bool {
        self.admission.is_thin()
    }

    pub(crate) fn rank(&self, ledger: &LedgerId) -> Rank {
        self.admission.rank(ledger)
    }

    /// See [`Admission::reconnect`].
    pub(crate) fn reconnect(&mut self) {
        self.admission.reconnect();
    }

    /// See [`Admission::admit`].
    pub(crate) fn admit(&mut self, part: &LivePart) -> bool {
        self.admission.admit(clock::now(), &part.ledger, part.segment, part.part)
    }

    /// See [`Admission::reconsider`].
    pub(crate) fn reconsider(&mut self, part: &LivePart) -> bool {
        self.admission.reconsider(clock::now(), &part.ledger, part.segment)
    }

    fn update_report(&mut self, path: PathIndex, ceiling: Option<u64>) {
        let settings = TransportSettings::default();
        let measured = self.meter(path).reported();
        let fit = self.admission.fit(measured.map(|measured| settings.stream_rate(measured.rate)));
        let count = |cameras: usize| u32::try_from(cameras).unwrap_or(u32::MAX);
        self.report = Some(proto::LineReport {
            measured_rate: measured.map_or(0, |measured| (8.0 * measured.rate) as u64),
            is_lower_bound: measured.is_some_and(|measured| measured.is_lower_bound),
            limit: ceiling.map(|ceiling| settings.line_rate_bits(ceiling as f64).round() as u64),
            wanted_rate: (8.0 * fit.wanted) as u64,
            cameras: count(fit.cameras),
            cameras_live: count(fit.live),
            cameras_in_full: count(fit.in_full),
        });
    }
}

/// Takes note of a part that was recorded, whatever its stream's policy is.
pub(crate) fn observe(context: &SenderContext, part: &LivePart) {
    let source = &context.source;
    let mode = source.mode(&part.ledger);
    let footage = Period { from: part.start, to: part.end };
    let recorded = RecordedPart {
        number: part.part,
        bytes: part.data.len(),
        end: part.end,
        priority: source.replication.rules().policies.of(&part.ledger.stream).priority,
        is_continuous: mode == ReplicationMode::Live,
        has_event: mode == ReplicationMode::Events
            || source.replication.eventful().touches(&part.ledger.stream, footage),
    };
    context.line().admission.observe(clock::now(), &part.ledger, recorded);
}

/// Measures the line once a second, and passes on what follows from that. It runs as long as the connection.
pub(crate) async fn follow(context: Arc<SenderContext>) -> anyhow::Result<()> {
    // A connection between hub nodes isn't observed, and so never counts as thin.
    let totals = || context.delivery.as_ref().map(|delivery| delivery.totals()).unwrap_or_default();
    let mut preferred = context.source.replication.preferred_backlog();
    preferred.mark_changed();
    let mut has_placed_tails = false;
    loop {
        let began = clock::now();
        let before = totals();
        tokio::time::sleep(SAMPLE_EVERY).await;
        let after = totals();
        let length = clock::since(began);
        let was_full = !after.is_idle && after.idle - before.idle < length.mul_f64(IDLE_SHARE_MAX);
        // A window that is still opening holds data back although the line has room.
        if !(was_full && context.shaper.is_starting_up()) {
            let sample = Sample { bytes: after.bytes - before.bytes, length, was_full };
            context.line().meter(context.path).add(clock::now(), sample);
        }
        if context.running_since.get().is_none() {
            continue;
        }
        if preferred.has_changed()? {
            let segments = preferred.borrow_and_update().clone();
            context.session.lock().prefer_backlog(segments);
        }
        if update(&context) && !std::mem::replace(&mut has_placed_tails, true) {
            place_tails(&context).await?;
        }
    }
}

/// Returns whether the line is thin.
fn update(context: &SenderContext) -> bool {
    let conditions = conditions(context);
    let ceiling = context.side.rate_ceiling();
    let mut state = context.line();
    let was_thin = state.is_thin();
    state.admission.set_conditions(clock::now(), conditions);
    state.update_report(context.path, ceiling);
    let is_thin = state.is_thin();
    if is_thin {
        let streams =
            state.admission.continuous().map(|(ledger, is_smallest)| (ledger.stream.clone(), is_smallest));
        context.source.replication.add_contending(streams);
    }
    drop(state);
    match (was_thin, is_thin) {
        (false, true) => tracing::info!(
            "the line can't carry all streams live; sending those that fit, and the rest later"
        ),
        (true, false) => tracing::info!("the line carries all live streams again"),
        _ => {}
    }
    context.session.lock().set_thin(is_thin);
    is_thin
}

fn conditions(context: &SenderContext) -> Conditions {
    let now = clock::now();
    let measured = context.line().meter(context.path).assumed(now);
    let measured = measured.map(|rate| TransportSettings::default().stream_rate(rate));
    // A limit of zero leaves nothing to choose from.
    let limit = context.shaper.rate(TrafficClass::Live).filter(|rate| *rate > 0.0);
    let usable_by = |precedence: Precedence, class: TrafficClass| {
        let waits = context.session.lock().has_waiting(precedence);
        if waits { context.shaper.rate(class).unwrap_or(f64::INFINITY) } else { 0.0 }
    };
    let is_late = context.lag().is_late(now);
    let behind = context.lag().behind(now);
    Conditions {
        capacity: measured.into_iter().chain(limit).reduce(f64::min),
        is_late,
        behind,
        for_requests: usable_by(Precedence::Requested, TrafficClass::Fetch)
            + usable_by(Precedence::Held, TrafficClass::Backlog),
        for_backlog: usable_by(Precedence::Preferred, TrafficClass::Backlog),
    }
}

/// Finds the entries of the segments that the last connection left unfinished, so that the session finishes them first.
async fn place_tails(context: &Arc<SenderContext>) -> anyhow::Result<()> {
    let context = context.clone();
    let place = move || {
        let tails = context.session.lock().tails_without_entry();
        for (ledger, number) in tails {
            // One that can't be looked up is sent with the rest of the backlog.
            if let Ok(Some(seq)) = context.source.archive.seq_of(&ledger, number) {
                context.session.lock().set_entry_of_tail(&ledger, number, seq);
            }
        }
    };
    Ok(tokio::task::spawn_blocking(place).await?)
}
