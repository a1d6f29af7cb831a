//! How long a subscription lives, and when and how it is renewed. Pure.

use std::time::{Duration, Instant};

use events::Now;
use jiff::Timestamp;

use super::super::xml::Element;

/// How long a subscription should outlive its last renewal.
pub(super) const ASKED: Duration = Duration::from_secs(60);
const GRANTED_MIN: Duration = Duration::from_secs(2);

/// How its end is asked for. A device has to understand each form, but some don't.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Term {
    Relative,
    Absolute,
    /// The device chooses. Only a new subscription can leave it to the device.
    Unstated,
}

pub(super) struct Lease {
    term: Term,
    /// Once to the other form, and once back.
    swaps_left: u8,
    /// Of the clock that dates the subscription. It isn't always the device's.
    clock_offset_s: i64,
    granted: Duration,
    renew_at: Instant,
}

impl Lease {
    pub(super) fn new(term: Term, clock_offset_s: i64, now: Now) -> Self {
        Self { term, swaps_left: 2, clock_offset_s, granted: ASKED, renew_at: now.instant }
    }

    pub(super) fn first_end(&self, now: Now) -> Option<String> {
        (self.term != Term::Unstated).then(|| self.next_end(now))
    }

    pub(super) fn next_end(&self, now: Now) -> String {
        if self.term != Term::Absolute {
            return format!("PT{}S", ASKED.as_secs());
        }
        let end_s = seconds(now) + self.clock_offset_s + ASKED.as_secs().cast_signed();
        Timestamp::from_second(end_s).unwrap_or_default().to_string()
    }

    pub(super) fn granted(&self) -> Duration {
        self.granted
    }

    pub(super) fn is_due(&self, at: Instant) -> bool {
        at >= self.renew_at
    }

    /// Takes the answer to a subscription or a renewal, which need not say what time it is.
    pub(super) fn grant(&mut self, answer: &Element, now: Now) {
        let time_s = |name: &str| answer.time(name).map(Timestamp::as_second);
        self.clock_offset_s = time_s("CurrentTime").map_or(self.clock_offset_s, |time| time - seconds(now));
        let granted_s = time_s("TerminationTime").map(|end| end - seconds(now) - self.clock_offset_s);
        let granted = granted_s.filter(|granted| *granted > 0).map(i64::unsigned_abs);
        self.granted = granted.map_or(ASKED, Duration::from_secs).clamp(GRANTED_MIN, ASKED);
        self.renew_at = now.instant + self.granted / 2;
        // It hasn't understood the form. An end that is long past is only in the wrong time zone.
        if granted_s.is_some_and(|granted| (-30..=0).contains(&granted)) {
            self.swap(now);
        }
    }

    /// Many devices know no renewal, and extend a subscription with each pull.
    pub(super) fn refuse(&mut self, is_about_term: bool, now: Now) {
        self.renew_at = now.instant + self.granted / 2;
        if is_about_term || (self.term == Term::Absolute && self.swaps_left == 1) {
            self.swap(now);
        }
    }

    /// A renewal got no answer. The next comes before the subscription ends.
    pub(super) fn miss(&mut self, now: Now) {
        self.renew_at = now.instant + self.granted / 8;
    }

    fn swap(&mut self, now: Now) {
        if let Some(left) = self.swaps_left.checked_sub(1) {
            self.term = if self.term == Term::Absolute { Term::Relative } else { Term::Absolute };
            (self.swaps_left, self.renew_at) = (left, now.instant);
        }
    }
}

fn seconds(now: Now) -> i64 {
    now.wall.0 / 1_000_000
}

#[cfg(test)]
mod tests {
    use wire::UnixMicros;

    use super::super::super::xml::tests::xml;
    use super::*;

    fn now() -> Now {
        Now { wall: UnixMicros(0), instant: wire::clock::now() }
    }

    fn answer(current: &str, end: &str) -> Element {
        xml(&format!(
            "<CurrentTime>1970-01-01T{current}</CurrentTime><TerminationTime>1970-01-01T{end}</TerminationTime>"
        ))
    }

    #[test]
    fn it_is_renewed_after_half_of_what_was_granted() {
        let now = now();
        for (current, end, renewed_after_s) in [
            ("05:00:00Z", "05:00:10Z", 5),
            ("05:00:00", "05:00:10.5", 5),
            ("05:00:00Z", "06:00:10+01:00", 5),
            ("missing", "01:00:20Z", 10),
            ("05:00:00Z", "09:00:00Z", 30),
            ("05:00:00Z", "04:01:00Z", 30),
            ("05:00:00Z", "missing", 30),
        ] {
            let mut lease = Lease::new(Term::Relative, 3600, now);
            lease.grant(&answer(current, end), now);
            assert_eq!((lease.renew_at - now.instant).as_secs(), renewed_after_s, "{current} {end}");
            assert_eq!(lease.next_end(now), "PT60S");
        }
    }

    #[test]
    fn a_form_that_is_not_understood_is_changed_at_once_but_not_for_ever() {
        let (now, nothing) = (now(), answer("05:00:00Z", "05:00:00Z"));
        let mut lease = Lease::new(Term::Relative, 0, now);
        let next = |lease: &Lease| (lease.is_due(now.instant), lease.next_end(now));
        lease.refuse(false, now);
        assert_eq!(next(&lease), (false, "PT60S".to_owned()));
        lease.grant(&nothing, now);
        assert_eq!(next(&lease), (true, "1970-01-01T05:01:00Z".to_owned()));
        lease.refuse(false, now);
        assert_eq!(next(&lease), (true, "PT60S".to_owned()));
        lease.grant(&nothing, now);
        assert_eq!(next(&lease), (false, "PT60S".to_owned()));
    }

    #[test]
    fn a_renewal_without_an_answer_is_repeated_in_time() {
        let now = now();
        let mut lease = Lease::new(Term::Relative, 0, now);
        lease.miss(now);
        assert!(!lease.is_due(now.instant) && lease.is_due(now.instant + ASKED / 4));
    }
}
