//! What a sender knows about its line: `meter` has the line's rate, `stream_meter` that of a stream, `admission` chooses the
//! segments that go live, and `reports` says what the status shows.
//!
//! `docs/design/thin-lines.md` has the reasons.

mod admission;
mod meter;
mod reports;
mod stream_meter;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use archive::live::LivePart;
use wire::dial::PathIndex;
use wire::transport::TransportSettings;
use wire::{LedgerId, StreamId, clock, proto};

use admission::Admission;
pub(crate) use admission::{Conditions, Rank, RecordedPart};
use meter::LineMeter;
pub(crate) use meter::Sample;
use reports::LineReports;

/// The streams that have had to share a thin line in this run, and whether each is the smallest of a camera that has several.
pub(crate) type ContendingStreams = BTreeMap<StreamId, bool>;

/// What a sender knows about its lines and its streams. It outlasts connections, so a new one doesn't flood a thin line.
#[derive(Debug, Default)]
pub(crate) struct LineState {
    meters: BTreeMap<PathIndex, LineMeter>,
    pub(crate) admission: Admission,
    /// What probes have sent in this run.
    pub(crate) filler_bytes: u64,
    pub(crate) reports: LineReports,
}

impl LineState {
    pub(crate) fn meter(&mut self, path: PathIndex) -> &mut LineMeter {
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

    pub(crate) fn update_report(&mut self, path: PathIndex, ceiling: Option<u64>) {
        let settings = TransportSettings::default();
        let measured = self.meter(path).reported();
        let fit = self.admission.fit(measured.map(|measured| settings.stream_rate(measured.rate)));
        let count = |cameras: usize| u32::try_from(cameras).unwrap_or(u32::MAX);
        self.reports.update(
            clock::now(),
            path,
            proto::LineReport {
                measured_rate: measured.map_or(0, |measured| (8.0 * measured.rate) as u64),
                is_lower_bound: measured.is_some_and(|measured| measured.is_lower_bound),
                limit: ceiling.map(|ceiling| settings.line_rate_bits(ceiling as f64).round() as u64),
                wanted_rate: (8.0 * fit.wanted) as u64,
                cameras: count(fit.cameras),
                cameras_live: count(fit.live),
                cameras_in_full: count(fit.in_full),
            },
        );
    }
}
