//! Three replicas: a majority agrees, a minority doesn't, and nobody calls unknown what is not.

use decide::NodeId;
use decide::VoteRound;
use decide::control::{ControlCommand, Membership};
use decide::ids::{PathId, SiteId};

use super::cluster::{
    Cluster, commit_host, has_host, host, leadership, wait_for_host, wait_for_leader, with_timeout,
};
use crate::ProposeError;
use crate::message::Request;

fn others(leader: u64) -> [u64; 2] {
    let all: Vec<u64> = (1..=3).filter(|id| *id != leader).collect();
    [all[0], all[1]]
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dead_leader_is_replaced_and_catches_up_when_it_is_back() {
    let (cluster, mut logs, leader) = Cluster::start_three().await;
    let [a, b] = others(leader);
    leadership(&logs[&a], |now| now.leader == Some(NodeId(leader))).await;
    commit_host(&logs[&a], "first").await;
    assert!(has_host(&logs[&leader], "first"), "applied at the leader when it is answered");

    cluster.stop(leader).await;
    logs.remove(&leader);
    let next = wait_for_leader(logs.values()).await;
    commit_host(&logs[&next], "second").await;

    let back = cluster.start(leader).await;
    for log in [&logs[&a], &logs[&b], &back] {
        wait_for_host(log, "second").await;
    }
    assert_eq!(logs[&a].state(), logs[&b].state());
    assert_eq!(back.state(), logs[&a].state());
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_hands_over_without_waiting_for_an_election_timeout() {
    let (cluster, mut logs, leader) = Cluster::start_three().await;
    commit_host(&logs[&leader], "first").await;
    let before = logs[&leader].status().term;
    let [a, b] = others(leader);
    logs[&a].hand_over().await;
    assert_eq!(logs[&leader].status().term, before, "one that doesn't lead has nothing to hand over");
    logs[&leader].hand_over().await;
    leadership(&logs[&leader], |now| now.leader.is_some_and(|next| next != NodeId(leader))).await;
    cluster.stop(leader).await;
    logs.remove(&leader);
    let next = wait_for_leader(logs.values()).await;
    commit_host(&logs[&next], "second").await;
    assert_eq!(logs[&a].status().term.0.max(logs[&b].status().term.0), before.0 + 1, "no election");
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_isolated_leader_commits_nothing_and_reports_an_unknown_outcome() {
    let (cluster, logs, leader) = Cluster::start_three().await;
    let [a, b] = others(leader);
    cluster.cut([leader]);
    // It still believes that it leads, and puts this into its own log: what becomes of it is open.
    let unknown = logs[&leader].propose(host("alone")).await.unwrap_err();
    assert!(unknown.is_unknown(), "{unknown}");
    leadership(&logs[&leader], |now| now.leader.is_none()).await;
    // By now it knows better, and puts nothing into its log.
    let refused = logs[&leader].propose(host("later")).await.unwrap_err();
    assert!(matches!(refused, ProposeError::NoLeader), "{refused}");

    let next = wait_for_leader([&logs[&a], &logs[&b]]).await;
    commit_host(&logs[&next], "majority").await;
    assert!(!has_host(&logs[&leader], "majority"));
    cluster.cut([]);
    wait_for_host(&logs[&leader], "majority").await;
    assert!(!has_host(&logs[&leader], "alone"), "another leader's entry stands in its place");
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_proposal_waits_for_the_election_after_its_leader_has_died() {
    let (cluster, logs, leader) = Cluster::start_three().await;
    let [a, b] = others(leader);
    commit_host(&logs[&leader], "before").await;
    wait_for_host(&logs[&a], "before").await;
    cluster.stop(leader).await;
    let mut proposal = std::pin::pin!(logs[&a].propose(host("during")));
    assert!(futures::poll!(&mut proposal).is_pending(), "it is refused at once");
    // Split votes may outlast its patience, and then it must have had no effect.
    let result = proposal.await;
    let next = wait_for_leader([&logs[&a], &logs[&b]]).await;
    commit_host(&logs[&next], "after").await;
    assert_eq!(has_host(&logs[&next], "during"), result.is_ok(), "{result:?}");
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_proposal_waits_for_a_leader_whose_followers_were_slow_to_answer() {
    let (cluster, logs, leader) = Cluster::start_three().await;
    cluster.cut(others(leader));
    leadership(&logs[&leader], |now| now.leader.is_none()).await;
    let mut proposal = std::pin::pin!(logs[&leader].propose(host("paused")));
    let refusal = tokio::time::timeout(crate::RaftTimeouts::default().heartbeat, &mut proposal).await;
    assert!(refusal.is_err(), "{refusal:?}");
    cluster.cut([]);
    proposal.await.unwrap().outcome.unwrap();
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rejoining_follower_does_not_depose_a_healthy_leader() {
    let (cluster, logs, leader) = Cluster::start_three().await;
    let reign = logs[&leader].leadership().borrow().own_term;
    let [a, _] = others(leader);
    cluster.cut([a]);
    // Long enough for it to ask for an election, several times.
    tokio::time::sleep(crate::RaftTimeouts::default().election_max * 4).await;
    assert_eq!(logs[&a].status().term, logs[&leader].status().term, "asked, and never raised the term");
    cluster.cut([]);
    commit_host(&logs[&leader], "after").await;
    wait_for_host(&logs[&a], "after").await;
    assert_eq!(logs[&leader].leadership().borrow().own_term, reign);
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_voter_cannot_be_impersonated() {
    let (cluster, logs, leader) = Cluster::start_three().await;
    let [a, b] = others(leader);
    leadership(&logs[&a], |now| now.leader == Some(NodeId(leader))).await;
    let word = |voter: u64| ControlCommand::VoteHeard {
        site: SiteId::new("shop").unwrap(),
        round: VoteRound(1),
        voter: NodeId(voter),
        path: PathId::new("wan").unwrap(),
    };
    assert!(matches!(logs[&a].propose(word(b)).await, Err(ProposeError::NotYours { .. })));
    // A follower's program that doesn't check is checked at the leader.
    let request =
        logs[&a].peer_client().encode_envelope(NodeId(leader), None, Request::Propose(word(b))).unwrap();
    let answer = logs[&leader].handle(NodeId(a), request).await;
    assert!(String::from_utf8_lossy(&answer).contains("NotDone"), "{answer:?}");
    let own = logs[&a].propose(word(a)).await.unwrap();
    assert!(own.outcome.is_err(), "there is no such site: that is for `apply` to say");
    let members = ControlCommand::Membership(Membership::of([NodeId(a)]));
    assert!(matches!(logs[&leader].propose(members).await, Err(ProposeError::NotYours { .. })));
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn every_replica_publishes_the_same_states_in_order() {
    let (cluster, logs, _) = Cluster::start_three().await;
    let mut follows: Vec<_> = logs.values().map(crate::ControlLog::follow).collect();
    let leader = wait_for_leader(logs.values()).await;
    for n in 0..20 {
        commit_host(&logs[&leader], &format!("h{n}")).await;
    }
    let mut published = Vec::new();
    for follow in &mut follows {
        let mut states = Vec::new();
        loop {
            let applied = with_timeout("an entry", follow.next()).await.unwrap();
            let hosts = applied.state.hosts().len();
            states.push((applied.index, hosts));
            if hosts == 20 {
                break;
            }
        }
        let from = states.iter().position(|(_, hosts)| *hosts == 1).unwrap();
        published.push(states.split_off(from));
    }
    assert_eq!(published[0].len(), 20, "each entry, one by one");
    assert!(published.iter().all(|one| *one == published[0]));
    cluster.end().await;
}
