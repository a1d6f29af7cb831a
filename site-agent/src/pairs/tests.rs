use std::sync::Arc;
use std::time::Duration;

use recorder::recording::camera::{DeviceRegistry, FailedLoginLimit};
use recorder::settings::{DeviceIdentity, DeviceMacs, Knowledge};
use service::config::ValidationResult;
use wire::gateway::MacAddress;
use wire::proto::LeftOutCause;
use wire::seal::OpeningKey;
use wire::{ReplicationMode, SiteId, UnixMicros, proto};

use super::choice::{Partner, Plan, Request};
use super::saved::{SavedPairs, Serials};
use super::state::PairState;
use crate::config::{SiteConfig, load_site_with_env};

const CONSENT: &str = "[pair]\nshare_with = [\"b\"]\n";
const ALLOW: &str = "[pair]\nallow = [\"192.0.2.0/24\"]\n";

fn load(id: &str, text: &str) -> ValidationResult<SiteConfig> {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("site.toml");
    std::fs::write(&file, format!("[site]\nid = \"{id}\"\n{text}")).unwrap();
    load_site_with_env(&file, std::iter::empty())
}

fn config(id: &str, parts: &[&str]) -> SiteConfig {
    load(id, &parts.concat()).unwrap().0
}

/// `place` follows `192.0.2.` in its URL; `keys` are further ones of the camera.
fn camera(id: &str, place: &str, password: &str, keys: &str) -> String {
    format!("[[camera]]\nid = \"{id}\"\n{keys}\n{}", stream("main", place, password))
}

fn stream(name: &str, place: &str, password: &str) -> String {
    format!(
        "[[camera.stream]]\nname = \"{name}\"\nurl = \"rtsp://192.0.2.{place}\"\nusername = \"viewer\"\n\
         password = \"{password}\"\n"
    )
}

fn key(number: u8) -> OpeningKey {
    OpeningKey::derive(&[number; 32])
}

fn site(id: &str) -> SiteId {
    SiteId::new(id).unwrap()
}

fn pairing(key: &OpeningKey, offer: Option<proto::PartnerOffer>) -> proto::Pairing {
    let partner_key = key.sealing_key().to_bytes();
    proto::Pairing { site: "a".to_owned(), partner: "b".to_owned(), partner_key, offer, ..Default::default() }
}

fn told(revision: u64, pairs: Vec<proto::Pairing>) -> Vec<proto::Pairings> {
    vec![proto::Pairings { revision, pairs, ..Default::default() }]
}

/// What `a` offers after it was shown this key.
fn offer(at_a: &mut PairState, a: &SiteConfig, shown: &OpeningKey) -> proto::PartnerOffer {
    at_a.hear(&site("a"), told(1, vec![pairing(shown, None)]), &key(9));
    at_a.make_offer(a, UnixMicros(1));
    at_a.own_offer.clone().unwrap()
}

fn partner_with(offer: proto::PartnerOffer) -> PairState {
    let mut at_b = PairState::default();
    at_b.hear(&site("b"), told(1, vec![pairing(&key(1), Some(offer))]), &key(1));
    at_b
}

fn plan_of(at_b: &PairState, b: &SiteConfig) -> Plan {
    let devices = &Arc::new(DeviceRegistry::in_memory(FailedLoginLimit::Standby));
    let offer = at_b.offers.get(&site("a")).and_then(|offer| offer.as_ref().ok());
    let request = Request { terms: &at_b.saved.copies[0].terms, offer };
    Partner { config: b, serials: &at_b.saved.serials, devices }.plan(&[request]).remove(0)
}

fn plan(a: &SiteConfig, b: &SiteConfig) -> Plan {
    plan_of(&partner_with(offer(&mut PairState::default(), a, &key(1))), b)
}

/// Stream, URL and password.
fn recorded(plan: &Plan) -> Vec<String> {
    let streams = plan.cameras.iter().flat_map(|camera| &camera.streams);
    streams
        .map(|one| format!("{} {} {}", one.id, one.url, one.credentials.as_ref().unwrap().password.reveal()))
        .collect()
}

fn left_out(plan: &Plan) -> Vec<(&str, LeftOutCause)> {
    plan.left_out.iter().map(|camera| (camera.id.as_str(), camera.cause())).collect()
}

#[test]
fn passwords_and_paths_are_offered_only_with_consent() {
    let cameras = camera("till", "5/hidden-path", "of-a", "");
    let opened = |head: &str| {
        let offer = offer(&mut PairState::default(), &config("a", &[head, &cameras]), &key(1));
        let text = key(1).open(&site("a"), &offer.cameras.unwrap()).unwrap();
        let text = String::from_utf8_lossy(&text);
        (offer.has_logins, text.contains("of-a"), text.contains("hidden-path"))
    };
    assert_eq!(opened(CONSENT), (true, true, true));
    assert_eq!(opened(""), (false, false, false));
    assert_eq!(opened("[pair]\nshare_with = [\"c\"]\n"), (false, false, false));
    let closed = config("a", &["[standby]\ntier = \"none\"\n", &cameras]);
    let refused = offer(&mut PairState::default(), &closed, &key(1));
    assert!(refused.cameras.is_none() && refused.refusal.contains("pair.share_with"), "{refused:?}");
}

#[test]
fn the_first_key_is_pinned_until_the_file_names_another() {
    let (mut at_a, a) = (PairState::default(), config("a", &[CONSENT]));
    let first = offer(&mut at_a, &a, &key(1));
    assert_eq!(offer(&mut at_a, &a, &key(1)), first, "the same content isn't sealed again");
    at_a.hear(&site("a"), told(1, Vec::new()), &key(9));
    at_a.make_offer(&a, UnixMicros(1));
    assert_eq!(at_a.own_offer, None);
    let refused = offer(&mut at_a, &a, &key(2));
    assert!(refused.cameras.is_none() && refused.refusal.contains("pair.partner_key"), "{refused:?}");
    let named = config("a", &[CONSENT, &format!("partner_key = \"{}\"\n", key(2).sealing_key().to_text())]);
    assert!(offer(&mut at_a, &named, &key(2)).cameras.is_some());
    assert!(offer(&mut at_a, &named, &key(1)).cameras.is_none());
}

#[test]
fn offered_addresses_have_to_be_allowed() {
    let a = config(
        "a",
        &[
            CONSENT,
            &camera("till", "5/a", "of-a", ""),
            &camera("one", "6/a", "of-a", "single_session = true"),
        ],
    );
    let allowed = plan(&a, &config("b", &[ALLOW]));
    assert_eq!(recorded(&allowed), ["till/main rtsp://192.0.2.5/a of-a"]);
    assert_eq!(left_out(&allowed), [("one", LeftOutCause::SingleSession)]);
    for b in ["", "[pair]\nallow = [\"192.0.2.128/25\"]\n"] {
        assert_eq!(left_out(&plan(&a, &config("b", &[b])))[0], ("till", LeftOutCause::AddressNotAllowed));
    }
}

#[test]
fn the_copy_is_sent_by_the_sites_policy() {
    for replicate in [ReplicationMode::Live, ReplicationMode::OnDemand, ReplicationMode::Never] {
        let key = format!("replicate = \"{}\"\n", replicate.name());
        let plan =
            plan(&config("a", &[CONSENT, &camera("till", "5/a", "of-a", ""), &key]), &config("b", &[ALLOW]));
        assert_eq!(plan.policies[&"till/main".parse().unwrap()].replicate, replicate);
    }
}

#[test]
fn a_camera_that_both_know_is_recorded_with_the_partners_own_login() {
    let cameras = [camera("till", "5/1", "of-a", ""), camera("door", "5/2", "of-a", "")].concat();
    let b = config("b", &[&camera("mine", "5:554/2", "of-b", ""), "replicate = \"never\"\n"]);
    for (head, cause) in [("", LeftOutCause::Unmatched), (CONSENT, LeftOutCause::AddressNotAllowed)] {
        let plan = plan(&config("a", &[head, &cameras]), &b);
        assert_eq!(recorded(&plan), ["door/main rtsp://192.0.2.5:554/2 of-b"]);
        assert_eq!(left_out(&plan), [("till", cause)], "another channel of the same device");
        assert_eq!(plan.policies[&"door/main".parse().unwrap()].replicate, ReplicationMode::Never);
    }
}

#[test]
fn a_camera_at_two_addresses_is_matched_by_its_serial_number_and_its_mac_address() {
    // A site whose camera has this address and serial number, and a MAC address that ends so; 0 if that isn't known.
    let site_with = |id: &str, (host, serial, mac): (u8, &str, u8)| {
        let onvif = format!("onvif = \"http://192.0.2.{host}/onvif/device_service\"");
        let site = config(id, &[&camera("till", &format!("{host}/1"), &format!("of-{id}"), &onvif)]);
        let seen = (mac > 0).then_some(MacAddress([2, 0, 0, 0, 0, mac]));
        let device = DeviceIdentity { serial: serial.to_owned(), macs: DeviceMacs { seen, stated: None } };
        let main = &site.cameras[0].streams[0];
        let Knowledge::Own(memory) = &main.knowledge else { panic!("a site has its own memory") };
        memory.note_device(&main.id, &main.url, &device);
        site
    };
    let a = site_with("a", (5, "Acme 1", 1));
    for (at_b, is_the_same) in [
        ((6, "Acme 1", 1), true),
        ((5, "Acme 1", 0), true),
        ((6, "Acme 2", 1), false),
        ((5, "Acme 2", 0), false),
        // Other units of a model whose serial numbers are all equal.
        ((6, "Acme 1", 2), false),
        ((5, "Acme 1", 2), false),
        ((6, "Acme 1", 0), false),
    ] {
        let expected = is_the_same.then(|| format!("till/main rtsp://192.0.2.{}/1 of-b", at_b.0));
        assert_eq!(recorded(&plan(&a, &site_with("b", at_b))), Vec::from_iter(expected), "{at_b:?}");
    }
}

#[test]
fn a_saved_serial_number_tells_a_camera_from_one_at_its_address_in_another_network() {
    let service = "http://192.0.2.5/onvif/device_service";
    let at = |password| camera("till", "5/1", password, &format!("onvif = \"{service}\""));
    let serials = |serial: &str| Serials([(service.to_owned(), serial.to_owned())].into());
    let mut at_a = PairState::new(SavedPairs { serials: serials("Acme 1"), ..Default::default() }, None);
    let mut at_b = partner_with(offer(&mut at_a, &config("a", &[&at("of-a")]), &key(1)));
    let b = config("b", &[&at("of-b")]);
    at_b.saved.serials = serials("Acme 2");
    assert_eq!(left_out(&plan_of(&at_b, &b)), [("till", LeftOutCause::Unmatched)]);
    at_b.saved.serials = serials("Acme 1");
    at_b.saved.serials.update(b.all_cameras());
    assert_eq!(recorded(&plan_of(&at_b, &b)), ["till/main rtsp://192.0.2.5/1 of-b"]);
}

#[test]
fn capacity_goes_to_the_highest_priorities() {
    let one = |id, place, priority: u8| camera(id, place, "of-a", &format!("priority = {priority}"));
    let a =
        config("a", &[CONSENT, &one("low", "5/a", 1), &one("high", "6/a", 200), &one("middle", "7/a", 100)]);
    for limit in ["cameras_max = 2\n", "rate_mbit_max = 9\n"] {
        let plan = plan(&a, &config("b", &[ALLOW, limit]));
        assert_eq!(left_out(&plan), [("low", LeftOutCause::BeyondCapacity)], "{limit}");
        assert_eq!(plan.cameras.len(), 2);
    }
}

#[test]
fn the_pair_chooses_cameras_and_stream() {
    let till = camera("till", "5/a", "of-a", "") + &stream("sub", "5/b", "of-a");
    let a = config("a", &[CONSENT, &till, &camera("door", "6/a", "of-a", "")]);
    let mut at_b = partner_with(offer(&mut PairState::default(), &a, &key(1)));
    let chosen =
        proto::Pairing { cameras: vec!["till".to_owned()], sub_stream: true, ..pairing(&key(1), None) };
    at_b.hear(&site("b"), told(2, vec![chosen]), &key(1));
    assert_eq!(recorded(&plan_of(&at_b, &config("b", &[ALLOW]))), ["till/sub rtsp://192.0.2.5/b of-a"]);
}

#[test]
fn a_node_that_lags_changes_neither_the_pair_nor_the_offer() {
    let (mut at_a, b) = (PairState::default(), config("b", &[ALLOW]));
    let [old, new] = ["old", "new"].map(|password| {
        offer(&mut at_a, &config("a", &[CONSENT, &camera("till", "5/a", password, "")]), &key(1))
    });
    let mut at_b = partner_with(new.clone());
    let refusal = proto::PartnerOffer { refusal: "no".to_owned(), ..Default::default() };
    let [offering, refusing] = [new, refusal].map(|offer| told(1, vec![pairing(&key(1), Some(offer))]));
    at_b.hear(&site("b"), [offering, refusing.clone()].concat(), &key(1));
    assert_eq!(recorded(&plan_of(&at_b, &b)).len(), 1);

    let text = serde_json::to_vec(&at_b.saved).unwrap();
    at_b.hear(&site("b"), refusing, &key(1));
    assert!(plan_of(&at_b, &b).cameras.is_empty(), "the other node is gone");
    assert!(!String::from_utf8_lossy(&text).contains("192.0.2.5"));
    let mut at_b = PairState::new(serde_json::from_slice(&text).unwrap(), Some(&key(1)));
    at_b.hear(&site("b"), told(1, vec![pairing(&key(1), Some(old))]), &key(1));
    at_b.hear(&site("b"), told(0, Vec::new()), &key(1));
    assert_eq!(recorded(&plan_of(&at_b, &b)), ["till/main rtsp://192.0.2.5/a new"]);

    at_b.hear(&site("b"), told(2, Vec::new()), &key(1));
    assert!(
        at_b.saved.copies[0].has_ended && at_b.saved.copies[0].offer().is_none() && at_b.offers.is_empty()
    );
}

#[test]
fn invalid_keys_are_named() {
    let text = "[pair]\nshare_with = [\"a\", \"B C\"]\npartner_key = \"12\"\nallow = [\"here\"]\ncameras_max = 999\n\
                rate_mbit_max = 0\n";
    let mut keys: Vec<_> = load("a", text).unwrap_err().iter().map(|problem| problem.key.clone()).collect();
    keys.sort();
    let expected =
        ["allow[0]", "cameras_max", "partner_key", "rate_mbit_max", "share_with[0]", "share_with[1]"];
    assert_eq!(keys, expected.map(|key| format!("pair.{key}")));
}

#[test]
fn the_hub_withdraws_access_codes_without_the_site() {
    let person = proto::SiteAccess {
        limited: Vec::new(),
        user: "vic".to_owned(),
        code_hash: vec![7; 32].into(),
        role: "viewer".to_owned(),
        export: false,
        created_us: 0,
    };
    let mut at_b = PairState::default();
    let mut people_after = |revision, access| {
        at_b.hear(
            &site("b"),
            told(revision, vec![proto::Pairing { access, ..pairing(&key(1), None) }]),
            &key(1),
        );
        at_b.saved.copies[0].access.len()
    };
    assert_eq!(people_after(1, vec![person.clone()]), 1);
    assert_eq!(people_after(2, Vec::new()), 0);
    assert_eq!(people_after(1, vec![person]), 0, "a node that lags");
}

#[test]
fn a_shorter_retention_waits_and_a_longer_one_does_not() {
    let (mut at_b, began) = (PairState::default(), wire::clock::now());
    let mut kept_s = |keep_s, after_s| {
        at_b.hear(&site("b"), told(1, vec![proto::Pairing { keep_s, ..pairing(&key(1), None) }]), &key(1));
        at_b.follow_retention(Duration::from_secs(100), began + Duration::from_secs(after_s));
        at_b.saved.copies[0].keep().age_max.map(|age| age.as_secs())
    };
    assert_eq!([kept_s(50, 0), kept_s(60, 0)], [Some(50), Some(60)]);
    assert_eq!([kept_s(40, 0), kept_s(1, 99), kept_s(1, 198), kept_s(1, 199)], [60, 60, 60, 1].map(Some));
    assert_eq!([kept_s(0, 200), kept_s(0, 300)], [Some(1), None]);
}
