//! Explains times for which there is no entry, based on the recorder's runs.
//!
//! The first of these that applies is used: the time is in the future; the running recorder's current
//! state; a running recorder may still write or send an entry; a gap within a run, which nothing explains;
//! the time between two runs.
//!
//! Each site has one recorder of its own. If nobody recorded, the reason is whether that one crashed or was
//! stopped, for all cameras alike, even if a standby had recorded one of them shortly before.

use std::time::Duration;

use wire::{LedgerId, OriginKind, UnixMicros};

use super::{
    ENTRY_DELAY_MAX, GapCause, GapEntry, RecorderRun, RunEndReason, Span, SpanKind, StreamHistory,
    TAKEOVER_WITHIN, Viewpoint,
};

/// Explains the times of a stream's history that no entry covers.
pub(super) struct GapExplainer<'a> {
    known: &'a StreamHistory,
    /// The end of the last recording. `StreamHistory::current` applies after it.
    recorded_until: UnixMicros,
}

impl<'a> GapExplainer<'a> {
    pub(super) fn new(known: &'a StreamHistory) -> Self {
        let recordings = known.recordings.iter().map(|recording| (&recording.ledger, recording.end));
        let tails = known.tails.iter().map(|tail| (&tail.ledger, tail.end));
        let pruned = known.pruned.iter().map(|pruned| (&pruned.ledger, pruned.end));
        let is_run = |ledger: &LedgerId| {
            ledger.origin.kind() == OriginKind::Recorder || known.runs.iter().any(|run| run.ledger == *ledger)
        };
        let ends =
            recordings.chain(tails).chain(pruned).filter(|(ledger, _)| is_run(ledger)).map(|(_, end)| end);
        let recorded_until = ends.max().unwrap_or(UnixMicros::MIN);
        Self { known, recorded_until }
    }

    /// Returns the state at `at`, for which there is neither an entry nor an unfinished segment.
    pub(super) fn explain(&self, at: UnixMicros) -> SpanKind {
        if at >= self.known.now {
            return SpanKind::Future;
        }
        if self.live_runs(at).next().is_some() {
            return self.after_live_run(at);
        }
        let inside = |run: &&RecorderRun| run.opened <= at && at < run.last;
        if self.known.runs.iter().any(|run| inside(&run)) {
            return unexplained("the recorder was running, but wrote no entry for this time");
        }
        if let Some(what) = self.after_run_of_site(at) {
            return what;
        }
        // Nothing is known about the site's own recorder.
        let before = self.known.runs.iter().filter(|run| run.last <= at).max_by_key(|run| run.last);
        match before {
            Some(run) => after_run_end(run.end.unwrap_or(RunEndReason::Crashed)),
            None => gap(GapCause::NotScheduled, "before the first recording"),
        }
    }

    /// Returns the state at `at`, whose only entry says that a recorder wasn't supposed to record, or was just starting.
    pub(super) fn explain_absence(&self, entry: &GapEntry, at: UnixMicros) -> SpanKind {
        let instead = match entry.cause {
            GapCause::Starting => Some(self.explain(entry.start - Duration::from_micros(1))),
            _ => self.after_run_of_site(at),
        };
        let explains = |what: &SpanKind| !matches!(what.reason(), (Some(GapCause::Unspecified), _));
        instead.filter(explains).unwrap_or_else(|| gap(entry.cause, &entry.detail))
    }

    /// Explains `at` by the site's own recorder: it wasn't running, hasn't reported yet, or wasn't supposed to record this
    /// stream. Returns `None` if none of its runs began by then, or if its entries go on beyond `at`.
    fn after_run_of_site(&self, at: UnixMicros) -> Option<SpanKind> {
        let own = self.known.runs.iter().filter(|run| run.by_site && run.opened <= at);
        let own = own.max_by_key(|run| run.opened);
        let without = self.known.runs_without.iter().filter(|opened| **opened <= at).max();
        if without > own.map(|run| &run.opened) {
            return Some(after_run_end(RunEndReason::CameraRemoved));
        }
        let own = own.filter(|run| run.last <= at)?;
        if own.awaits_entries {
            return Some(SpanKind::Pending { detail: "not received yet".to_owned() });
        }
        if let Some(note) = &own.stop_note {
            return Some(gap(GapCause::Stopped, note));
        }
        Some(own.end.map_or_else(|| self.after_live_run(at), after_run_end))
    }

    /// Returns the runs that may still write entries about `at`.
    fn live_runs(&self, at: UnixMicros) -> impl Iterator<Item = &RecorderRun> {
        self.known.runs.iter().filter(move |run| run.end.is_none() && run.last <= at && run.opened <= at)
    }

    /// Did the site's recorder fall silent before `at`, and a standby take over right away?
    fn is_during_takeover(&self, at: UnixMicros) -> bool {
        let own = self.known.runs.iter().filter(|run| run.by_site && run.opened <= at);
        let own = own.max_by_key(|run| run.opened).filter(|run| run.end.is_none() && run.last <= at);
        let Some(own) = own else { return false };
        let mut standbys = self.known.runs.iter().filter(|run| !run.by_site && at < run.takeover_end());
        standbys.any(|run| (own.last..own.last + TAKEOVER_WITHIN).contains(&run.opened))
    }

    /// Returns the state at `at`, which lies after the last segment or gap of a run that hasn't ended.
    fn after_live_run(&self, at: UnixMicros) -> SpanKind {
        if let Some((since, cause, detail)) = &self.known.unrecorded
            && at >= *since
        {
            return gap(*cause, detail);
        }
        match (&self.known.current, &self.known.viewpoint) {
            (_, Viewpoint::Vault { late: Some(_) }) if self.is_during_takeover(at) => gap(
                GapCause::HostDown,
                "the recorder fell silent and a standby took over; the recorder may still have some of this time",
            ),
            // The last reported state is out of date.
            (_, Viewpoint::Vault { late: Some(late) }) => SpanKind::Pending { detail: late.clone() },
            (Some((cause, detail)), _) if at >= self.recorded_until => gap(*cause, detail),
            (_, Viewpoint::Vault { late: None }) => {
                SpanKind::Pending { detail: "not received yet".to_owned() }
            }
            (_, Viewpoint::Recorder) if at >= self.known.now - ENTRY_DELAY_MAX => {
                SpanKind::Pending { detail: "not yet recorded".to_owned() }
            }
            (_, Viewpoint::Recorder) => {
                unexplained("the recorder is running, but wrote no entry for this time")
            }
        }
    }
}

/// Adds to each gap's message why the camera's card couldn't fill it, according to the last of `card_gaps` that overlaps with it.
/// Footage that has expired is left alone.
pub(super) fn add_card_details(spans: &mut [Span], card_gaps: &[GapEntry]) {
    for span in spans {
        let SpanKind::Gap { cause, detail } = &mut span.what else { continue };
        let card = card_gaps.iter().rfind(|card| card.start < span.end && span.start < card.end);
        if let Some(card) = card.filter(|card| *cause != GapCause::Expired && !card.detail.is_empty()) {
            let separator = if detail.is_empty() { "" } else { "; " };
            *detail = format!("{detail}{separator}{}", card.detail);
        }
    }
}

/// Returns the state of the time after a run has ended.
fn after_run_end(end: RunEndReason) -> SpanKind {
    match end {
        RunEndReason::Crashed => gap(GapCause::HostDown, "the recorder was not running"),
        RunEndReason::Stopped => gap(GapCause::Stopped, "the recorder was stopped"),
        RunEndReason::CameraRemoved => {
            gap(GapCause::NotScheduled, "the camera was not in the site's configuration")
        }
    }
}

fn gap(cause: GapCause, detail: &str) -> SpanKind {
    SpanKind::Gap { cause, detail: detail.to_owned() }
}

fn unexplained(detail: &str) -> SpanKind {
    gap(GapCause::Unspecified, detail)
}
