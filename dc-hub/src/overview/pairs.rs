//! The state of each pair. A node that doesn't hear a partner shows what one that does has found.

use std::collections::BTreeMap;

use api::pairs::{Pair, PairFacts, PairState};
use catalog::settings::PartnerSettings;
use decide::control::{ControlState, SiteRecord};
use decide::recording::RecordedBy;
use wire::SiteId;
use wire::holds::Digest;

use super::report::{HeardPair, SiteReports};
use super::{HubView, Moment};
use crate::fleet::cameras::RecordingSnapshot;

impl HubView {
    /// Sorted by site. Also those that wait for their partner, but none of sites that are removed or haven't joined.
    pub(crate) fn pairs(&self) -> Vec<Pair> {
        let Moment { nodes, state, snapshot, .. } = self.moment(SiteReports::new());
        let in_service = state.sites().iter().filter(|(_, known)| known.removed.is_none());
        let pairs = in_service.filter_map(|(site, _)| {
            let settings = state.planned_partner(site)?;
            let own = self.own_pair(site, settings, &state, &snapshot);
            let told = || nodes.heard_pair(site, settings).filter(|_| state.partner_of(site).is_some());
            Some(match own.hears_partner {
                true => own.pair,
                false => told().cloned().unwrap_or(own.pair),
            })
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
        let too_old = [site, partner].into_iter().find(|one| sites.is_too_old_to_pair(one));
        let obstacle = match state.site(partner) {
            None => Some(format!("{partner} hasn't joined this hub")),
            Some(_) if !is_in_force => Some(format!("{partner} is out of service")),
            Some(_) => {
                too_old.map(|old| format!("{old} runs a version that can't be one of a pair: update it"))
            }
        };
        let lacks_holds = |known: &SiteRecord, confirmed: &[u8]| {
            known.holds.values().any(|hold| hold.is_in_force())
                && Digest::from_bytes(confirmed) != Some(state.holds_digest(known))
        };
        if let Some(obstacle) = obstacle {
            (pair.state, pair.description) = (PairState::Incomplete, obstacle);
        } else if known.zip(report.as_ref()).is_some_and(|(known, report)| lacks_holds(known, &report.holds))
        {
            pair.description += &format!("; {partner} hasn't confirmed the holds of {site}");
        }
        OwnPair { pair, hears_partner: report.is_some() }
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
        RecordedBy::Nobody(_) => Some(false),
        RecordedBy::Standby(_) => is_accounted_for.then_some(false),
        RecordedBy::Unknown(_) => None,
    };
    let cameras = snapshot.sites.get(site).into_iter().flatten();
    cameras.map(|(id, camera)| (id.local().to_owned(), records(&camera.recorded_by))).collect()
}
