//! Decides whether a group of processes may run on. Pure.

use std::time::Duration;

pub(crate) const PROCESSES_MAX: usize = 32;
pub(crate) const THREADS_MAX: u64 = 512;
pub(crate) const SCRATCH_BYTES_MAX: u64 = 16 << 20;
/// A group that was idle may use its share of this much time at once.
const SAVINGS_MAX: Duration = Duration::from_secs(4);

#[derive(Clone, Copy, Debug)]
pub struct Limits {
    pub memory_bytes: u64,
    /// Of one core.
    pub cpu_percent: u64,
}

/// What the living processes of a group have used.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Reading {
    pub(crate) processes: usize,
    pub(crate) threads: u64,
    pub(crate) memory_bytes: u64,
    pub(crate) scratch_bytes: u64,
    /// With the children that they have waited for.
    pub(crate) cpu: Duration,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct Usage {
    pub memory_bytes: u64,
    pub cpu: Duration,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Run,
    Pause,
    Kill(String),
}

pub(crate) struct Budget {
    limits: Limits,
    credit_s: f64,
    last: Reading,
    cpu: Duration,
}

impl Budget {
    pub(crate) fn new(limits: Limits) -> Self {
        Self { limits, credit_s: limits.earned_s(SAVINGS_MAX), last: Reading::default(), cpu: Duration::ZERO }
    }

    pub(crate) fn usage(&self) -> Usage {
        Usage { memory_bytes: self.last.memory_bytes, cpu: self.cpu }
    }

    pub(crate) fn judge(&mut self, reading: Reading, elapsed: Duration) -> Verdict {
        let (last, most) = (std::mem::replace(&mut self.last, reading), self.limits.memory_bytes);
        let used = reading.cpu.saturating_sub(last.cpu);
        self.cpu += used;
        self.credit_s += self.limits.earned_s(elapsed) - used.as_secs_f64();
        self.credit_s = self.credit_s.min(self.limits.earned_s(SAVINGS_MAX));
        // Between fork and exec, a process's memory counts twice.
        let is_too_large = reading.memory_bytes > if last.memory_bytes > most { most } else { 2 * most };
        if is_too_large {
            Verdict::Kill(format!(
                "used {} MB of memory, and memory_mb is {}",
                reading.memory_bytes >> 20,
                most >> 20
            ))
        } else if reading.processes > PROCESSES_MAX {
            Verdict::Kill(format!("had more than {PROCESSES_MAX} processes"))
        } else if reading.threads > THREADS_MAX {
            Verdict::Kill(format!("had more than {THREADS_MAX} threads"))
        } else if reading.scratch_bytes > SCRATCH_BYTES_MAX {
            Verdict::Kill(format!("had more than {} MB of temporary files", SCRATCH_BYTES_MAX >> 20))
        } else if self.credit_s < 0.0 {
            Verdict::Pause
        } else {
            Verdict::Run
        }
    }
}

impl Limits {
    fn earned_s(self, period: Duration) -> f64 {
        period.as_secs_f64() * self.cpu_percent as f64 / 100.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMITS: Limits = Limits { memory_bytes: 100 << 20, cpu_percent: 25 };
    const TICK: Duration = Duration::from_millis(250);

    #[test]
    fn a_group_that_would_use_four_cores_gets_its_share_however_long_it_was_idle() {
        let (mut budget, mut reading) = (Budget::new(LIMITS), Reading::default());
        assert_eq!(budget.judge(reading, Duration::from_secs(3600)), Verdict::Run);
        for _ in 0..4000 {
            if budget.judge(reading, TICK) == Verdict::Run {
                reading.cpu += 4 * TICK;
            }
        }
        assert!((250..=253).contains(&budget.usage().cpu.as_secs()), "{:?}", budget.usage());
    }

    #[test]
    fn memory_may_double_for_one_reading() {
        let mut budget = Budget::new(LIMITS);
        let mut is_killed = |megabytes: u64| {
            let reading = Reading { memory_bytes: megabytes << 20, ..Reading::default() };
            matches!(budget.judge(reading, TICK), Verdict::Kill(_))
        };
        assert_eq!(
            [90, 180, 90, 110, 110, 90, 201].map(&mut is_killed),
            [false, false, false, false, true, false, true]
        );
    }
}
