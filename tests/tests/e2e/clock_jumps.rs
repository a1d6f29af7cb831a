//! The clocks of all machines jump at once, and machines reboot while that is in doubt.

use std::time::Duration;

use anyhow::ensure;
use holdfast_tests::clock::Clock;
use holdfast_tests::cluster::Cluster;
use holdfast_tests::scene::PATIENCE;
use testbed::rig::{Daemon, eventually};

use super::node_clocks::{Footage, clock_problems, ensure_held, play_prepared};

/// Clock guards and retention look every second.
const SEVERAL_LOOKS: Duration = Duration::from_secs(3);

fn doubts(daemon: &Daemon) -> anyhow::Result<bool> {
    // A node also shows the doubts of its sites.
    let all = clock_problems(daemon)?;
    Ok(all.iter().any(|problem| problem["kind"] == "clock_in_doubt" && problem["reported_kind"].is_null()))
}

fn await_doubt(cluster: &Cluster) -> anyhow::Result<()> {
    eventually("every node doubts its clock", PATIENCE, || {
        cluster.hubs.iter().try_for_each(|hub| {
            ensure!(doubts(hub)?, "{} doesn't", hub.name);
            Ok(())
        })
    })
}

fn ensure_nothing_ends(cluster: &Cluster, kept: &[Footage]) -> anyhow::Result<()> {
    eventually("a node leads, and the site is connected and has its hold", PATIENCE, || {
        ensure!(cluster.sites[0].get("/status")?["uplink"]["connected"] == true);
        cluster.leader().and_then(|_| ensure_held(cluster))
    })?;
    let began = wire::clock::now();
    while wire::clock::since(began) < SEVERAL_LOOKS {
        ensure_held(cluster)?;
        std::thread::sleep(Duration::from_millis(250));
    }
    await_doubt(cluster)?;
    for footage in kept {
        footage.export(&cluster.hubs[0])?;
        footage.export(&cluster.sites[0])?;
    }
    Ok(())
}

/// Between the jump and its end, `rebooted` names the machines that are switched off and on together, round by round.
fn all_clocks_jump(hubs: u8, has_store: bool, rebooted: impl Fn(&Cluster) -> Vec<Vec<&Daemon>>) {
    let one_clock_for_all = |cluster: &Cluster| {
        let clock = Clock::in_folder(cluster.dir(), "clock", "+0")?;
        cluster.sites[0].change(|text| text.replace("\n[archive]\n", "\n[archive]\nkeep_days_max = 30\n"))?;
        cluster.daemons().try_for_each(|daemon| clock.attach(daemon)).map(|()| clock)
    };
    play_prepared(hubs, has_store, one_clock_for_all, |cluster, clock| {
        let hub = &cluster.hubs[0];
        let held = Footage::next(hub, "shop-1")?;
        held.hold_for_35_days(cluster)?;
        hub.holdfast("token add weekly --role viewer --days 7")?;
        let kept = [held, Footage::next(hub, "shop-1")?];

        clock.set("+40d")?;
        await_doubt(cluster)?;
        for machines in rebooted(cluster) {
            machines.iter().try_for_each(|machine| machine.power_off())?;
            machines.iter().try_for_each(|machine| machine.start())?;
            ensure_nothing_ends(cluster, &kept)?;
        }
        let refused = hub.holdfast_of(None, "token add other --role viewer")?;
        ensure!(!refused.succeeded && refused.json.to_string().contains("weekly"), "{}", refused.json);

        clock.set("+0")?;
        eventually("the doubt has ended, and the hold has not", PATIENCE, || {
            cluster.daemons().try_for_each(|daemon| {
                ensure!(!doubts(daemon)?, "{} still doubts", daemon.name);
                ensure_held(cluster)
            })
        })?;
        ensure!(hub.get("/tokens")?.to_string().contains("weekly"), "the token is gone");
        kept.iter().try_for_each(|footage| footage.export(hub).map(drop))
    });
}

#[test]
fn a_jump_of_all_clocks_ends_nothing_when_one_of_three_nodes_reboots() {
    all_clocks_jump(3, false, |cluster| vec![vec![&cluster.hubs[1]]]);
}

#[test]
#[ignore = "long: four hubs, each with three rounds of reboots; ops/test.sh --long"]
fn a_jump_of_all_clocks_ends_nothing_when_the_site_the_hub_or_all_machines_reboot() {
    for (hubs, has_store) in [(1, false), (3, true), (1, true), (3, false)] {
        all_clocks_jump(hubs, has_store, |cluster| {
            vec![vec![&*cluster.sites[0]], cluster.hubs.iter().collect(), cluster.daemons().collect()]
        });
    }
}

#[test]
#[ignore = "long: waits for footage to expire after the reboots; ops/test.sh --long"]
fn a_confirmation_at_one_node_ends_the_doubt_of_all_machines_also_after_reboots() {
    let one_clock_for_all = |cluster: &Cluster| {
        let clock = Clock::in_folder(cluster.dir(), "clock", "+0")?;
        cluster.daemons().try_for_each(|daemon| clock.attach(daemon)).map(|()| clock)
    };
    play_prepared(3, false, one_clock_for_all, |cluster, clock| {
        // This site's footage is kept for 17 s. The jump itself doesn't age footage whose ledger has noted it.
        let old = Footage::next(&cluster.hubs[0], "shop-2")?;
        clock.set("+40d")?;
        await_doubt(cluster)?;
        cluster.daemons().try_for_each(Daemon::reboot)?;
        await_doubt(cluster)?;
        old.export(&cluster.hubs[0])?;

        std::fs::write(cluster.hubs[2].store.join("clock-confirmed"), "")?;
        old.await_expired(&cluster.hubs[0])?;
        eventually("no machine doubts its clock", PATIENCE, || {
            cluster.daemons().try_for_each(|daemon| {
                ensure!(!doubts(daemon)?, "{} does", daemon.name);
                Ok(())
            })
        })
    });
}
