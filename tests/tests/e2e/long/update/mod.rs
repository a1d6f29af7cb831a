//! A hub of three nodes goes from the last release to this one, node by node, and updates its sites, while cameras record.

mod checks;
mod installation;
mod sites;

use anyhow::{Context, ensure};
use holdfast_tests::scene::PATIENCE;
use testbed::rig::{StoreKind, eventually};
use update::State;
use wire::clock::wall;

use crate::e2e::case_copies::Shared;
use installation::Installation;

const CAMERA: &str = "till-1";
/// The format to which a leader of this build raises the control log.
const LOG_FORMAT: u64 = 11;

#[test]
#[ignore = "long"]
fn a_hub_of_the_last_release_and_its_sites_are_updated_under_load_without_losing_a_frame() {
    update_with(3, None).unwrap();
}

#[test]
#[ignore = "long"]
fn a_hub_of_the_last_release_with_a_store_and_its_sites_are_updated_without_losing_a_frame() {
    update_with(1, Some(StoreKind::Directory)).unwrap();
}

/// Each site has `more_cameras` of 2 Mbit/s.
fn update_with(more_cameras: usize, store: Option<StoreKind>) -> anyhow::Result<()> {
    let mut dir = tempfile::Builder::new().prefix("holdfast-update-").tempdir()?;
    let installation = Installation::new(more_cameras, store, dir.path())?;
    update(&installation).inspect_err(|_| {
        dir.disable_cleanup(true);
        installation.rig.print_logs();
    })
}

fn update(installation: &Installation) -> anyhow::Result<()> {
    let rig = &installation.rig;
    // The second site's gateway is new from the beginning, and the first site's stays old.
    rig.gateway(1)?.install(installation.new.as_deref());
    rig.start()?;
    if let Some(store) = &installation.store {
        store.init(&rig.hubs[0])?;
    }
    installation.await_well()?;
    let began = wall();
    let case = Shared::make(&rig.hubs[0], "7")?;
    let check = |stage: &str| installation.check(stage, began, &case);
    check("all are old")?;
    installation.drill()?;

    // One site is ahead of its hub, so that a new site meets old nodes.
    installation.update_site(0, State::Installed)?;
    check("shop-1 is updated")?;
    // The last release raises the format itself once it has a store.
    let format = rig.hubs[0].get("/control")?["log"]["format"].as_u64().context("the log has a format")?;
    ensure!(format < LOG_FORMAT || installation.store.is_some(), "the log already has format {format}");

    let keeper = rig.keeper(0)?;
    let [first, second, third] = [1, 0, 2].map(|step| (keeper + step) % 3);
    for node in [first, second] {
        installation.update_node(node)?;
        check(&format!("{} is updated", rig.hubs[node].name))?;
    }
    // The old node has to follow what a new leader writes.
    while eventually("a node leads", PATIENCE, || rig.leader())? == third {
        rig.hubs[third].stop()?;
        eventually("an updated node leads", PATIENCE, || rig.leader())?;
        rig.hubs[third].start()?;
    }
    await_format(installation)?;
    installation.drill()?;
    installation.move_first_site(&[third, first])?;
    check("shop-1 has moved between an old node and a new one")?;
    installation.update_node(third)?;
    check("all nodes are updated")?;

    installation.update_site(1, State::RolledBack)?;
    check("shop-2 has gone back")?;
    for site in [1, 2] {
        installation.update_site(site, State::Installed)?;
        check(&format!("{} is updated", rig.sites[site].name))?;
    }
    installation.drill()?;
    installation.move_first_site(&[first, second])?;
    check("shop-1 has moved between new nodes")?;
    await_format(installation)?;

    let ended = wall();
    rig.stop_daemons()?;
    for site in &rig.sites {
        site.cameras.iter().try_for_each(|camera| installation.account(site, &camera.id, ended))?;
    }
    Ok(())
}

fn await_format(installation: &Installation) -> anyhow::Result<()> {
    eventually("the control log has the present format", PATIENCE, || {
        for node in &installation.rig.hubs {
            let format = node.get("/control")?["log"]["format"].take();
            ensure!(format == LOG_FORMAT, "{} has format {format}", node.name);
        }
        Ok(())
    })
}
