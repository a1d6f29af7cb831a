//! Requests for a pass that arrive from the hub.

use wire::proto::{ScrubReport, ScrubRequest};

use super::ScrubStatus;

impl ScrubStatus {
    /// Starts a pass if requested, and returns the status.
    pub fn answer(&self, request: &ScrubRequest) -> ScrubReport {
        if request.begin {
            tracing::info!(
                target: "archive::scrub::hub_request",
                "starting a scrub (checksum verification) of the whole archive, as requested at the hub"
            );
            self.ask();
        }
        let shown = self.snapshot();
        ScrubReport {
            number: request.number,
            read_segments: shown.totals.read_segments,
            read_bytes: shown.totals.read_bytes,
            bad: shown.totals.bad,
            missing: shown.totals.missing,
            failing: shown.totals.failing,
            repaired: shown.totals.repaired,
            given_up: shown.totals.given_up,
            wanted: shown.wanted + shown.away,
            asked: shown.asked,
            pass_segments: shown.pass_segments,
            pass_bytes: shown.pass_bytes,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn starts_a_pass_only_if_requested_and_echoes_the_request_number() {
        let status = ScrubStatus::default();
        let report = status.answer(&ScrubRequest { number: 7, begin: false });
        assert!(report.number == 7 && !report.asked && !status.take_request());
        let report = status.answer(&ScrubRequest { number: 8, begin: true });
        assert!(report.number == 8 && report.asked && status.take_request());
    }
}
