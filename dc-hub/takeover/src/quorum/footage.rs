//! Checks that footage arrives from hosts that claim to record for a site at their location. Runs on the node
//! that keeps the site's vault. Pure.
//!
//! A host with a slow line still delivers something, and a host without a connection sends no heartbeats. So
//! only hosts that claim to record but deliver nothing at all are distrusted.

use std::collections::BTreeMap;
use std::time::Duration;

use decide::control::{ControlCommand, ControlState, SiteRecord};
use decide::{BootInstant, HostId, SiteId};

/// A host is trusted for this long without any footage.
pub(super) const FOOTAGE_TIMEOUT: Duration = Duration::from_secs(60);
/// After this time a distrusted host is trusted again even if no footage has arrived, since it may not have
/// been asked to record.
const DISTRUST_DURATION: Duration = Duration::from_secs(3600);
/// After this time without a heartbeat, a host's claim begins anew.
const HEARTBEAT_GAP_MAX: Duration = Duration::from_secs(10);
/// A proposal that has no effect yet is repeated after this time.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// Whether a host that records has to deliver. A partner always records, but sends unasked only while the site's recorder
/// is lost, and only streams that the site sends live.
pub(super) fn is_due(state: &ControlState, site: &SiteId, host: &HostId) -> bool {
    let is_all_live = state.storage().policies.get(site).is_none_or(|delayed| delayed.is_empty());
    let is_asked = state.site(site).is_some_and(|known| known.wants_recording_by(host));
    state.partner_host(site) != Some(host) || (is_asked && is_all_live)
}

/// The claims of colocated hosts, for sites whose vault is on this node.
#[derive(Debug, Default)]
pub(super) struct FootageClaims(BTreeMap<(SiteId, HostId), Claim>);

#[derive(Debug)]
struct Claim {
    /// The host has claimed to record from `since` to `last` without a pause.
    since: BootInstant,
    last: BootInstant,
    /// Since when it has been distrusted, as far as this node knows.
    distrusted_since: Option<BootInstant>,
    proposed: Option<BootInstant>,
}

impl FootageClaims {
    /// Handles the claim of a host; `arrived` is when its last footage arrived. Returns a command to propose,
    /// if any.
    pub(super) fn handle_claim(
        &mut self,
        now: BootInstant,
        (name, site): (&SiteId, &SiteRecord),
        host: &HostId,
        records: bool,
        arrived: Option<BootInstant>,
    ) -> Option<ControlCommand> {
        let doubted = site.hosts_without_footage.contains(host);
        let key = (name.clone(), host.clone());
        if !records && !doubted {
            self.0.remove(&key);
            return None;
        }
        let new = || Claim { since: now, last: now, distrusted_since: None, proposed: None };
        let claim = self.0.entry(key).or_insert_with(new);
        if now.since(claim.last) > HEARTBEAT_GAP_MAX {
            claim.since = now;
        }
        claim.last = now;
        if claim.distrusted_since.is_some() && !doubted {
            claim.since = now; // believed again, for as long as anybody
        }
        claim.distrusted_since = doubted.then(|| claim.distrusted_since.unwrap_or(now));
        let wrong = match claim.distrusted_since {
            None => now.since(arrived.map_or(claim.since, |at| at.max(claim.since))) > FOOTAGE_TIMEOUT,
            Some(since) => now.since(since) > DISTRUST_DURATION || arrived.is_some_and(|at| at > since),
        };
        if !wrong || claim.proposed.is_some_and(|at| now.since(at) < RETRY_INTERVAL) {
            return None;
        }
        claim.proposed = Some(now);
        Some(ControlCommand::ReportFootage { site: name.clone(), host: host.clone(), arrives: doubted })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::quorum::colocated::tests::site as a_site;

    const S: Duration = Duration::from_secs(1);

    fn at(seconds: u32) -> BootInstant {
        BootInstant(1_000_000_000) + seconds * S
    }

    /// One machine, of which is asked each second of `from..to`; when something was proposed, and what.
    struct Checker {
        footage: FootageClaims,
        site: SiteRecord,
        name: SiteId,
        host: HostId,
    }

    impl Checker {
        fn new() -> Self {
            let (name, host) = (SiteId::new("shop-1").unwrap(), HostId::new("shop-2").unwrap());
            Self { footage: FootageClaims::default(), site: a_site(), name, host }
        }

        fn says(
            &mut self,
            records: bool,
            seconds: std::ops::Range<u32>,
            arrived: Option<u32>,
        ) -> Option<(u32, bool)> {
            seconds.into_iter().find_map(|second| {
                let arrived = arrived.map(at);
                let command = self.footage.handle_claim(
                    at(second),
                    (&self.name, &self.site),
                    &self.host,
                    records,
                    arrived,
                );
                match command? {
                    ControlCommand::ReportFootage { arrives, .. } => {
                        match arrives {
                            true => self.site.hosts_without_footage.remove(&self.host),
                            false => self.site.hosts_without_footage.insert(self.host.clone()),
                        };
                        Some((second, arrives))
                    }
                    other => panic!("{other:?}"),
                }
            })
        }
    }

    #[test]
    fn a_recording_host_has_a_minute_to_deliver_footage() {
        let mut checker = Checker::new();
        assert_eq!(checker.says(true, 0..30, None), None);
        assert_eq!(checker.says(true, 30..90, Some(30)), None, "something came");
        assert_eq!(checker.says(true, 90..200, Some(30)), Some((91, false)));
        assert_eq!(checker.says(true, 92..200, Some(30)), None, "once");
        assert_eq!(checker.says(true, 201..300, Some(201)), Some((201, true)), "something comes again");
        assert_eq!(checker.says(true, 202..400, Some(201)), Some((263, false)));
        // It no longer has to record, so it can't prove that it does.
        assert_eq!(checker.says(false, 264..5_000, Some(201)), Some((264 + 3_601, true)));
    }

    #[test]
    fn no_footage_is_expected_from_an_idle_or_silent_host() {
        let mut checker = Checker::new();
        assert_eq!(checker.says(false, 0..500, None), None);
        assert_eq!(checker.says(true, 500..555, None), None);
        assert_eq!(checker.says(true, 600..655, None), None, "it was silent, and began anew");
    }
}
