//! A standby dies after taking over.

use anyhow::{Context, ensure};
use holdfast_tests::cluster::{CAMERA, Cluster, Layout, play_with, recorder};
use holdfast_tests::status::{Hub, ObservedSite, Observer, Recorder, Source, WatchedArchive};

use super::{BY_STANDBY, LASTS};

#[test]
fn status_stays_correct_while_a_dead_standby_is_replaced() {
    // The first node keeps the vault and is never a standby, so it can be queried throughout.
    play_with(Layout { hubs: 3, sites: 1, apart: true, ..Layout::default() }, |cluster| {
        let observer = observe(cluster);
        cluster.sites[0].kill()?;
        let standby = cluster.await_standby((0, 0))?;
        cluster.await_recorded(&cluster.hubs[standby], 0, wire::clock::wall(), 3.0)?;
        let dead = cluster.hubs[standby].name.clone();
        cluster.hubs[standby].kill()?;
        let killed = wire::clock::wall();
        cluster.await_node_view((0, 0), "another node records", |known| {
            recorder(known).is_some_and(|host| host != dead)
        })?;
        let other = cluster.await_standby((0, 0))?;
        cluster.await_recorded(&cluster.hubs[other], 0, killed, LASTS.as_secs_f64())?;
        let (recorders, answers) = observer.now(CAMERA);
        ensure!(recorders == [Recorder::Standby], "{recorders:?} record it");
        for source in Source::ALL {
            let answer = answers.get(&source).with_context(|| format!("{source:?} says nothing"))?;
            ensure!(answer.agrees_with(BY_STANDBY), "{source:?} said {answer:?}");
        }
        observer.check(|_, _, _| false)
    });
}

fn observe(cluster: &Cluster) -> Observer {
    let site = &cluster.sites[0];
    let observed = ObservedSite {
        id: site.name.clone(),
        cameras: vec![CAMERA.to_owned()],
        home: WatchedArchive::new(Recorder::Site, &site.store, &site.config),
    };
    let vault = |hub: &testbed::rig::Daemon| WatchedArchive::new(Recorder::Standby, &hub.store, &hub.config);
    Observer::start(Hub::of(&cluster.hubs[0]), vec![observed], cluster.hubs.iter().map(vault).collect())
}
