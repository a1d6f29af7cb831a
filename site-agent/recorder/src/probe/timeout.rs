//! How long a probe waits for a camera's answer. Pure.

use std::time::Duration;

/// An answer counts as missing if it is this much later than usual, so that a broken network path is noticed within a second.
pub const TIMEOUT: Duration = Duration::from_millis(500);
/// The longest round trip that timeouts follow. With more, a cut that silences a recorder could hide between two answers.
pub const ROUND_TRIP_MAX: Duration = Duration::from_millis(1_250);
/// One of so many probes of a silent camera allows for the longest round trip, since the line may have become slower.
const PATIENT_EVERY: u32 = 8;

/// The timeout of one camera's probes, which follows the time that its answers take.
#[derive(Default)]
pub(super) struct ProbeTimeout {
    usual: Duration,
    missed: u32,
}

impl ProbeTimeout {
    pub(super) fn limit(&self, is_connected: bool) -> Duration {
        match self.missed % PATIENT_EVERY {
            1 => TIMEOUT + 2 * ROUND_TRIP_MAX,
            _ if is_connected => TIMEOUT + self.usual,
            _ => TIMEOUT + 2 * self.usual,
        }
    }

    /// `took` is `None` if there was no answer.
    pub(super) fn handle_result(&mut self, took: Option<Duration>) {
        *self = match took {
            Some(took) => Self { usual: took.max(self.usual / 2).min(ROUND_TRIP_MAX), missed: 0 },
            None => Self { usual: self.usual, missed: self.missed.wrapping_add(1) },
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slower_line_costs_one_answer_and_a_faster_one_shortens_the_wait_again() {
        let mut timeout = ProbeTimeout::default();
        let mut missed = |round_trip_ms| {
            let probe = |_: &u32| {
                let took =
                    Some(Duration::from_millis(round_trip_ms)).filter(|took| *took <= timeout.limit(true));
                timeout.handle_result(took);
                took.is_none()
            };
            (0..20).filter(probe).count()
        };
        assert_eq!([missed(20), missed(600), missed(1_200), missed(20)], [0, 1, 1, 0]);
        assert_eq!(timeout.limit(true), Duration::from_millis(520));
    }
}
