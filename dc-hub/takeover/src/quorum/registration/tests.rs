mod lines;

use wire::UnixMicros;

use super::*;
use decide::control::{
    CameraSpec, ConfigVersion, DrillPolicy, FailbackPolicy, HoldId, HoldSpec, LogPosition, Membership,
    NodeRole, StandbyTier,
};
use decide::{CameraId, Term};

const NODE: NodeId = NodeId(1);

fn register() -> Registration {
    Registration::new(LocalNode {
        node: NODE,
        host: HostId::new("hub-1").unwrap(),
        full: true,
        policy: StandbyPolicy {
            sites_at_once: None,
            sites_max: 500,
            streams_max: 8,
            rate_bps_max: 100_000_000,
            domain: "here".into(),
            uplink_bps: 20_000_000,
            is_uplink_stated: true,
            streams_per_site_max: 4,
            failback: FailbackPolicy::Manual,
        },
    })
}

fn facts(site: &str, revision: u64) -> SiteStandbySpec {
    let spec = CameraSpec {
        priority: 1,
        main_rate: BitsPerSecond(4_000_000),
        sub_rate: None,
        single_session: false,
    };
    let camera = CameraId::new(format!("{site}/door")).unwrap();
    let site = SiteId::new(site).unwrap();
    SiteStandbySpec {
        names: Default::default(),
        site,
        version: ConfigVersion { certificate: UnixMicros(1), revision },
        tier: StandbyTier::Warm,
        cameras: BTreeMap::from([(camera, spec)]),
        log_ins_since: None,
        colocated_hosts: Default::default(),
        drills: Default::default(),
    }
}

/// Applies what it wants until it wants nothing; tells how many commands that took.
fn settle(register: &mut Registration, state: &mut ControlState) -> usize {
    let mut index = state.at().map_or(0, |at| at.index);
    let mut count = 0;
    for round in 1..100 {
        let commands = register.poll(BootInstant(round * 10_000_000), None, state);
        if commands.is_empty() {
            return count;
        }
        for command in commands {
            index += 1;
            count += 1;
            let stamp = LogPosition { index, term: Term(1), time: UnixMicros(0) };
            state.apply(stamp, &command).unwrap_or_else(|refusal| panic!("{command:?}: {refusal}"));
        }
    }
    panic!("it never has enough");
}

fn founded() -> ControlState {
    let mut state = ControlState::default();
    let begin = [
        ControlCommand::AddNode { node: NODE, role: NodeRole::Full },
        ControlCommand::Membership(Membership::of([NODE])),
    ];
    for (index, command) in (1..).zip(&begin) {
        state.apply(LogPosition { index, term: Term(1), time: UnixMicros(0) }, command).unwrap();
    }
    state
}

#[test]
fn registration_finishes_in_a_few_proposals() {
    let (mut register, mut state) = (register(), founded());
    register.handle_site(facts("shop-1", 3));
    assert_eq!(settle(&mut register, &mut state), 5, "two hosts, the site, its vault, its cameras");
    let site = state.site(&SiteId::new("shop-1").unwrap()).unwrap();
    assert_eq!((site.revision, site.vault, site.cameras.len()), (3, Some(NODE), 1));
    assert_eq!(site.spec.prefer, [HostId::new("hub-1").unwrap()], "its vault's node");
    assert_eq!(settle(&mut register, &mut state), 0);
    register.handle_site(facts("shop-1", 4));
    assert_eq!(settle(&mut register, &mut state), 1, "a newer configuration");
    register.handle_site(facts("shop-1", 2));
    assert_eq!(settle(&mut register, &mut state), 0, "an older one");
}

#[test]
fn the_latest_drill_permissions_of_a_site_apply() {
    let (mut register, mut state) = (register(), founded());
    register.handle_site(SiteStandbySpec { drills: DrillPolicy::ShadowOnly, ..facts("shop-1", 3) });
    assert_eq!(settle(&mut register, &mut state), 6, "and what of drills it allows");
    let allowed = |state: &ControlState| state.site(&SiteId::new("shop-1").unwrap()).unwrap().drills_allowed;
    assert_eq!(allowed(&state), DrillPolicy::ShadowOnly);
    register.handle_site(SiteStandbySpec { drills: DrillPolicy::None, ..facts("shop-1", 2) });
    assert_eq!(settle(&mut register, &mut state), 0, "an older word");
    register.handle_site(facts("shop-1", 4));
    settle(&mut register, &mut state);
    assert_eq!(allowed(&state), DrillPolicy::All);
}

#[test]
fn registration_steps_are_proposed_promptly_and_only_once() {
    let (mut register, mut state) = (register(), founded());
    register.handle_site(facts("shop-1", 1));
    let (mut now, mut index, mut count) = (BootInstant(1_000_000), 100, 0);
    while state.site(&SiteId::new("shop-1").unwrap()).is_none_or(|site| site.revision == 0) {
        let commands = register.poll(now, None, &state);
        assert_eq!(register.poll(now + STEP_INTERVAL, None, &state), [], "it is under way");
        count += commands.len();
        for command in commands {
            index += 1;
            state.apply(LogPosition { index, term: Term(1), time: UnixMicros(0) }, &command).unwrap();
        }
        now = now + 2 * STEP_INTERVAL;
        assert!(register.poll_timeout() <= now, "it waits for something else");
        assert!(now < BootInstant(1_000_000) + RETRY_INTERVAL, "it takes too long");
    }
    assert_eq!(count, 5);
}

#[test]
fn host_preferences_are_preserved() {
    let (mut register, mut state) = (register(), founded());
    register.handle_site(facts("shop-1", 1));
    settle(&mut register, &mut state);
    let site = SiteId::new("shop-1").unwrap();
    let prefer = vec![HostId::new("hub-2").unwrap(), HostId::new("hub-1").unwrap()];
    let spec = SiteSpec { prefer: prefer.clone(), ..state.site(&site).unwrap().spec.clone() };
    let at = LogPosition { index: 100, term: Term(1), time: UnixMicros(0) };
    state.apply(at, &ControlCommand::SetSite { site: site.clone(), spec }).unwrap();
    assert_eq!(settle(&mut register, &mut state), 0);
    assert_eq!(state.site(&site).unwrap().spec.prefer, prefer);
}

#[test]
fn a_site_with_a_hub_nodes_name_gets_no_standby_and_disturbs_nobody() {
    let (mut register, mut state) = (register(), founded());
    register.handle_site(facts("hub-1", 1));
    register.handle_site(facts("shop-1", 1));
    settle(&mut register, &mut state);
    assert!(state.site(&SiteId::new("hub-1").unwrap()).is_none());
    assert!(state.site(&SiteId::new("shop-1").unwrap()).is_some());
}

#[test]
fn only_the_node_with_the_vault_registers_a_site() {
    let (mut register, mut state) = (register(), founded());
    register.handle_site(facts("shop-1", 1));
    settle(&mut register, &mut state);
    let other = LocalNode { node: NodeId(2), host: HostId::new("hub-2").unwrap(), ..register.own.clone() };
    let mut other = Registration::new(LocalNode {
        policy: StandbyPolicy { uplink_bps: 1, ..other.policy.clone() },
        ..other
    });
    other.handle_site(facts("shop-1", 9));
    let stamp = LogPosition { index: 100, term: Term(1), time: UnixMicros(0) };
    state.apply(stamp, &ControlCommand::AddNode { node: NodeId(2), role: NodeRole::Full }).unwrap();
    assert_eq!(settle(&mut other, &mut state), 1, "its own host, and nothing of the site");
    assert_eq!(state.site(&SiteId::new("shop-1").unwrap()).unwrap().revision, 1);
}

#[test]
fn a_removed_nodes_vault_is_reassigned_to_the_node_with_the_session() {
    let (mut register, mut state) = (register(), founded());
    register.handle_site(facts("shop-1", 1));
    settle(&mut register, &mut state);
    let out = [
        ControlCommand::AddNode { node: NodeId(2), role: NodeRole::Full },
        ControlCommand::Membership(Membership::of([NODE, NodeId(2)])),
        ControlCommand::Membership(Membership::of([NodeId(2)])),
    ];
    for (index, command) in (100..).zip(&out) {
        state.apply(LogPosition { index, term: Term(1), time: UnixMicros(0) }, command).unwrap();
    }
    let own = LocalNode { node: NodeId(2), host: HostId::new("hub-2").unwrap(), ..register.own.clone() };
    let mut other = Registration::new(own);
    other.handle_site(facts("shop-1", 9));
    settle(&mut other, &mut state);
    let site = state.site(&SiteId::new("shop-1").unwrap()).unwrap();
    assert_eq!((site.vault, site.revision), (Some(NodeId(2)), 9));
}

#[test]
fn nothing_is_proposed_before_the_log_knows_the_node() {
    let mut register = register();
    register.handle_site(facts("shop-1", 1));
    assert!(register.poll(BootInstant(1), None, &ControlState::default()).is_empty());
}

fn hold(state: &mut ControlState, until: UnixMicros) -> (SiteId, u64) {
    let site = SiteId::new("shop-1").unwrap();
    let index = state.at().unwrap().index + 1;
    let order = HoldSpec {
        cameras: Default::default(),
        from: UnixMicros(0),
        to: UnixMicros(1),
        until,
        reason: "theft".into(),
        by: "ada".into(),
    };
    let stamp = LogPosition { index, term: Term(1), time: UnixMicros(0) };
    state.apply(stamp, &ControlCommand::PlaceHold { site: site.clone(), order }).unwrap();
    (site, index)
}

#[test]
fn a_hold_confirmation_is_proposed_at_once_and_only_if_it_has_an_effect() {
    let (mut register, mut state) = (register(), founded());
    register.handle_site(facts("shop-1", 1));
    settle(&mut register, &mut state);
    let before = state.holds_digest(state.site(&SiteId::new("shop-1").unwrap()).unwrap());
    let (site, _) = hold(&mut state, UnixMicros(10));
    let now = BootInstant(2_000_000_000);
    register.poll(now, None, &state);
    register.handle_holds(site.clone(), before);
    assert_eq!(register.poll(now, None, &state), [], "said before it was told");
    let digest = state.holds_digest(state.site(&site).unwrap());
    register.handle_holds(site.clone(), digest);
    assert_eq!(register.poll(now, None, &state), [ControlCommand::ConfirmHolds { site, digest: digest.0 }]);
    assert_eq!(register.poll(now, None, &state), [], "once for each word");
}

#[test]
fn an_ended_hold_expires_a_day_later_if_the_clock_is_trusted() {
    let (mut register, mut state) = (register(), founded());
    register.handle_site(facts("shop-1", 1));
    settle(&mut register, &mut state);
    let (site, index) = hold(&mut state, UnixMicros(10));
    let day_later = UnixMicros(10 + 86_400_000_000);
    let over = ControlCommand::ExpireHold { site, hold: HoldId(index) };
    for (at, wall, expected) in
        [(3, None, vec![]), (4, Some(UnixMicros(day_later.0 - 1)), vec![]), (5, Some(day_later), vec![over])]
    {
        assert_eq!(
            register.poll(BootInstant(at * 1_000_000_000), wall.map(TrustedTime::assumed), &state),
            expected,
            "{wall:?}"
        );
    }
}
