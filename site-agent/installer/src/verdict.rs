//! Whether the new version works.

use std::collections::BTreeSet;
use std::time::Duration;

use update::Health;

/// For how long the agent must work without a break. The hub's `stable_after_update` is longer, so that the standby still records.
const STEADY: Duration = Duration::from_secs(15);
/// An older report comes from an agent that is stuck.
const REPORT_AGE_MAX_US: u64 = 5_000_000;

/// What systemd and the agent say at one moment.
#[derive(Clone, Debug, Default)]
pub(crate) struct Look {
    pub(crate) boot_us: u64,
    pub(crate) invocation: String,
    /// Since the installer has started it.
    pub(crate) has_ended: bool,
    pub(crate) report: Option<Health>,
}

impl Look {
    /// Only what the present run of the agent has said just now counts.
    pub(crate) fn health(&self) -> Option<&Health> {
        let is_fresh = |at: u64| at.abs_diff(self.boot_us) <= REPORT_AGE_MAX_US;
        let report = self.report.as_ref().filter(|_| !self.invocation.is_empty());
        report.filter(|health| health.invocation == self.invocation && is_fresh(health.boot_us))
    }
}

pub(crate) struct Trial<'a> {
    recorded_before: &'a BTreeSet<String>,
    length_max: Duration,
    /// When the agent last lacked something.
    lacked_at: Duration,
    lack: String,
}

impl<'a> Trial<'a> {
    pub(crate) fn new(recorded_before: &'a BTreeSet<String>, length_max: Duration) -> Self {
        Self { recorded_before, length_max, lacked_at: Duration::ZERO, lack: "didn't start".to_owned() }
    }

    /// `None` while it is open. `elapsed` counts from the start of the agent.
    pub(crate) fn judge(&mut self, elapsed: Duration, look: &Look) -> Option<Result<(), String>> {
        if look.has_ended {
            let why = "the new agent didn't start, or ended; `journalctl -u site-agent` at the site says why";
            return Some(Err(why.to_owned()));
        }
        if let Some(lack) = self.lack_in(look) {
            (self.lacked_at, self.lack) = (elapsed, lack);
        }
        if elapsed >= self.lacked_at + STEADY {
            return Some(Ok(()));
        }
        let seconds = self.length_max.as_secs();
        (elapsed >= self.length_max).then(|| Err(format!("within {seconds} s, the new agent {}", self.lack)))
    }

    fn lack_in(&self, look: &Look) -> Option<String> {
        let Some(health) = look.health() else { return Some("didn't start, or was stuck".to_owned()) };
        let missing: Vec<_> =
            self.recorded_before.difference(&health.recording).map(String::as_str).collect();
        if !missing.is_empty() {
            return Some(format!("didn't record {}", missing.join(", ")));
        }
        (!health.is_connected).then(|| "didn't stay connected to the hub".to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The second of the verdict, and the verdict, for an agent that works except for what `change` does in each second.
    fn verdict(change: impl Fn(u64, &mut Look, &mut Health)) -> (u64, Result<(), String>) {
        let before: BTreeSet<_> = ["door/main", "till/main"].map(String::from).into();
        let mut trial = Trial::new(&before, Duration::from_secs(300));
        let judge = |second: u64| {
            let (boot_us, invocation) = (second * 1_000_000, "new".to_owned());
            let mut look = Look { boot_us, invocation: invocation.clone(), ..Look::default() };
            let mut health = Health {
                invocation,
                boot_us,
                is_connected: true,
                is_starting: false,
                recording: before.clone(),
            };
            change(second, &mut look, &mut health);
            look.report = Some(health);
            Some((second, trial.judge(Duration::from_secs(second), &look)?))
        };
        (0..1_000).find_map(judge).unwrap()
    }

    #[test]
    fn an_agent_passes_once_it_has_worked_for_a_while() {
        assert_eq!(verdict(|_, _, _| {}), (15, Ok(())));
        assert_eq!(verdict(|second, _, health| health.is_connected = second > 100), (115, Ok(())));
    }

    #[test]
    fn each_lack_fails_the_trial_and_is_named() {
        let fails = |at: u64, words: &str, (second, verdict): (u64, Result<(), String>)| {
            assert!(
                second == at && verdict.as_ref().is_err_and(|why| why.contains(words)),
                "{second} {verdict:?}"
            );
        };
        fails(9, "or ended", verdict(|second, look, _| look.has_ended = second == 9));
        fails(300, "didn't record till/main", verdict(|_, _, health| drop(health.recording.pop_last())));
        fails(
            300,
            "connected to the hub",
            verdict(|second, _, health| health.is_connected = second % 10 > 0),
        );
        fails(300, "didn't start", verdict(|_, _, health| health.invocation = "earlier".to_owned()));
        fails(300, "stuck", verdict(|_, _, health| health.boot_us = health.boot_us.min(3_000_000)));
    }
}
