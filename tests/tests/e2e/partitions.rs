//! Three voters are partitioned, frozen and healed. At most one ever has authority, and a stale node that returns changes
//! nothing.

use std::time::Duration;

use anyhow::ensure;
use holdfast_tests::cluster::{CAMERA, Cluster, Layout, play, play_with, recorder};
use holdfast_tests::scene::PATIENCE;
use testbed::rig::{Daemon, wait_until};
use wire::UnixMicros;

/// A way to cut a WAN.
type Cut = fn(&Cluster) -> anyhow::Result<()>;

/// Longer than the timeout for silence without other evidence.
const LONG_S: f64 = 20.0;
/// Covers replacing a silent standby host, plus all other timers.
const TAKEOVER: Duration = Duration::from_secs(50);

#[test]
fn a_minority_activates_nothing_and_the_majority_does() {
    the_majority_takes_over(|lone, other| lone.cut(other));
}

/// The leader receives from the others, but its own packets are dropped.
#[test]
#[ignore = "long"]
fn a_leader_that_cannot_send_activates_nothing_and_the_majority_does() {
    the_majority_takes_over(|lone, other| other.drop_packets_from(lone));
}

/// Partitions the leader from the other nodes and kills a recorder.
fn the_majority_takes_over(part: impl Fn(&Daemon, &Daemon) -> anyhow::Result<()>) {
    play(3, 1, |cluster| {
        let lone = cluster.leader()?;
        let others: Vec<usize> = (0..3).filter(|hub| *hub != lone).collect();
        others.iter().try_for_each(|other| part(&cluster.hubs[lone], &cluster.hubs[*other]))?;
        let killed = cluster.sites[0].kill()?;
        let standby = cluster.await_standby((others[0], 0))?;
        ensure!(standby != lone, "the node that was cut off has authority");
        let taken = wire::clock::wall();
        ensure!(taken.since(killed) < TAKEOVER, "it took {:?}", taken.since(killed));
        cluster.await_recorded(&cluster.hubs[standby], 0, taken, 3.0)?;
        let lone_knows = cluster.why(lone, 0)?["known"].clone();
        ensure!(recorder(&lone_knows).is_none(), "alone it moved authority: {lone_knows:#}");
        let own = cluster.recorded_s(&cluster.hubs[lone], 0, killed + Duration::from_secs(2))?;
        ensure!(own == 0.0, "alone it recorded {own} s");
        cluster.hubs.iter().try_for_each(|hub| hub.heal())?;
        let agreed = cluster.await_agreement(0)?;
        ensure!(recorder(&agreed) == Some(&cluster.hubs[standby].name), "{agreed:#}");
        come_home(cluster, others[0], 2)
    });
}

#[test]
#[ignore = "long"]
fn a_leader_that_was_frozen_changes_nothing_when_it_is_back() {
    play(3, 1, |cluster| {
        let frozen = cluster.leader()?;
        let witness = (frozen + 1) % 3;
        cluster.hubs[frozen].freeze()?;
        let killed = cluster.sites[0].kill()?;
        let standby = cluster.await_standby((witness, 0))?;
        ensure!(standby != frozen, "a node that stands still has authority");
        let taken = wire::clock::wall();
        ensure!(taken.since(killed) < TAKEOVER, "it took {:?}", taken.since(killed));
        cluster.await_recorded(&cluster.hubs[standby], 0, taken, 3.0)?;
        let before = cluster.why(witness, 0)?["known"]["epoch"].clone();
        cluster.hubs[frozen].thaw()?;
        let thawed = wire::clock::wall();
        let agreed = cluster.await_agreement(0)?;
        cluster.await_recorded(&cluster.hubs[standby], 0, thawed, 5.0)?;
        ensure!(agreed["epoch"] == before, "the epoch moved: {agreed:#}");
        ensure!(cluster.authority_changes(witness, 0)? == 1, "{:#}", cluster.why(witness, 0)?);
        come_home(cluster, witness, 2)
    });
}

#[test]
fn a_leader_whose_disk_hangs_is_replaced() {
    play_with(Layout { hubs: 3, sites: 1, own_disks: true, ..Layout::default() }, |cluster| {
        let hanging = cluster.leader()?;
        let witness = (hanging + 1) % 3;
        cluster.disk(hanging)?.hang()?;
        let killed = cluster.sites[0].kill()?;
        let standby = cluster.await_standby((witness, 0))?;
        ensure!(standby != hanging, "a node that can't write has authority");
        let taken = wire::clock::wall();
        ensure!(taken.since(killed) < TAKEOVER, "it took {:?}", taken.since(killed));
        cluster.await_recorded(&cluster.hubs[standby], 0, taken, 3.0)?;
        let is_told = |problem: &serde_json::Value| {
            problem["kind"] == "node_outside" && problem["node"] == *cluster.hubs[hanging].name
        };
        wait_until("another node says that its disk hangs", PATIENCE, || {
            let problems = cluster.hubs[witness].get("/problems")?;
            Ok(problems["problems"].as_array().is_some_and(|problems| problems.iter().any(is_told)))
        })?;
        cluster.disk(hanging)?.resume()?;
        let agreed = cluster.await_agreement(0)?;
        ensure!(recorder(&agreed) == Some(&cluster.hubs[standby].name), "{agreed:#}");
        come_home(cluster, witness, 2)
    });
}

#[test]
#[ignore = "long: a minute; ops/test.sh --long"]
fn a_frozen_standby_is_replaced_and_stops_when_it_resumes() {
    play(3, 1, |cluster| {
        cluster.sites[0].kill()?;
        let first = cluster.await_standby((cluster.leader()?, 0))?;
        cluster.await_recorded(&cluster.hubs[first], 0, wire::clock::wall(), 2.0)?;
        cluster.hubs[first].freeze()?;
        let witness = (first + 1) % 3;
        let name = cluster.hubs[first].name.clone();
        cluster.await_node_view((witness, 0), "another standby has authority", |known| {
            recorder(known).is_some_and(|host| host != name)
        })?;
        let second = cluster.await_standby((witness, 0))?;
        cluster.await_recorded(&cluster.hubs[second], 0, wire::clock::wall(), 3.0)?;
        cluster.hubs[first].thaw()?;
        let agreed = cluster.await_agreement(0)?;
        ensure!(recorder(&agreed) == Some(&cluster.hubs[second].name), "{agreed:#}");
        // By then the old standby knows that it was replaced, and must have stopped recording.
        let known = wire::clock::wall() + Duration::from_secs(2);
        cluster.await_recorded(&cluster.hubs[second], 0, known, 4.0)?;
        // Its footage would be shown, or be hidden behind that of the new standby.
        let shown =
            cluster.hubs[first].get(&format!("/sites/shop-1/cameras/{CAMERA}/coverage?from={}", known.0))?;
        let recorders = cluster.origins(&cluster.hubs[first], 0, known)?.len();
        ensure!(recorders == 1 && shown["hidden_segments"] == 0, "the old standby recorded more: {shown:#}");
        come_home(cluster, witness, 3)
    });
}

#[test]
#[ignore = "long: four cuts of 20 s; ops/test.sh --long"]
fn no_kind_of_wan_cut_moves_authority() {
    play(3, 2, |cluster| {
        let ways: [(&str, Cut); 4] = [
            ("both ways, from all nodes", |cluster| {
                cluster.hubs.iter().try_for_each(|hub| hub.cut(&cluster.sites[0]))
            }),
            ("from the site to the nodes", |cluster| {
                cluster.hubs.iter().try_for_each(|hub| hub.drop_packets_from(&cluster.sites[0]))
            }),
            ("from the nodes to the site", |cluster| {
                cluster.hubs.iter().try_for_each(|hub| cluster.sites[0].drop_packets_from(hub))
            }),
            ("from all nodes but one", |cluster| {
                cluster.hubs[..2].iter().try_for_each(|hub| hub.cut(&cluster.sites[0]))
            }),
        ];
        for (way, cut) in ways {
            let began = wire::clock::wall();
            cut(cluster)?;
            cluster.await_recorded(&cluster.sites[0], 0, began, LONG_S)?;
            heal_all(cluster)?;
            cluster.await_home(0)?;
            for hub in 0..3 {
                for site in 0..2 {
                    let moves = cluster.authority_changes(hub, site)?;
                    ensure!(moves == 0, "cut {way}: {:#}", cluster.why(hub, site)?);
                }
            }
        }
        for (site, account) in cluster.account()? {
            ensure!(account.holes.is_empty(), "{site}: {:?}", account.holes);
        }
        Ok(())
    });
}

fn heal_all(cluster: &Cluster) -> anyhow::Result<()> {
    cluster.daemons().try_for_each(|machine| machine.heal())
}

/// Restarts the site's recorder and waits for failback. Checks that footage is missing only where no recorder was running.
fn come_home(cluster: &mut Cluster, witness: usize, moves: usize) -> anyhow::Result<()> {
    cluster.start_agent(0)?;
    cluster.await_home(0)?;
    let seen = cluster.authority_changes(witness, 0)?;
    ensure!(seen == moves, "authority moved {seen} times: {:#}", cluster.why(witness, 0)?);
    let home: UnixMicros = wire::clock::wall();
    cluster.await_recorded(&cluster.sites[0], 0, home, 2.0)?;
    for (site, account) in cluster.account()? {
        // Each authority change except the failback may leave one hole.
        ensure!(account.holes.len() < moves, "{site}: {:?}", account.holes);
    }
    Ok(())
}
