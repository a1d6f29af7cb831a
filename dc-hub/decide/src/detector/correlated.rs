//! Detects that many sites fell silent at once: more likely a network problem than as many failed recorders.

use std::time::Duration;

use crate::time::BootInstant;

/// The thresholds from which the silence of several sites counts as one event. All of them must be met.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CorrelatedSilenceThresholds {
    /// The least number of sites that must have fallen silent.
    pub sites_min: usize,
    /// The least share of all sites that must have fallen silent, in percent.
    pub percent_min: usize,
    /// The time within which those sites must have fallen silent.
    pub window: Duration,
}

impl Default for CorrelatedSilenceThresholds {
    fn default() -> Self {
        Self { sites_min: 3, percent_min: 20, window: Duration::from_secs(30) }
    }
}

impl CorrelatedSilenceThresholds {
    /// Whether the recorder that fell silent at `pivot` did so together with so many others that it is one event. `silent_since` has
    /// the times of the last heartbeats of all silent recorders, sorted.
    pub fn is_correlated(
        &self,
        pivot: BootInstant,
        silent_since: &[BootInstant],
        total_sites: usize,
    ) -> bool {
        assert!(silent_since.is_sorted());
        // The window with the most recorders begins with one of the last heartbeats.
        let mut end = 0;
        silent_since.iter().enumerate().any(|(begin, from)| {
            while silent_since.get(end).is_some_and(|at| at.since(*from) <= self.window) {
                end += 1;
            }
            *from <= pivot && pivot.since(*from) <= self.window && self.is_many(end - begin, total_sites)
        })
    }

    /// Whether two recorders fell silent within the window.
    pub fn within_window(&self, one: BootInstant, other: BootInstant) -> bool {
        one.since(other).max(other.since(one)) <= self.window
    }

    fn is_many(&self, sites: usize, total_sites: usize) -> bool {
        sites >= self.sites_min && sites * 100 >= total_sites * self.percent_min
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn together(at_s: &[u64], pivot_s: u64, total_sites: usize) -> bool {
        let silent_since: Vec<BootInstant> = at_s.iter().map(|s| BootInstant(s * 1_000_000)).collect();
        CorrelatedSilenceThresholds::default().is_correlated(
            BootInstant(pivot_s * 1_000_000),
            &silent_since,
            total_sites,
        )
    }

    #[test]
    fn a_mass_outage_needs_three_sites_and_a_fifth_within_30_seconds() {
        assert!(together(&[100, 110, 120], 110, 15));
        assert!(!together(&[100, 110], 110, 2), "two are no crowd, however small the fleet");
        assert!(!together(&[100, 110, 120], 110, 16), "three of sixteen are less than a fifth");
        assert!(!together(&[100, 115, 131], 115, 3), "31 s from first to last");
        assert!(!together(&[100, 130, 131], 130, 3));
        assert!(together(&[101, 130, 131], 130, 3));
        assert!(together(&[10, 101, 130, 131], 101, 3));
    }

    #[test]
    fn much_earlier_silences_are_not_correlated() {
        assert!(!together(&[10, 20, 1_000], 1_000, 3));
        assert!(!together(&[10, 20, 30, 1_000], 1_000, 3), "a crowd, but not with this one");
    }
}
