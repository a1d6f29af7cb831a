//! What this node knows of sites at first hand.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use api::status::{Interruption, SiteLink};
use cluster::cameras::RecordingSnapshot;
use cluster::sites::SiteState;
use decide::control::{ControlState, SiteRecord, StandbyTier};
use decide::recording::RecordedBy;
use serve::FootageSummary;
use wire::{ReplicationMode, SiteId};

use super::HubView;
use super::merge::never_connected;
use super::report::{SiteReport, SiteReports};

/// Longer than it takes to reconnect, and for another node to pass on a heartbeat.
const UNHEARD_TOLERANCE: Duration = Duration::from_secs(5);

impl HubView {
    /// `heard` is `None` if the site hasn't been heard since this node started.
    pub(super) fn own_link(
        &self,
        site: &SiteId,
        heard: Option<SiteState>,
        state: &ControlState,
        snapshot: &RecordingSnapshot,
    ) -> SiteLink {
        let had_session = heard.as_ref().is_some_and(SiteState::had_session);
        let contact = heard.as_ref().map_or(snapshot.began, |heard| heard.last_contact.max(snapshot.began));
        let mut link = heard.map(SiteLink::from).unwrap_or_default();
        if !had_session && link.detail.is_empty() {
            link.detail = never_connected().detail;
        }
        if state.site(site).and_then(|site| site.vault).is_some_and(|keeper| keeper != self.relay.me()) {
            return link;
        }
        // Other nodes hear it. That shows a broken path well before the session times out.
        let cameras = snapshot.sites.get(site).into_iter().flat_map(BTreeMap::values);
        let mut recorded = cameras
            .filter(|camera| camera.recorded_by == RecordedBy::Site)
            .filter_map(|camera| camera.last_durable);
        let since = match state.site(site).is_some_and(is_only_recorder)
            && state.partner_of(site).is_none()
            && recorded.any(|at| at > contact + UNHEARD_TOLERANCE)
        {
            true => Some(snapshot.wall(contact)),
            false if link.connected => None,
            false => self.downlink.sites.stranded_for(site).map(|lasted| wire::clock::wall() - lasted),
        };
        let Some(since) = since else { return link };
        SiteLink {
            connected: false,
            transport: None,
            interruption: Some(Interruption::Stranded),
            since_us: if had_session && !link.connected { link.since_us } else { since },
            detail: "its heartbeats arrive, but its footage doesn't. `holdfast status` at the site says why"
                .to_owned(),
            ..link
        }
    }

    /// Reports with nothing but the footage.
    pub(super) fn own_footage(&self) -> BTreeMap<SiteId, SiteReport> {
        let (state, me) = (self.quorum.log().state(), self.relay.me());
        let has_store = self.downlink.keeping().has_store();
        let ledgers = self.downlink.vault.archive().map_ledgers(|ledger, record| {
            let site = record.site().ok()?;
            // Every full node knows what is in the store, but only one may count it.
            let counts_store =
                state.site(&site).and_then(|site| site.vault).is_none_or(|keeper| keeper == me);
            let footage = FootageSummary { bytes: record.pending_bytes(), ..FootageSummary::of(record) };
            let is_forwarded = record.is_from_local_standby() && !record.has_pending_entries();
            let stored = (counts_store && has_store).then_some(record.in_store.stored_bytes);
            (!has_store || counts_store || footage.bytes > 0)
                .then(|| (site, ledger.stream.clone(), footage, is_forwarded, stored))
        });
        let mut reports: BTreeMap<SiteId, SiteReport> = BTreeMap::new();
        for (site, stream, footage, is_forwarded, stored) in ledgers {
            let report = reports.entry(site).or_default();
            if let Some(stored) = stored {
                *report.stored_bytes.entry(stream.clone()).or_default() += stored;
            }
            report.footage.entry(stream).or_default().add(&footage);
            report.forwarded_bytes += if is_forwarded { footage.bytes } else { 0 };
        }
        reports
    }

    pub(super) fn own_reports(&self, state: &ControlState) -> SiteReports {
        let (mut reports, snapshot, me) =
            (self.own_footage(), self.quorum.cameras().latest(), self.relay.me());
        let keeper = |site: &SiteId| state.site(site).and_then(|site| site.vault);
        let heard = self
            .downlink
            .sites
            .heard(|site, heard| heard.connected || keeper(site).is_none_or(|node| node == me));
        let kept = state.sites().keys().filter(|site| keeper(site) == Some(me));
        let mut sites: BTreeMap<_, _> = kept.map(|site| (site.clone(), None)).collect();
        sites.extend(heard.into_iter().map(|(site, heard)| (site, Some(heard))));
        for (site, heard) in sites {
            let (link, policies) =
                (self.own_link(&site, heard, state, &snapshot), self.downlink.policies.of(&site));
            let delayed = policies.iter().filter(|(_, policy)| policy.replicate != ReplicationMode::Live);
            let report = reports.entry(site).or_default();
            report.link = Some(link);
            report.policies =
                delayed.map(|(stream, policy)| (stream.clone(), policy.replicate.announced())).collect();
            report.around_events = policies.sent_around_events().cloned().collect();
        }
        for (camera, known) in self.quorum.own_standby_cameras().iter() {
            if let Ok(site) = SiteId::new(camera.site()) {
                reports.entry(site).or_default().protection.insert(camera.clone(), known.clone());
            }
        }
        for (site, pair) in self.heard_pairs(state, &snapshot) {
            reports.entry(site).or_default().pair = Some(pair);
        }
        for (site, uploads) in self.own_uploads(state) {
            reports.entry(site).or_default().uploads = Some(uploads);
        }
        // Gateways connect to the voters.
        for site in state.sites().keys().filter(|_| state.membership().contains(me)) {
            let gateways = self.downlink.gateways.statuses(state, site);
            if !gateways.is_empty() {
                reports.entry(site.clone()).or_default().gateways = gateways;
            }
        }
        shared(reports)
    }
}

/// Whether new footage of the site's cameras proves that its own recorder was heard.
fn is_only_recorder(site: &SiteRecord) -> bool {
    let has_helpers = site.spec.tier == StandbyTier::Hot || !site.colocated_hosts.is_empty();
    site.authority.standby_host().is_none() && site.assisted.is_empty() && !has_helpers
}

pub(super) fn shared(reports: BTreeMap<SiteId, SiteReport>) -> SiteReports {
    reports.into_iter().map(|(site, report)| (site, Arc::new(report))).collect()
}
