//! Measurements, not checks: `cargo test --release -p holdfast-control-log measurements -- --ignored --nocapture`.

use std::time::{Duration, Instant};

use decide::control::{
    BitsPerSecond, CameraSpec, ControlCommand, ControlState, FailbackPolicy, HostKind, HostSpec, LogPosition,
    RecordingLoad, SiteSpec, StandbyTier,
};
use decide::ids::{CameraId, HostId};
use decide::{SiteId, Term};
use wire::UnixMicros;

use super::cluster::{Cluster, commit_host, leadership, members, wait_for_leader};
use crate::TwoVoterPolicy;

fn report(what: &str, mut all: Vec<Duration>) {
    all.sort();
    let at = |share: usize| all[(all.len() - 1) * share / 100];
    println!("{what}: p50 {:?}, p99 {:?}, max {:?} of {}", at(50), at(99), at(100), all.len());
}

async fn proposals(what: &str, log: &crate::ControlLog) {
    let mut all = Vec::new();
    for n in 0..300 {
        let begun = wire::clock::now();
        commit_host(log, &format!("h{}", n % 10)).await;
        all.push(begun.elapsed());
    }
    report(what, all);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "a measurement"]
async fn measure_proposal_latency_and_leader_failover() {
    let cluster = Cluster::new();
    let log = cluster.start(1).await;
    log.bootstrap(members([1]), TwoVoterPolicy::Refuse).await.unwrap();
    leadership(&log, |now| now.own_term.is_some()).await;
    proposals("proposal to committed, one node", &log).await;
    cluster.end().await;

    let (cluster, mut logs, leader) = Cluster::start_three().await;
    proposals("proposal to committed, at the leader of three", &logs[&leader]).await;
    let mut gone = Vec::new();
    let mut leader = leader;
    for _ in 0..10 {
        let begun: Instant = wire::clock::now();
        cluster.stop(leader).await;
        logs.remove(&leader);
        let next = wait_for_leader(logs.values()).await;
        gone.push(begun.elapsed());
        logs.insert(leader, cluster.start(leader).await);
        leader = next;
    }
    report("a stopped leader to another that may decide", gone);
    cluster.end().await;
}

#[test]
#[ignore = "a measurement"]
fn measure_cloning_and_serializing_a_large_state() {
    let mut state = ControlState::with_initial_nodes([]);
    let mut index = 0;
    let mut apply = |state: &mut ControlState, command: ControlCommand| {
        index += 1;
        state.apply(LogPosition { index, term: Term(1), time: UnixMicros(0) }, &command).unwrap();
    };
    for site in 0..1000 {
        let (name, home) =
            (SiteId::new(format!("site-{site}")).unwrap(), HostId::new(format!("site-{site}")).unwrap());
        let kind = HostKind::Site(name.clone());
        let host = HostSpec {
            kind,
            capacity: RecordingLoad::default(),
            domain: "site".into(),
            draining: false,
            sites_at_once: None,
        };
        apply(&mut state, ControlCommand::SetHost { host: home.clone(), spec: host });
        let failback = FailbackPolicy::default();
        let spec = SiteSpec {
            home,
            priority: 1,
            tier: StandbyTier::Warm,
            failback,
            uplink: BitsPerSecond(1),
            streams_max: u32::MAX,
            prefer: vec![],
        };
        apply(&mut state, ControlCommand::SetSite { site: name.clone(), spec });
        let camera =
            CameraSpec { priority: 1, main_rate: BitsPerSecond(1), sub_rate: None, single_session: false };
        let cameras =
            (0..16).map(|n| (CameraId::new(format!("{name}/camera-{n}")).unwrap(), camera)).collect();
        apply(
            &mut state,
            ControlCommand::SetSiteConfig {
                site: name,
                revision: 1,
                cameras,
                log_ins_since: None,
                certificate: UnixMicros(1),
            },
        );
    }
    let timed = |what: &str, act: &mut dyn FnMut()| {
        let all = (0..20).map(|_| {
            let begun = wire::clock::now();
            act();
            begun.elapsed()
        });
        report(what, all.collect());
    };
    timed("copy of a state of 1,000 sites with 16 cameras", &mut || {
        drop(std::hint::black_box(state.clone()))
    });
    let mut bytes = 0;
    timed("the same as JSON", &mut || bytes = serde_json::to_vec(&state).unwrap().len());
    println!("{bytes} bytes of JSON");
}
