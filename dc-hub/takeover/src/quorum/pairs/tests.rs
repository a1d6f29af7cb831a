//! Through [`SiteAuthorityView`], on the control log's real state machine.

use std::sync::Arc;

use bytes::Bytes;
use catalog::settings::{Decimal, PartnerSettings, PartnerStream};
use decide::control::fleet::{CameraChanges, FleetCommand, RevisionPart, Settings, SiteChange, SitePlan};
use decide::control::{
    BitsPerSecond, ControlCommand, ControlState, FailbackPolicy, HostKind, HostSpec, LogPosition,
    RecordingLoad, SiteSpec, StandbyTier,
};
use decide::{HostId, SiteId, Term};
use wire::transport::SiteCertificate;
use wire::{UnixMicros, proto};

use crate::heartbeats::SiteAuthoritySource;
use crate::quorum::SiteAuthorityView;

const KEY: Bytes = Bytes::from_static(&[7; 32]);
const SITES: [&str; 3] = ["a", "b", "c"];

struct Node {
    view: SiteAuthorityView,
    state: ControlState,
}

fn id(site: &str) -> SiteId {
    SiteId::new(site).unwrap()
}

fn shown(site: &str, issued: i64) -> SiteCertificate {
    SiteCertificate { site: id(site), issued: UnixMicros(issued) }
}

fn offer(partner: &str) -> proto::PartnerOffer {
    proto::PartnerOffer { partner: partner.to_owned(), has_logins: true, ..Default::default() }
}

impl Node {
    fn new() -> Self {
        let mut node = Self { view: SiteAuthorityView::new("hub-1"), state: ControlState::default() };
        for name in SITES {
            let (site, home) = (id(name), HostId::new(name).unwrap());
            let (kind, capacity) = (HostKind::Site(site.clone()), RecordingLoad::default());
            let spec =
                HostSpec { kind, capacity, domain: name.to_owned(), draining: false, sites_at_once: None };
            node.apply(&ControlCommand::SetHost { host: home.clone(), spec });
            let spec = SiteSpec {
                home,
                priority: 100,
                tier: StandbyTier::Warm,
                failback: FailbackPolicy::default(),
                uplink: BitsPerSecond(1),
                streams_max: 1,
                prefer: Vec::new(),
            };
            node.apply(&ControlCommand::SetSite { site, spec });
        }
        node
    }

    fn apply(&mut self, command: &ControlCommand) {
        let index = self.state.at().map_or(1, |at| at.index + 1);
        self.state.apply(LogPosition { index, term: Term(1), time: UnixMicros(1) }, command).unwrap();
        self.view.handle_applied(Arc::new(self.state.clone()));
    }

    fn set_partner(&mut self, site: &str, partner: Option<PartnerSettings>) {
        let own = Settings { partner, ..Settings::default() };
        let plan = Some(SitePlan { resolved: own.clone(), own, ignore_profiles: false });
        let change = SiteChange {
            site: id(site),
            plan,
            labels: None,
            rule: None,
            cameras: CameraChanges::default(),
            camera_networks: None,
        };
        let part = RevisionPart {
            history_bytes_max: None,
            default_rule: None,
            number: self.state.fleet().revision() + 1,
            id: 1,
            by: "ada".into(),
            message: String::new(),
            is_last: true,
            key: None,
            profiles: None,
            sites: vec![change],
        };
        self.apply(&ControlCommand::Fleet(Box::new(FleetCommand::Change(part))));
    }

    fn pair(&mut self, site: &str, partner: &str) {
        self.set_partner(site, Some(PartnerSettings::new(id(partner))));
    }

    fn told(&self, site: &str) -> Vec<proto::Pairing> {
        self.view.pairings(&id(site)).unwrap().pairs
    }

    /// Which of [`SITES`] are woken.
    fn woken_by(&mut self, change: impl FnOnce(&mut Self)) -> [bool; 3] {
        let changes = SITES.map(|site| self.view.changes(&id(site)));
        change(self);
        changes.map(|changes| changes.has_changed().unwrap())
    }
}

#[test]
fn key_and_offer_go_only_to_the_other_site_of_the_pair() {
    let mut node = Node::new();
    assert!(!node.view.take_offer(&shown("a", 1), &offer("b")), "they aren't paired yet");
    assert_eq!(node.woken_by(|node| node.pair("a", "b")), [true, true, false]);
    assert_eq!(node.woken_by(|node| node.view.take_partner_key(&shown("b", 1), &KEY)), [true, false, false]);
    for (by, to) in [("a", "c"), ("c", "b"), ("b", "a")] {
        assert!(!node.view.take_offer(&shown(by, 1), &offer(to)), "{by} to {to}");
    }
    let offers = |node: &mut Node| assert!(node.view.take_offer(&shown("a", 1), &offer("b")));
    assert_eq!(node.woken_by(offers), [false, true, false]);
    assert_eq!(node.woken_by(offers), [false; 3], "it is no news");
    let (to_site, to_partner) = (node.told("a").remove(0), node.told("b").remove(0));
    assert_eq!((to_site.partner_key, to_site.offer, to_site.holds), (KEY, None, None));
    assert_eq!((to_partner.partner_key, to_partner.offer), (Bytes::new(), Some(offer("b"))));
    assert!(to_partner.holds.is_some() && node.told("c").is_empty());
}

#[test]
fn an_offer_ends_with_its_pair() {
    let mut node = Node::new();
    node.pair("a", "b");
    assert!(node.view.take_offer(&shown("a", 1), &offer("b")));
    assert_eq!(node.woken_by(|node| node.pair("a", "c")), [true; 3]);
    assert!(node.told("b").is_empty() && node.told("c")[0].offer.is_none());
    node.pair("a", "b");
    assert_eq!(node.told("b")[0].offer, None);
    assert_eq!(node.woken_by(|node| node.set_partner("a", None)), [true, true, false]);
    assert!(node.told("a").is_empty() && node.told("b").is_empty());
}

#[test]
fn the_key_of_a_revoked_partner_is_not_passed_on() {
    let mut node = Node::new();
    node.pair("a", "b");
    node.view.take_partner_key(&shown("b", 1), &KEY);
    node.apply(&ControlCommand::RevokeSite { site: id("b"), until: Some(UnixMicros(5)) });
    node.view.take_partner_key(&shown("b", 1), &KEY);
    assert_eq!(node.told("a")[0].partner_key, Bytes::new());
    node.view.take_partner_key(&shown("b", 9), &KEY);
    node.view.take_partner_key(&shown("b", 8), &Bytes::from_static(&[8; 32]));
    assert_eq!(node.told("a")[0].partner_key, KEY, "the later machine's stays");
}

#[test]
fn a_revoked_site_loses_its_offer_but_keeps_its_partner() {
    let mut node = Node::new();
    node.pair("a", "b");
    assert!(node.view.take_offer(&shown("a", 1), &offer("b")));
    node.apply(&ControlCommand::RevokeSite { site: id("a"), until: None });
    assert!(!node.view.take_offer(&shown("a", 1), &offer("b")));
    assert_eq!(node.told("b")[0].offer, None, "the pair stays, for what a stolen recorder hadn't sent");
    let is_b = |kind: &HostKind| *kind == HostKind::Site(id("b"));
    assert_eq!(node.state.check_was_standby(&id("a"), &HostId::new("b").unwrap(), is_b), Ok(()));
    assert!(node.view.is_recorder_revoked(&id("a")) && !node.view.is_recorder_revoked(&id("b")));
    let hosting = node.view.standing(&id("b")).hosting;
    assert!(hosting.iter().any(|order| order.site == "a" && order.record), "its copy goes live");
    node.apply(&ControlCommand::RevokeSite { site: id("b"), until: None });
    assert_eq!((node.told("a"), node.view.partner_of(&id("a"))), (Vec::new(), None));
}

#[test]
fn a_partner_is_told_the_settings_of_all_its_sites_in_order() {
    let mut node = Node::new();
    node.pair("c", "b");
    node.pair("b", "a");
    let settings = PartnerSettings {
        cameras: Some(vec!["till".to_owned()]),
        stream: Some(PartnerStream::Sub),
        keep_days_max: Decimal::try_from(0.5).ok(),
        keep_gb_max: Decimal::try_from(0.25).ok(),
        site: id("b"),
    };
    node.set_partner("a", Some(settings));
    let told = node.told("b");
    assert_eq!(Vec::from_iter(told.iter().map(|pair| pair.site.as_str())), SITES);
    assert_eq!((&told[0].cameras[..], told[0].sub_stream), (&["till".to_owned()][..], true));
    assert_eq!((told[0].keep_s, told[0].keep_bytes, told[2].keep_s), (43_200, 250_000_000, 0));
}
