//! The hub state that is sent to each site: the voters, the node with its vault, whether a standby has authority, and more.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use anyhow::{bail, ensure};
use bytes::Bytes;
use control_log::{ControlLog, Member};
use decide::control::{ControlState, Drill, DrillKind, HostKind, SiteRecord, StandbyTier};
use decide::{CameraId, HostId, NodeId, SiteId};
use parking_lot::Mutex;
use tokio::sync::watch;
use wire::signing::Signer;
use wire::time::rfc3339_seconds;
use wire::transport::{CERTIFICATE_BACKDATE, CertificateSubject, GatewayCertificate, SiteCertificate};
use wire::{UnixMicros, proto};

use super::pairs::{PairRelay, access_to};
use crate::heartbeats::SiteAuthoritySource;

/// Each site's standing, derived from the control log.
#[derive(Debug)]
pub struct SiteAuthorityView {
    own: String,
    signer: Signer,
    known: Mutex<StandingsState>,
}

#[derive(Debug, Default)]
struct StandingsState {
    /// Why no site is accepted here; `None` once this node knows its control log.
    not_ready: Option<String>,
    state: Arc<ControlState>,
    members: BTreeMap<NodeId, Member>,
    /// The cameras that standbys record, by their last heartbeats.
    recorded: BTreeMap<SiteId, BTreeSet<CameraId>>,
    /// What sites' machines have to do for other sites, by host.
    hosting: BTreeMap<HostId, Vec<proto::Hosting>>,
    pairs: PairRelay,
    /// Wakes the connections of each site that has shown a valid certificate.
    changes: BTreeMap<SiteId, watch::Sender<u64>>,
}

impl StandingsState {
    fn notify(&self, site: &SiteId) {
        if let Some(changes) = self.changes.get(site) {
            changes.send_modify(|count| *count += 1);
        }
    }

    fn notify_all(&self) {
        self.changes.keys().for_each(|site| self.notify(site));
    }
}

impl SiteAuthorityView {
    /// For a node that doesn't know its control log yet and accepts no sites.
    pub fn new(own: &str) -> Self {
        let closed = format!(
            "hub node {own} doesn't have its control log yet: it is waiting for the other nodes, or to be added to the hub"
        );
        let known = Mutex::new(StandingsState { not_ready: Some(closed), ..StandingsState::default() });
        Self { own: own.to_owned(), signer: Signer::default(), known }
    }

    /// It learns of each revocation before a connection does, so it gives no receipt for a machine that is shut out.
    #[must_use]
    pub fn with_signer(self, signer: Signer) -> Self {
        Self { signer, ..self }
    }

    pub fn signer(&self) -> &Signer {
        &self.signer
    }

    /// Loads the present state of the control log.
    pub fn load(&self, log: &ControlLog) {
        self.set_members(log.members().borrow().clone());
        self.handle_applied(log.state());
    }

    /// Accepts sites from now on.
    pub fn accept_sites(&self) {
        self.known.lock().not_ready = None;
    }

    /// Rejects all sites with this reason.
    pub fn refuse_sites(&self, why: String) {
        self.known.lock().not_ready = Some(why);
    }

    /// Takes in a new state of the log. Only the connections that it may concern are notified: there are thousands
    /// of them, and as many log entries when they register.
    pub(super) fn handle_applied(&self, state: Arc<ControlState>) {
        let mut known = self.known.lock();
        let earlier = std::mem::replace(&mut known.state, state.clone());
        known.recorded.retain(|site, _| state.site(site).is_some_and(SiteRecord::is_taken_over));
        let repaired = known.pairs.follow(&state, |shown| revocation(&state, shown).is_none());
        if !is_same_for_all_sites(&earlier, &state) {
            self.signer.set_revocations(state.revocations());
            known.hosting = hosting(&state);
            return known.notify_all();
        }
        let (mut machines, changed) = (repaired, state.sites_changed_since(&earlier));
        if changed.iter().any(|site| earlier.revocation_of(site) != state.revocation_of(site)) {
            self.signer.set_revocations(state.revocations());
        }
        for site in changed {
            known.notify(site);
            let hosts =
                earlier.site(site).into_iter().chain(state.site(site)).flat_map(|site| &site.colocated_hosts);
            machines.extend(hosts.flat_map(|host| SiteId::new(host.as_str())));
            machines.extend(known.pairs.partner_of(site).cloned());
        }
        if !machines.is_empty() {
            known.hosting = hosting(&state);
            machines.iter().for_each(|site| known.notify(site));
        }
    }

    /// Sets the cameras that the standby of this site records.
    pub(super) fn set_recorded_cameras(&self, site: &SiteId, cameras: BTreeSet<CameraId>) {
        let mut known = self.known.lock();
        let before = match cameras.is_empty() {
            true => known.recorded.remove(site).unwrap_or_default(),
            false => known.recorded.insert(site.clone(), cameras.clone()).unwrap_or_default(),
        };
        if before != cameras {
            known.notify(site);
        }
    }

    pub(super) fn set_members(&self, members: BTreeMap<NodeId, Member>) {
        let mut known = self.known.lock();
        known.members = members;
        known.notify_all();
    }
}

impl SiteAuthoritySource for SiteAuthorityView {
    fn standing(&self, site: &SiteId) -> proto::Standing {
        let known = self.known.lock();
        let (state, members) = (&known.state, &known.members);
        let recorded = known.recorded.get(site).into_iter().flatten().map(|camera| camera.local().to_owned());
        let recorded = recorded.collect();
        let voter = |id: NodeId| {
            let member = members.get(&id)?;
            // Sites know the address of a hub with a single node from their configuration. If other nodes
            // were removed, the remaining one may not be in it.
            let several = members.len() > 1 || state.nodes().len() > 1;
            let known = several && !member.address.is_empty();
            let addresses = if known { vec![member.address.clone()] } else { Vec::new() };
            Some(proto::Voter { node: member.name.clone(), id: id.0, addresses })
        };
        let counts = |id: &NodeId| state.nodes().get(id).is_none_or(|node| !node.removed);
        let voters = state.membership().voters().into_iter().filter(counts).filter_map(voter).collect();
        let hosting = HostId::new(site.as_str()).ok().and_then(|host| known.hosting.get(&host).cloned());
        let known = state.site(site);
        let owner = known.and_then(|known| members.get(&known.vault?)).map(|member| member.name.clone());
        proto::Standing {
            revision: state.at().map_or(0, |at| at.index),
            voters,
            owner: owner.unwrap_or_default(),
            epoch: known.map(|known| epoch(known.epoch)),
            covered: known.is_some_and(is_covered),
            away: known.is_some_and(SiteRecord::is_taken_over),
            recorded,
            holds: known.map(|known| state.holds_for_site(known)),
            drill: known
                .and_then(|known| known.drill.as_deref())
                .filter(|drill| !drill.failure_over)
                .map(drill),
            revoked: state.revoked_nodes().map(ToString::to_string).collect(),
            revoked_issuers: state.issuers().revoked_for_sites().to_proto(),
            hosting: hosting.unwrap_or_default(),
            access: access_to(state, site),
            position: None,
            accepted_line: known.and_then(|known| known.accepted_line).map(Into::into),
        }
    }

    fn standby_node(&self, site: &SiteId) -> String {
        let state = self.known.lock().state.clone();
        let is_node = |host: &&HostId| {
            state.hosts().get(*host).is_some_and(|known| matches!(known.spec.kind, HostKind::Node(_)))
        };
        let host = state.site(site).and_then(|site| site.authority.delegated_to());
        host.filter(is_node).map(HostId::to_string).unwrap_or_default()
    }

    fn not_ready(&self) -> Option<String> {
        self.known.lock().not_ready.clone()
    }

    fn revocation(&self, shown: &SiteCertificate) -> Option<String> {
        revocation(&self.known.lock().state, shown)
    }

    fn gateway_revocation(&self, shown: &GatewayCertificate) -> Option<String> {
        self.known.lock().state.gateway_revocation(shown)
    }

    fn has_unconfirmed_holds(&self, site: &SiteId) -> bool {
        self.known.lock().state.site(site).is_some_and(SiteRecord::has_unconfirmed_holds)
    }

    fn is_unwatched(&self, site: &SiteId) -> bool {
        let state = &self.known.lock().state;
        state.site(site).is_some_and(|known| state.is_unwatched(known))
    }

    fn check_may_forward(
        &self,
        site: &SiteId,
        host: &CertificateSubject,
        issued: UnixMicros,
    ) -> anyhow::Result<()> {
        let known = self.known.lock();
        let (state, members) = (&known.state, &known.members);
        let owner = state.site(site).and_then(|known| members.get(&known.vault?));
        ensure!(
            owner.is_some_and(|owner| owner.name == self.own),
            "the footage of site {site} is stored on {}, not on this node",
            owner.map_or("no node", |owner| &owner.name)
        );
        match host {
            CertificateSubject::Hub(name) => {
                let is = |kind: &HostKind| matches!(kind, HostKind::Node(node) if members.get(node).is_some_and(|node| node.name == *name));
                state.check_was_standby(site, &HostId::new(name)?, is)?;
            }
            CertificateSubject::Gateway(gateway) => bail!("gateway {gateway} can't forward footage"),
            CertificateSubject::Site(own) => {
                if let Some(why) = revocation(state, &SiteCertificate { site: own.clone(), issued }) {
                    bail!(why);
                }
                let is = |kind: &HostKind| matches!(kind, HostKind::Site(site) if site == own);
                state.check_was_standby(site, &HostId::new(own.as_str())?, is)?;
            }
        }
        Ok(())
    }

    fn may_restore(&self, shown: &SiteCertificate, now: UnixMicros) -> bool {
        self.known.lock().state.site(&shown.site).is_some_and(|known| known.may_restore(shown.issued, now))
    }

    fn partner_of(&self, site: &SiteId) -> Option<SiteId> {
        self.known.lock().pairs.partner_of(site).cloned()
    }

    fn is_recorder_revoked(&self, site: &SiteId) -> bool {
        self.known.lock().state.site(site).is_some_and(|known| !known.trusts(known.certificate))
    }

    fn pairings(&self, site: &SiteId) -> Option<proto::Pairings> {
        let known = self.known.lock();
        Some(known.pairs.pairings(&known.state, site))
    }

    fn take_partner_key(&self, shown: &SiteCertificate, key: &Bytes) {
        let mut known = self.known.lock();
        if revocation(&known.state, shown).is_none() {
            known.pairs.take_key(shown, key).iter().for_each(|site| known.notify(site));
        }
    }

    fn take_offer(&self, shown: &SiteCertificate, offer: &proto::PartnerOffer) -> bool {
        let mut known = self.known.lock();
        if revocation(&known.state, shown).is_some() {
            return false;
        }
        let is_news = known.pairs.take_offer(shown, offer);
        if let Some(partner) = known.pairs.partner_of(&shown.site).filter(|_| is_news == Some(true)) {
            known.notify(partner);
        }
        is_news.is_some()
    }

    fn offer_of(&self, site: &SiteId) -> Option<proto::PartnerOffer> {
        self.known.lock().pairs.offer_of(site).cloned()
    }

    fn changes(&self, site: &SiteId) -> watch::Receiver<u64> {
        self.known.lock().changes.entry(site.clone()).or_default().subscribe()
    }
}

/// Why a certificate is revoked, and what to do; `None` if it is trusted.
fn revocation(state: &ControlState, shown: &SiteCertificate) -> Option<String> {
    let site = &shown.site;
    if state.joins().is_replaced(site, shown.issued) {
        return Some(format!(
            "this certificate of site {site} is revoked: another machine has joined in its place"
        ));
    }
    let known = state.site(site).filter(|known| !known.trusts(shown.issued))?;
    Some(match (&known.removed, known.revoked_until.filter(|_| !known.revoked)) {
        (Some(removal), _) => format!(
            "site {site} was removed from this hub (reason: {}; by {}): a new certificate puts it back into \
             service, see `holdfast site add` or `holdfast init --renew`",
            removal.reason, removal.by
        ),
        (None, None) => {
            format!(
                "site {site} is permanently revoked at this hub: a new site needs a new name and certificate"
            )
        }
        (None, Some(until)) => format!(
            "this certificate of site {site} is revoked: the replacement for a stolen machine needs a \
             certificate issued after {}, see `holdfast site replace` or `holdfast init`",
            rfc3339_seconds(until + CERTIFICATE_BACKDATE)
        ),
    })
}

/// What sites' machines have to do for other sites.
fn hosting(state: &ControlState) -> BTreeMap<HostId, Vec<proto::Hosting>> {
    let mut hosting: BTreeMap<HostId, Vec<proto::Hosting>> = BTreeMap::new();
    for (name, site) in state.sites() {
        for host in state.hosts_beside(name, site).iter() {
            let stands_in = state.partner_host(name) == Some(host) && state.is_recorder_lost(name);
            let (record, ask) =
                (site.wants_recording_by(host) || stands_in, state.probes_cameras_of(name, host));
            if !record && !ask {
                continue;
            }
            let epoch = (site.authority.delegated_to() == Some(host)).then(|| epoch(site.epoch));
            let published =
                proto::Hosting { site: name.to_string(), record, ask, epoch, log: site.standby_changed_at() };
            hosting.entry(host.clone()).or_default().push(published);
        }
    }
    hosting
}

fn is_covered(site: &SiteRecord) -> bool {
    site.placement.is_some() && site.spec.tier != StandbyTier::None
}

/// Whether everything that sites have in common is unchanged.
fn is_same_for_all_sites(earlier: &ControlState, later: &ControlState) -> bool {
    // Also changed by people who sign out, but there are thousands of connections to notify.
    let same_access = Arc::ptr_eq(earlier.accounts(), later.accounts())
        || earlier.accounts().access_to_sites() == later.accounts().access_to_sites();
    same_access
        && (Arc::ptr_eq(earlier.joins(), later.joins()) || earlier.joins() == later.joins())
        && (Arc::ptr_eq(earlier.issuers(), later.issuers()) || earlier.issuers() == later.issuers())
        && earlier.membership() == later.membership()
        && earlier.nodes() == later.nodes()
        && earlier.revoked_nodes().eq(later.revoked_nodes())
        && earlier.generation() == later.generation()
}

fn drill(drill: &Drill) -> proto::Drill {
    let kind = match drill.order.kind {
        DrillKind::Recorder => proto::DrillKind::Recorder,
        DrillKind::Wan => proto::DrillKind::Wan,
        DrillKind::Site => proto::DrillKind::Site,
    };
    proto::Drill {
        index: drill.index,
        kind: kind.into(),
        shadow: drill.order.shadow,
        length_ms: u32::try_from(drill.order.length.as_millis()).unwrap_or(u32::MAX),
    }
}

fn epoch(epoch: decide::Epoch) -> proto::Epoch {
    proto::Epoch { generation: epoch.generation.count, salt: epoch.generation.salt, n: epoch.n }
}

#[cfg(test)]
mod tests {
    use decide::control::{
        BitsPerSecond, ControlCommand, FailbackPolicy, HostSpec, LogPosition, Membership, NodeRole,
        RecordingLoad, SiteSpec, StandbyTier,
    };
    use decide::epoch::Term;

    use super::*;

    fn applied(commands: Vec<ControlCommand>) -> Arc<ControlState> {
        let mut state = ControlState::default();
        for (index, command) in (1..).zip(commands) {
            let at = LogPosition { index, term: Term(1), time: UnixMicros(0) };
            state.apply(at, &command).unwrap_or_else(|refusal| panic!("{command:?}: {refusal}"));
        }
        Arc::new(state)
    }

    fn site_spec(home: HostId) -> SiteSpec {
        SiteSpec {
            home,
            priority: 1,
            tier: StandbyTier::Warm,
            failback: FailbackPolicy::default(),
            uplink: BitsPerSecond(1_000_000),
            streams_max: 9,
            prefer: Vec::new(),
        }
    }

    #[test]
    fn a_change_of_one_site_wakes_only_its_connections() {
        let view = SiteAuthorityView::new("hub-1");
        let sites = ["shop-2", "shop-1", "shop-3"].map(|name| SiteId::new(name).unwrap());
        let mut changes = sites.each_ref().map(|site| view.changes(site));
        let (mut state, mut index) = (ControlState::default(), 0);
        let mut woken_by = |command| {
            index += 1;
            state.apply(LogPosition { index, term: Term(1), time: UnixMicros(0) }, &command).unwrap();
            view.handle_applied(Arc::new(state.clone()));
            changes.each_mut().map(|changes| changes.borrow_and_update().has_changed())
        };
        assert_eq!(woken_by(ControlCommand::AddNode { node: NodeId(1), role: NodeRole::Full }), [true; 3]);
        for site in &sites {
            let only_it = sites.each_ref().map(|other| other == site);
            let (home, kind) = (HostId::new(site.as_str()).unwrap(), HostKind::Site(site.clone()));
            let spec = HostSpec {
                kind,
                capacity: RecordingLoad::default(),
                domain: site.to_string(),
                draining: false,
                sites_at_once: None,
            };
            assert_eq!(woken_by(ControlCommand::SetHost { host: home.clone(), spec }), [false; 3]);
            assert_eq!(
                woken_by(ControlCommand::SetSite { site: site.clone(), spec: site_spec(home) }),
                only_it
            );
            assert_eq!(woken_by(ControlCommand::SetVault { site: site.clone(), node: NodeId(1) }), only_it);
        }
    }

    #[test]
    fn the_signer_knows_what_is_revoked_as_soon_as_connections_do() {
        let (ours, view) = (wire::signing::testing::Installation::new(), SiteAuthorityView::new("hub-1"));
        let machines = [ours.site("shop-1"), ours.replacement("shop-1"), ours.node("hub-2")];
        let (mut state, mut index) = (ControlState::default(), 0);
        let mut revoked_after = |command| {
            index += 1;
            state.apply(LogPosition { index, term: Term(1), time: UnixMicros(0) }, &command).unwrap();
            view.handle_applied(Arc::new(state.clone()));
            machines.each_ref().map(|machine| view.signer().revocations().covers(&machine.chain))
        };
        let (site, host) = (SiteId::new("shop-1").unwrap(), |name: &str| HostId::new(name).unwrap());
        let set_host = |name: &str, kind| {
            let spec = HostSpec {
                kind,
                capacity: RecordingLoad::default(),
                domain: name.to_owned(),
                draining: false,
                sites_at_once: None,
            };
            ControlCommand::SetHost { host: host(name), spec }
        };
        for command in [
            ControlCommand::AddNode { node: NodeId(1), role: NodeRole::Full },
            ControlCommand::AddNode { node: NodeId(2), role: NodeRole::Full },
            set_host("hub-2", HostKind::Node(NodeId(2))),
            set_host("shop-1", HostKind::Site(site.clone())),
            ControlCommand::SetSite { site: site.clone(), spec: site_spec(host("shop-1")) },
        ] {
            assert_eq!(revoked_after(command), [false; 3]);
        }
        let revoke = |until| ControlCommand::RevokeSite { site: site.clone(), until };
        assert_eq!(revoked_after(revoke(Some(machines[0].chain.issued))), [true, false, false]);
        assert_eq!(revoked_after(ControlCommand::RevokeHost { host: host("hub-2") }), [true, false, true]);
        assert_eq!(revoked_after(revoke(None)), [true; 3]);
    }

    #[test]
    fn sites_get_the_address_of_the_last_remaining_node() {
        let site = SiteId::new("shop-1").unwrap();
        let published = |ids: &[u64]| {
            let site_authority = SiteAuthorityView::new("hub-2");
            let mut commands: Vec<_> = ids
                .iter()
                .map(|id| ControlCommand::AddNode { node: NodeId(*id), role: NodeRole::Full })
                .collect();
            commands.push(ControlCommand::Membership(Membership::of([NodeId(2)])));
            site_authority.handle_applied(applied(commands));
            let left =
                Member { role: NodeRole::Full, name: "hub-2".to_owned(), address: "hub-2:7443".to_owned() };
            site_authority.set_members(BTreeMap::from([(NodeId(2), left)]));
            site_authority.standing(&site).voters[0].addresses.clone()
        };
        assert_eq!(published(&[1, 2]), ["hub-2:7443"]);
        assert!(published(&[2]).is_empty(), "sites know where a hub of one node is");
    }

    #[test]
    fn forwarding_requires_a_placement_and_a_matching_certificate() {
        let (site, host) = (SiteId::new("shop-1").unwrap(), |name: &str| HostId::new(name).unwrap());
        let set_host = |name: &str, kind, streams| {
            let capacity = RecordingLoad { streams, rate: BitsPerSecond(1_000_000_000) };
            let spec =
                HostSpec { kind, capacity, domain: name.to_owned(), draining: false, sites_at_once: None };
            ControlCommand::SetHost { host: host(name), spec }
        };
        let nodes = (1..=3).map(|n| ControlCommand::AddNode { node: NodeId(n), role: NodeRole::Full });
        let hosts = (1..=3).map(|n| set_host(&format!("hub-{n}"), HostKind::Node(NodeId(n)), 9));
        let spec = site_spec(host("shop-1"));
        let mut commands: Vec<_> = nodes.chain(hosts).collect();
        commands.push(set_host("shop-1", HostKind::Site(site.clone()), 0));
        commands.push(ControlCommand::SetSite { site: site.clone(), spec });
        commands.push(ControlCommand::SetVault { site: site.clone(), node: NodeId(1) });
        commands.push(ControlCommand::AssignStandby { site: site.clone(), host: Some(host("hub-2")) });
        let state = applied(commands);
        let node = |n: u64| CertificateSubject::Hub(format!("hub-{n}"));
        let site_authority = |own: &str| {
            let site_authority = SiteAuthorityView::new(own);
            let member = |n: u64| {
                let (name, address) = (format!("hub-{n}"), format!("hub-{n}:7443"));
                (NodeId(n), Member { role: NodeRole::Full, name, address })
            };
            site_authority.set_members((1..=3).map(member).collect());
            site_authority.handle_applied(state.clone());
            site_authority
        };
        let keeper = site_authority("hub-1");
        keeper.check_may_forward(&site, &node(2), UnixMicros(1)).unwrap();
        let refused = |holder: &CertificateSubject| {
            keeper.check_may_forward(&site, holder, UnixMicros(1)).unwrap_err().to_string()
        };
        assert!(refused(&node(3)).contains("has never been the standby"), "{}", refused(&node(3)));
        // A site may have the same name as a node, but has another kind of certificate.
        let thief = CertificateSubject::Site(SiteId::new("hub-2").unwrap());
        assert!(refused(&thief).contains("another machine"), "{}", refused(&thief));
        let elsewhere = site_authority("hub-3")
            .check_may_forward(&site, &node(2), UnixMicros(1))
            .unwrap_err()
            .to_string();
        assert!(elsewhere.contains("is stored on hub-1, not on this node"), "{elsewhere}");
    }
}
