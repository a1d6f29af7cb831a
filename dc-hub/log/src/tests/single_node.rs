//! A quorum of one.

use decide::control::{
    BitsPerSecond, ControlCommand, ControlState, FailbackPolicy, HoldSpec, HostKind, HostSpec, LogPosition,
    Membership, NodeRole, RecordingLoad, SiteSpec, StandbyTier,
};
use decide::ids::HostId;
use decide::{CameraId, NodeId, SiteId, Term};
use wire::UnixMicros;

use super::cluster::{Cluster, commit_host, has_host, host, leadership, member, members, wait_for_host};
use crate::disk::Disk;
use crate::{ControlLog, LogOptions, MembershipChangeError, OpenError, ProposeError, TwoVoterPolicy};

#[tokio::test(flavor = "multi_thread")]
async fn a_single_node_commits_proposals_and_survives_a_restart() {
    let cluster = Cluster::new();
    let log = cluster.start(1).await;
    assert!(matches!(log.propose(host("early")).await, Err(ProposeError::NoLeader)), "not founded yet");
    log.bootstrap(members([1]), TwoVoterPolicy::Refuse).await.unwrap();
    let reign = leadership(&log, |now| now.own_term.is_some()).await.own_term.unwrap();
    assert_eq!(log.state().membership(), &Membership::of([NodeId(1)]));
    assert_eq!(log.state().nodes()[&NodeId(1)].role, NodeRole::Full);

    let proposed = commit_host(&log, "hub-1").await;
    assert_eq!(proposed.outcome, Ok(vec![]));
    let at = log.state().at().unwrap();
    assert_eq!((at.index, at.term), (proposed.index, reign));
    let refused =
        log.propose(ControlCommand::RevokeHost { host: HostId::new("nobody").unwrap() }).await.unwrap();
    assert!(
        refused.outcome.is_err() && refused.index > proposed.index,
        "refused, and in the log all the same"
    );

    let before = log.state();
    cluster.stop(1).await;
    assert!(log.propose(host("late")).await.is_err());
    let again = cluster.start(1).await;
    leadership(&again, |now| now.own_term.is_some_and(|term| term > reign)).await;
    assert_eq!(again.state(), before);
    commit_host(&again, "hub-2").await;
    assert!(has_host(&again, "hub-2"));
    assert_eq!(
        again.bootstrap(members([1]), TwoVoterPolicy::Refuse).await,
        Err(MembershipChangeError::Founded)
    );
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restart_recovers_the_state_from_a_snapshot_and_later_entries() {
    let cluster = Cluster::new();
    let log = cluster.start(1).await;
    log.bootstrap(members([1]), TwoVoterPolicy::Refuse).await.unwrap();
    leadership(&log, |now| now.own_term.is_some()).await;
    for name in ["a", "b"] {
        commit_host(&log, name).await;
    }
    let last = Some(commit_host(&log, "c").await.index);
    log.raft().trigger().snapshot().await.unwrap();
    let waiting = log.raft().wait(Some(std::time::Duration::from_secs(30)));
    waiting.metrics(|metrics| metrics.snapshot.map(|id| id.index) == last, "snapshot").await.unwrap();
    commit_host(&log, "d").await;
    let before = log.state();
    cluster.stop(1).await;
    let again = cluster.start(1).await;
    wait_for_host(&again, "d").await;
    let waiting = again.raft().wait(Some(std::time::Duration::from_secs(30)));
    waiting.metrics(|metrics| metrics.snapshot.map(|id| id.index) == last, "snapshot").await.unwrap();
    assert_eq!(again.status().snapshot, last);
    assert_eq!(again.state(), before);
    cluster.end().await;
}

#[tokio::test]
async fn a_log_belongs_to_one_node() {
    let cluster = Cluster::new();
    cluster.start(1).await;
    cluster.stop(1).await;
    let peers = std::sync::Arc::new(UnreachablePeers);
    let options =
        LogOptions { me: NodeId(2), dir: cluster.folder(1), timing: crate::RaftTimeouts::default() };
    let error = ControlLog::open(options, peers).await.err().unwrap();
    assert!(matches!(error, OpenError::OtherNode { found: NodeId(1), me: NodeId(2), .. }), "{error}");
}

struct UnreachablePeers;

impl crate::PeerTransport for UnreachablePeers {
    fn call(&self, node: NodeId, _: bytes::Bytes) -> crate::PeerResponseFuture<'_> {
        Box::pin(async move { Err(crate::PeerError::NotSent { node, why: "nobody is there".into() }) })
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn bootstrap_errors_are_explained() {
    let cluster = Cluster::new();
    let log = cluster.start(1).await;
    assert_eq!(
        log.bootstrap(members([2, 3, 4]), TwoVoterPolicy::Refuse).await,
        Err(MembershipChangeError::FounderMissing(NodeId(1)))
    );
    assert_eq!(
        log.bootstrap(members([1, 2]), TwoVoterPolicy::Refuse).await,
        Err(MembershipChangeError::TwoVoters)
    );
    let same = [(NodeId(1), member(1)), (NodeId(2), member(2)), (NodeId(3), member(2))].into();
    assert_eq!(
        log.bootstrap(same, TwoVoterPolicy::Refuse).await,
        Err(MembershipChangeError::NameTaken("hub-2".into()))
    );
    cluster.start(2).await;
    log.bootstrap(members([1, 2]), TwoVoterPolicy::Accept).await.unwrap();
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_node_applies_all_stored_entries_on_startup() {
    let cluster = Cluster::new();
    let log = cluster.start(1).await;
    log.bootstrap(members([1]), TwoVoterPolicy::Refuse).await.unwrap();
    leadership(&log, |now| now.own_term.is_some()).await;
    commit_host(&log, "a").await;
    let before = log.state();
    cluster.stop(1).await;
    // A power cut takes the hint how far was committed: it is not synced.
    let disk = Disk::open(cluster.folder(1), NodeId(1)).unwrap();
    let mut change = disk.change();
    change.put("committed", &None::<()>);
    disk.write_blocking(change.finish().unwrap(), true).unwrap();
    disk.close();
    let again = cluster.start(1).await;
    assert_eq!(again.state(), before);
    cluster.end().await;
}

/// The state is sent and stored as JSON, so it must round-trip, including maps keyed by names.
#[test]
fn the_state_round_trips_through_json() {
    let mut state = ControlState::with_initial_nodes([(NodeId(1), NodeRole::Witness)]);
    let (site, home) = (SiteId::new("shop").unwrap(), HostId::new("shop").unwrap());
    let kind = HostKind::Site(site.clone());
    let spec = HostSpec {
        kind,
        capacity: RecordingLoad::default(),
        domain: "shop".into(),
        draining: false,
        sites_at_once: None,
    };
    let commands = [
        ControlCommand::Membership(Membership::of([NodeId(1)])),
        ControlCommand::SetHost { host: home.clone(), spec },
        ControlCommand::SetSite { site: site.clone(), spec: a_site(home) },
        ControlCommand::PlaceHold { site, order: a_hold() },
    ];
    for (index, command) in (0..).zip(&commands) {
        let stamp = LogPosition { index, term: Term(u64::MAX), time: UnixMicros(-1) };
        state.apply(stamp, command).unwrap();
    }
    let text = serde_json::to_string(&state).unwrap();
    assert_eq!(serde_json::from_str::<ControlState>(&text).unwrap(), state);
}

fn a_site(home: HostId) -> SiteSpec {
    let failback = FailbackPolicy::default();
    let (uplink, streams_max) = (BitsPerSecond(1), 9);
    SiteSpec { home, priority: 1, tier: StandbyTier::Warm, failback, uplink, streams_max, prefer: Vec::new() }
}

fn a_hold() -> HoldSpec {
    let (from, to, until) = (UnixMicros(1), UnixMicros(2), UnixMicros(3));
    let (reason, by) = ("a theft".into(), "ada".into());
    HoldSpec { cameras: [CameraId::new("shop/till-1").unwrap()].into(), from, to, until, reason, by }
}
