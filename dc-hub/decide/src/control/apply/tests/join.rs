//! Join tokens.

use access::SecretHash;
use wire::UnixMicros;
use wire::transport::GatewayCertificate;

use super::*;
use crate::control::fleet::{CameraChanges, FleetCommand, RevisionPart, SiteChange, SitePlan};
use crate::control::join::{
    GATEWAYS_MAX, Invitation, JOIN_TOKENS_MAX, JoinCommand, JoinRefusal, JoinToken, NodeInvitation,
    QualifiedGatewayName, SiteInvitation,
};
use crate::control::{CommandRefusal, NodeRole};

const NEVER: UnixMicros = UnixMicros(i64::MAX);

fn create(secret: &str, invitation: Invitation, expires: UnixMicros) -> ControlCommand {
    let hash = SecretHash::of(secret);
    let token = JoinToken { hash, invitation, expires, by: "ada".into(), used: None, cancelled: false };
    ControlCommand::Join(JoinCommand::CreateToken(Box::new(token)))
}

fn for_site(n: u64, replace: bool) -> Invitation {
    Invitation::Site(SiteInvitation { site: site(n), replace, restore: replace, https_names: Vec::new() })
}

fn redeem(secret: &str) -> ControlCommand {
    ControlCommand::Join(JoinCommand::UseToken(SecretHash::of(secret)))
}

#[test]
fn only_the_newest_token_works_and_only_once_and_in_time() {
    let mut log = Log::fleet(1);
    let name = || site(2).to_string();
    log.must(create("late", for_site(2, false), UnixMicros(0)));
    assert_eq!(log.apply(redeem("late")), Err(JoinRefusal::Expired(name()).into()));
    log.must(create("old", for_site(2, false), NEVER));
    log.must(create("new", for_site(2, false), NEVER));
    assert_eq!(log.apply(redeem("old")), Err(JoinRefusal::Cancelled(name()).into()));
    assert_eq!(log.apply(redeem("guess")), Err(JoinRefusal::UnknownToken.into()));
    log.must(redeem("new"));
    assert_eq!(log.apply(redeem("new")), Err(JoinRefusal::Used(name()).into()));
}

#[test]
fn a_replacement_revokes_earlier_machines_when_it_joins() {
    let mut log = Log::fleet(1);
    let exists = JoinRefusal::SiteExists(site(1));
    assert_eq!(log.apply(create("a", for_site(1, false), NEVER)), Err(exists.into()));
    assert_eq!(log.apply(create("a", for_site(2, true), NEVER)), Err(CommandRefusal::UnknownSite(site(2))));
    for secret in ["first", "second"] {
        let old = log.state.newest_certificate(&site(1));
        log.must(create(secret, for_site(1, true), NEVER));
        assert!(log.state.site(&site(1)).unwrap().trusts(old));
        log.must(redeem(secret));
        let (known, new) = (log.state.site(&site(1)).unwrap(), log.state.newest_certificate(&site(1)));
        assert!(!known.trusts(old) && known.may_restore(new, log.state.at().unwrap().time));
    }
}

#[test]
fn a_revocation_covers_unused_tokens_and_machines_that_have_not_connected() {
    let mut log = Log::fleet(1);
    log.must(create("used", for_site(1, true), NEVER));
    log.must(redeem("used"));
    log.must(create("unused", for_site(1, true), NEVER));
    log.must(ControlCommand::RevokeSite { site: site(1), until: Some(UnixMicros(0)) });
    assert!(!log.state.site(&site(1)).unwrap().trusts(log.state.newest_certificate(&site(1))));
    assert_eq!(log.apply(redeem("unused")), Err(JoinRefusal::Cancelled(site(1).to_string()).into()));
}

#[test]
fn nodes_get_unused_ids_and_names() {
    let mut log = Log::fleet(1);
    let node =
        |n| Invitation::Node(NodeInvitation { name: hub(n), address: "a:1".into(), role: NodeRole::Full });
    let taken = JoinRefusal::NameTaken(hub(1).to_string());
    assert_eq!(log.apply(create("a", node(1), NEVER)), Err(taken.into()));
    for (secret, n) in [("a", 8), ("b", 9), ("c", 9)] {
        log.must(create(secret, node(n), NEVER));
        log.must(redeem(secret));
    }
    assert_eq!(log.state.joins().nodes.keys().collect::<Vec<_>>(), [&NodeId(4), &NodeId(6)]);
}

#[test]
fn spent_tokens_make_room_for_new_ones() {
    let mut log = Log::fleet(1);
    for n in 0..JOIN_TOKENS_MAX as u64 {
        log.must(create(&n.to_string(), for_site(n + 10, false), NEVER));
    }
    assert_eq!(log.apply(create("a", for_site(2, false), NEVER)), Err(JoinRefusal::TooManyTokens.into()));
    log.must(redeem("7"));
    log.must(create("a", for_site(2, false), NEVER));
    assert_eq!(log.state.joins().tokens.len(), JOIN_TOKENS_MAX);

    // So does a site that is planned.
    let (plan, cameras) = (Some(SitePlan::default()), CameraChanges::default());
    log.must(ControlCommand::Fleet(Box::new(FleetCommand::Change(RevisionPart {
        history_bytes_max: None,
        default_rule: None,
        number: 1,
        id: 1,
        by: "ada".into(),
        message: String::new(),
        is_last: true,
        key: None,
        profiles: None,
        sites: vec![SiteChange {
            site: site(3),
            plan,
            labels: None,
            rule: None,
            cameras,
            camera_networks: None,
        }],
    }))));
    log.must(create("b", for_site(3, false), NEVER));
    assert_eq!(log.apply(create("c", for_site(4, false), NEVER)), Err(JoinRefusal::TooManyTokens.into()));
}

#[test]
fn a_restored_backup_revives_no_token() {
    let mut log = Log::fleet(1);
    log.must(create("a", for_site(2, false), NEVER));
    log.must(ControlCommand::BeginGeneration { seen: log.state.generation(), salt: 1 });
    assert_eq!(log.apply(redeem("a")), Err(JoinRefusal::Cancelled(site(2).to_string()).into()));
}

fn gateway(name: &str) -> QualifiedGatewayName {
    QualifiedGatewayName { site: site(1), name: name.to_owned() }
}

fn join_gateway(log: &mut Log, name: &str) -> GatewayCertificate {
    let secret = log.state.joins().tokens.len().to_string();
    log.must(create(&secret, Invitation::Gateway(gateway(name)), NEVER));
    log.must(redeem(&secret));
    let issued = log.state.joins().gateway(&site(1), name).unwrap().certificate;
    GatewayCertificate { site: site(1), name: name.to_owned(), issued }
}

#[test]
fn a_revoked_gateway_stays_revoked_and_a_lagging_node_trusts_its_successor() {
    let mut log = Log::fleet(1);
    let [first, other] = ["nas", "router"].map(|name| join_gateway(&mut log, name));
    log.must(ControlCommand::Join(JoinCommand::RevokeGateway(gateway("nas"))));
    let lagging = log.state.clone();
    let second = join_gateway(&mut log, "nas");
    for state in [&lagging, &log.state] {
        let revoked = [&first, &second, &other].map(|shown| state.gateway_revocation(shown).is_some());
        assert_eq!(revoked, [true, false, false]);
    }
    for n in 2..GATEWAYS_MAX {
        join_gateway(&mut log, &format!("pc-{n}"));
    }
    let one_more = create("a", Invitation::Gateway(gateway("pc")), NEVER);
    assert_eq!(log.apply(one_more), Err(JoinRefusal::TooManyGateways(site(1)).into()));
}

#[test]
fn gateways_outlast_a_replaced_recorder_but_not_a_stolen_one() {
    let mut log = Log::fleet(1);
    let shown = join_gateway(&mut log, "nas");
    log.must(create("unused", Invitation::Gateway(gateway("pc")), NEVER));
    log.must(create("a", for_site(1, true), NEVER));
    log.must(redeem("a"));
    assert_eq!(log.state.gateway_revocation(&shown), None);
    log.must(ControlCommand::RevokeSite { site: site(1), until: Some(UnixMicros(0)) });
    log.must(create("b", for_site(1, true), NEVER));
    log.must(redeem("b"));
    assert!(log.state.gateway_revocation(&shown).is_some());
    assert_eq!(log.apply(redeem("unused")), Err(JoinRefusal::Cancelled(gateway("pc").to_string()).into()));
    let too_early = create("c", Invitation::Gateway(gateway("nas")), NEVER);
    assert_eq!(log.apply(too_early), Err(JoinRefusal::RecorderRevoked(site(1)).into()));
}
