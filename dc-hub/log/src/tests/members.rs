//! Nodes come and go; ids don't come back.

use decide::NodeId;
use decide::control::{CommandRefusal, Membership, NodeRole};

use super::cluster::{
    Cluster, commit_host, has_host, leadership, member, members, wait_for_host, wait_for_leader,
};
use crate::{Member, MembershipChangeError, TwoVoterPolicy};

fn nodes(ids: impl IntoIterator<Item = u64>) -> Membership {
    Membership::of(ids.into_iter().map(NodeId))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_log_grows_from_one_to_three_and_its_first_node_may_leave() {
    let cluster = Cluster::new();
    let first = cluster.start(1).await;
    first.bootstrap(members([1]), TwoVoterPolicy::Refuse).await.unwrap();
    leadership(&first, |now| now.own_term.is_some()).await;
    commit_host(&first, "before").await;

    let second = cluster.start(2).await;
    assert_eq!(
        first.add_node(NodeId(2), member(2), TwoVoterPolicy::Refuse).await,
        Err(MembershipChangeError::TwoVoters)
    );
    first.add_node(NodeId(2), member(2), TwoVoterPolicy::Accept).await.unwrap();
    assert!(has_host(&second, "before"), "it votes once it has caught up");
    let third = cluster.start(3).await;
    let witness = Member { role: NodeRole::Witness, ..member(3) };
    // Asked at a node that doesn't lead.
    leadership(&second, |now| now.leader.is_some()).await;
    second.add_node(NodeId(3), witness.clone(), TwoVoterPolicy::Refuse).await.unwrap();
    assert_eq!(first.state().membership(), &nodes([1, 2, 3]));
    assert_eq!(first.state().nodes()[&NodeId(3)].role, NodeRole::Witness);
    second.add_node(NodeId(3), witness, TwoVoterPolicy::Refuse).await.unwrap();

    assert_eq!(
        first.remove_node(NodeId(9), TwoVoterPolicy::Refuse).await,
        Err(MembershipChangeError::NoNode(NodeId(9)))
    );
    assert_eq!(
        first.remove_node(NodeId(1), TwoVoterPolicy::Refuse).await,
        Err(MembershipChangeError::TwoVoters)
    );
    first.remove_node(NodeId(1), TwoVoterPolicy::Accept).await.unwrap();
    let leader = wait_for_leader([&second, &third]).await;
    let log = if leader == 2 { &second } else { &third };
    commit_host(log, "after").await;
    assert_eq!(log.state().membership(), &nodes([2, 3]));
    assert!(log.state().nodes()[&NodeId(1)].removed);
    let again = log.add_node(NodeId(1), member(1), TwoVoterPolicy::Refuse).await;
    assert_eq!(again, Err(MembershipChangeError::Refused(CommandRefusal::NodeIdUsed(NodeId(1)))));
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn founders_keep_their_roles() {
    let cluster = Cluster::new();
    let mut logs = Vec::new();
    for id in 1..=3 {
        logs.push(cluster.start(id).await);
    }
    let mut founders = members(1..=3);
    founders.insert(NodeId(3), Member { role: NodeRole::Witness, ..member(3) });
    logs[0].bootstrap(founders.clone(), TwoVoterPolicy::Refuse).await.unwrap();
    let leader = wait_for_leader(&logs).await;
    commit_host(&logs[usize::try_from(leader).unwrap() - 1], "x").await;
    for log in &logs {
        wait_for_host(log, "x").await;
        assert_eq!(log.state().membership(), &nodes(1..=3));
        assert_eq!(log.state().nodes()[&NodeId(3)].role, NodeRole::Witness);
        assert_eq!(*log.members().borrow(), founders);
    }
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_node_gets_a_snapshot_after_the_log_was_purged() {
    let cluster = Cluster::new();
    let first = cluster.start(1).await;
    first.bootstrap(members([1]), TwoVoterPolicy::Refuse).await.unwrap();
    leadership(&first, |now| now.own_term.is_some()).await;
    // Random names make a snapshot of several pieces.
    for number in 0..40 {
        let domain = (0..4000).map(|_| format!("{:016x}", wire::clock::seed())).collect();
        let kind = decide::control::HostKind::Site(decide::SiteId::new("shop").unwrap());
        let spec = decide::control::HostSpec {
            kind,
            capacity: Default::default(),
            domain,
            draining: false,
            sites_at_once: None,
        };
        let host = decide::HostId::new(format!("large-{number}")).unwrap();
        first
            .propose(decide::control::ControlCommand::SetHost { host, spec })
            .await
            .unwrap()
            .outcome
            .unwrap();
    }
    let last = commit_host(&first, "old").await.index;
    let raft = first.raft();
    raft.trigger().snapshot().await.unwrap();
    let wait = || raft.wait(Some(std::time::Duration::from_secs(30)));
    wait().metrics(|now| now.snapshot.is_some_and(|id| id.index >= last), "snapshot").await.unwrap();
    raft.trigger().purge_log(last).await.unwrap();
    wait().metrics(|now| now.purged.is_some_and(|id| id.index >= last), "purge").await.unwrap();

    let second = cluster.start(2).await;
    first.add_node(NodeId(2), member(2), TwoVoterPolicy::Accept).await.unwrap();
    assert!(has_host(&second, "old"));
    assert!(second.status().snapshot.is_some_and(|index| index >= last));
    commit_host(&first, "new").await;
    wait_for_host(&second, "new").await;
    assert_eq!(first.state(), second.state());
    cluster.end().await;
}
