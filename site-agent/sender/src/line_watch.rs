//! Passes what a connection delivers and what the cameras record to the line's state, and applies what follows from that.

use std::sync::Arc;
use std::time::Duration;

use archive::live::LivePart;
use wire::session::site::Precedence;
use wire::transport::TransportSettings;
use wire::{ReplicationMode, clock};

use crate::around_events::Period;
use crate::context::SenderContext;
use crate::line::{Conditions, RecordedPart, Sample};
use crate::settings::TrafficClass;

const SAMPLE_EVERY: Duration = Duration::from_secs(1);
/// A line that had nothing to carry for less than this share of a sample was full.
const IDLE_SHARE_MAX: f64 = 0.1;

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
        continues: part.continues,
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
