//! Finds sites whose heartbeats arrive while their footage reaches no hub node. Pure.
//!
//! Such a site looks well in every other way, and if it has never had a session, no node knows of it at all.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use wire::SiteId;

/// Longer than it takes to reconnect, and for the node with the session to report it.
const TOLERANCE: Duration = Duration::from_secs(5);
/// A little more than the longest interval between heartbeats.
const HEARD_FOR: Duration = Duration::from_secs(11);

#[derive(Debug, Default)]
pub(super) struct StrandedSites(BTreeMap<SiteId, Heard>);

#[derive(Debug)]
struct Heard {
    /// The first heartbeat since the site was last known to have a session.
    first: Option<Instant>,
    last: Instant,
}

impl StrandedSites {
    pub(super) fn note_heartbeat(&mut self, site: &SiteId, now: Instant) {
        match self.0.get_mut(site).filter(|heard| now - heard.last <= HEARD_FOR) {
            Some(heard) => *heard = Heard { first: heard.first.or(Some(now)), last: now },
            None => drop(self.0.insert(site.clone(), Heard { first: Some(now), last: now })),
        }
    }

    pub(super) fn note_session(&mut self, site: &SiteId) {
        if let Some(heard) = self.0.get_mut(site) {
            heard.first = None;
        }
    }

    /// For how long the site has been stranded, if it is.
    pub(super) fn lasted(&self, site: &SiteId, now: Instant) -> Option<Duration> {
        let heard = self.0.get(site)?;
        let first = heard.first?;
        (heard.last - first >= TOLERANCE && now - heard.last <= HEARD_FOR).then(|| now - first)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The seconds at which a site counts as stranded.
    fn stranded(is_heard: impl Fn(u64) -> bool, has_session: impl Fn(u64) -> bool) -> Vec<u64> {
        let (began, site) = (wire::clock::now(), SiteId::new("shop-1").unwrap());
        let mut sites = StrandedSites::default();
        let is_stranded = |second: &u64| {
            let now = began + Duration::from_secs(*second);
            if is_heard(*second) {
                sites.note_heartbeat(&site, now);
            }
            if has_session(*second) {
                sites.note_session(&site);
            }
            sites.lasted(&site, now).is_some()
        };
        (0..60).filter(is_stranded).collect()
    }

    #[test]
    fn a_site_is_stranded_while_it_is_heard_without_a_session() {
        assert_eq!(stranded(|_| true, |second| second >= 9), [5, 6, 7, 8]);
        assert_eq!(stranded(|_| true, |second| !(20..28).contains(&second)), [25, 26, 27]);
        assert_eq!(stranded(|second| second < 7, |_| false), Vec::from_iter(5..=17));
    }

    #[test]
    fn a_site_that_reconnects_or_is_switched_off_is_not() {
        assert_eq!(stranded(|_| true, |second| second % 10 > 3), [0; 0]);
        assert_eq!(
            stranded(|second| !(21..40).contains(&second), |second| !(20..42).contains(&second)),
            [0; 0]
        );
    }
}
