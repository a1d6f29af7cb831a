//! The state of each pair. A node that doesn't hear a partner shows what one that does has found.

use std::collections::BTreeMap;
use std::time::Duration;

use api::pairs::{Pair, PairFacts, PairState, PairTrouble};
use catalog::settings::PartnerSettings;
use cluster::boot;
use cluster::cameras::RecordingSnapshot;
use decide::control::{ControlState, SiteRecord};
use decide::recording::RecordedBy;
use wire::holds::Digest;
use wire::proto::ColocatedSiteReport;
use wire::{SegmentNumber, SiteId};

use super::report::{HeardPair, SiteReports};
use super::{HubView, Moment};

/// A partner can't deliver if nothing has arrived for this long, and the keeper is this many segments behind.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(30);
const SEGMENTS_BEHIND_MAX: u64 = 3;

impl HubView {
    /// Sorted by site. Also those that wait for their partner, but none of sites that are removed or haven't joined.
    pub(crate) fn pairs(&self) -> Vec<Pair> {
        let Moment { nodes, state, snapshot, .. } = self.moment(SiteReports::new());
        let in_service = state.sites().iter().filter(|(_, known)| known.removed.is_none());
        let pairs = in_service.filter_map(|(site, _)| {
            let settings = state.planned_partner(site)?;
            let own = self.own_pair(site, settings, &state, &snapshot);
            let told = || nodes.heard_pair(site, settings).filter(|_| state.partner_of(site).is_some());
            let mut pair = match own.hears_partner {
                true => own.pair,
                false => told().cloned().unwrap_or(own.pair),
            };
            // Only the keeper knows.
            let keeper =
                nodes.up().find(|(node, _)| state.site(site).is_some_and(|known| known.vault == Some(*node)));
            let heard = keeper.and_then(|(_, node)| node.sites.get(site)?.pair.as_ref());
            let heard = heard.filter(|heard| heard.settings == *settings);
            if heard.is_some_and(|heard| heard.pair.troubles.contains(&PairTrouble::CopyDoesNotArrive)) {
                pair.add_trouble(PairTrouble::CopyDoesNotArrive);
            }
            Some(pair)
        });
        pairs.collect()
    }

    /// Those whose partner this node hears.
    pub(super) fn heard_pairs(
        &self,
        state: &ControlState,
        snapshot: &RecordingSnapshot,
    ) -> Vec<(SiteId, HeardPair)> {
        let heard = state.pairs().filter_map(|(site, settings)| {
            let OwnPair { pair, hears_partner } = self.own_pair(site, settings, state, snapshot);
            hears_partner.then(|| (site.clone(), HeardPair { settings: settings.clone(), pair }))
        });
        heard.collect()
    }

    fn own_pair(
        &self,
        site: &SiteId,
        settings: &PartnerSettings,
        state: &ControlState,
        snapshot: &RecordingSnapshot,
    ) -> OwnPair {
        let (sites, partner, known) = (&self.downlink.sites, &settings.site, state.site(site));
        let (is_heard, is_in_force) = (sites.is_heard(site), state.partner_of(site).is_some());
        let report = sites.partner_report(partner, site).filter(|_| is_in_force);
        let offer = self.downlink.intake.site_authority.offer_of(site).filter(|_| is_heard);
        let is_replaced =
            known.is_some_and(|known| known.is_taken_over() || !known.trusts(known.certificate));
        let facts = PairFacts {
            site: site.as_str(),
            settings,
            at_site: at_site(snapshot, site, is_heard || is_replaced),
            offer: offer.as_ref(),
            report: report.as_deref(),
        };
        let mut pair = facts.assess();
        let obstacle = match state.site(partner) {
            None => Some(format!("{partner} hasn't joined this hub")),
            Some(_) if !is_in_force => Some(format!("{partner} is out of service")),
            Some(_) => None,
        };
        let lacks_holds = |known: &SiteRecord, confirmed: &[u8]| {
            !state.holds_in_force(site).is_empty()
                && Digest::from_bytes(confirmed) != Some(state.holds_digest(known))
        };
        if let Some(obstacle) = obstacle {
            (pair.state, pair.description) = (PairState::Incomplete, obstacle);
        } else if let Some((known, report)) = known.zip(report.as_ref()) {
            if known.vault == Some(self.relay.me()) && !self.does_copy_arrive(state, site, report) {
                pair.add_trouble(PairTrouble::CopyDoesNotArrive);
            }
            if lacks_holds(known, &report.holds) {
                pair.add_trouble(PairTrouble::HoldsUnconfirmed);
            }
        }
        OwnPair { pair, hears_partner: report.is_some() }
    }

    /// At the site's keeper. A partner sends the entry of each segment, also in calm times.
    fn does_copy_arrive(&self, state: &ControlState, site: &SiteId, report: &ColocatedSiteReport) -> bool {
        let arrived = state.partner_host(site).and_then(|host| self.downlink.sites.last_footage(site, host));
        if arrived.is_some_and(|at| boot().since(at) < DELIVERY_TIMEOUT) {
            return true;
        }
        let due = report.cameras.iter().filter_map(|camera| {
            Some((camera.recorder.as_ref()?.segment.checked_sub(SEGMENTS_BEHIND_MAX)?, &camera.id))
        });
        let Some((number, camera)) = due.max() else { return true };
        let archive = self.downlink.vault.archive();
        let ledgers = archive.map_site_ledgers(site, |ledger, _| {
            (ledger.origin.0[..] == report.origin[..] && ledger.stream.camera() == camera)
                .then(|| ledger.clone())
        });
        ledgers.iter().any(|ledger| matches!(archive.seq_of(ledger, SegmentNumber(number)), Ok(Some(_))))
    }
}

struct OwnPair {
    pair: Pair,
    hears_partner: bool,
}

/// Whether the site's own recorder records each camera. That another does proves nothing about one that is merely silent,
/// so it counts only if the recorder `is_accounted_for`: heard, or known to be lost.
fn at_site(
    snapshot: &RecordingSnapshot,
    site: &SiteId,
    is_accounted_for: bool,
) -> BTreeMap<String, Option<bool>> {
    let records = |by: &RecordedBy| match by {
        RecordedBy::Site => Some(true),
        RecordedBy::Nobody(why) => Some(by.is_not_scheduled() && !why.is_at_standby()),
        RecordedBy::Standby(_) => is_accounted_for.then_some(false),
        RecordedBy::Unknown(_) => None,
    };
    let cameras = snapshot.sites.get(site).into_iter().flatten();
    cameras.map(|(id, camera)| (id.local().to_owned(), records(&camera.recorded_by))).collect()
}
