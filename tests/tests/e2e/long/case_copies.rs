//! Cases on bad days: damage, wrong clocks at three nodes, a restored log, and their honest end.

use std::process::Command;

use anyhow::{Context, ensure};
use holdfast_tests::cluster::{self, Cluster, play_with_store};
use holdfast_tests::scene::PATIENCE;
use testbed::rig::{StoreKind, eventually, programs};
use wire::clock::wall;

use crate::e2e::case_copies::{
    Shared, await_case_problems, clock, drain_and_remove, maker_first, start_once_with, three_nodes,
};
use crate::e2e::cases::visit;

fn alter(mut bytes: Vec<u8>) -> Vec<u8> {
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    bytes
}

#[test]
#[ignore = "long"]
fn with_a_store_a_case_is_repaired_outlives_a_drain_and_its_loss_is_reported() {
    play_with_store(three_nodes(), StoreKind::available(), "", |cluster, store| {
        let [maker, one, other] = maker_first(cluster)?;
        maker.await_stored(wall())?;
        let case = Shared::make(one, "7")?;
        let name = format!("cases/{}/0-0", case.id);
        store.delete(&name)?;
        let object = eventually("the lost object is uploaded again", PATIENCE, || store.read(&name))?;
        case.await_copies(one, 1, true)?;

        drain_and_remove(maker, one)?;
        [one, other].into_iter().try_for_each(|node| case.is_served_by(node))?;

        store.write(&name, &alter(object.clone()))?;
        ensure!(case.is_served_by(one).is_err());
        for node in [one, other] {
            await_case_problems(node, &["case_missing"])?;
        }
        store.delete(&name)?;
        visit(other, &format!("{}/files/all.zip", case.link))?.says(503, "no copy of")?;
        store.write(&name, &object)?;
        case.await_served_by(other)?;
        await_case_problems(one, &[]).map(drop)
    });
}

#[test]
#[ignore = "long"]
fn a_damaged_copy_is_never_given_out_whole_and_is_replaced() {
    cluster::play(3, 1, |cluster| {
        let [maker, ..] = maker_first(cluster)?;
        let case = Shared::make(maker, "7")?;
        let video = std::fs::read(case.video(maker))?;
        std::fs::write(case.video(maker), alter(video.clone()))?;
        let first = visit(maker, &format!("{}/files/all.zip", case.link));
        ensure!(first.is_err(), "the download has ended without an error");
        case.is_served_by(maker)?;
        eventually("two nodes have it intact", PATIENCE, || {
            let intact = cluster
                .hubs
                .iter()
                .filter(|node| std::fs::read(case.video(node)).is_ok_and(|its| its == video));
            ensure!(intact.count() == 2);
            Ok(())
        })?;

        cluster.hubs.iter().for_each(|node| drop(std::fs::remove_file(case.video(node))));
        cluster.hubs.iter().try_for_each(|node| await_case_problems(node, &["case_missing"]).map(drop))?;
        std::fs::write(case.video(maker), &video)?;
        case.await_copies(maker, 2, false)?;
        await_case_problems(maker, &[]).map(drop)
    });
}

/// Starts the stopped nodes on a later day, which a person has confirmed.
fn begin_day(cluster: &Cluster, offset: &str) -> anyhow::Result<()> {
    cluster.hubs.iter().try_for_each(|hub| {
        std::fs::write(hub.store.join("clock-confirmed"), "")?;
        hub.start_with(&clock(offset)?)
    })
}

#[test]
#[ignore = "long"]
fn no_single_clock_ends_a_case_of_three_nodes_and_the_real_time_does() {
    play_with_store(three_nodes(), StoreKind::Directory, "", |cluster, store| {
        let [maker, one, other] = maker_first(cluster)?;
        maker.await_stored(wall())?;
        let case = Shared::make(maker, "7")?;
        let short = maker.holdfast("case link 7 --recipient press --until +2d")?;
        let short = short["path"].as_str().context("a link has a path")?;
        for offset in ["+40d", "+365d"] {
            start_once_with(maker, offset, &case)?;
            [one, other].into_iter().try_for_each(|node| case.await_served_by(node))?;
        }

        cluster.stop()?;
        begin_day(cluster, "+10d")?;
        eventually("the short link has ended", PATIENCE, || visit(one, short)?.says(403, "has ended"))?;
        case.await_served_by(other)?;

        cluster.stop()?;
        begin_day(cluster, "+31d")?;
        case.await_gone(&[maker, one, other])?;
        eventually("the store has nothing of the case", PATIENCE, || {
            store.objects("cases/")?.is_empty().then_some(()).context("it has objects")
        })
    });
}

#[test]
#[ignore = "long"]
fn a_log_that_is_restored_from_an_earlier_backup_gets_its_cases_back() {
    cluster::play(3, 1, |cluster| {
        let [maker, ..] = maker_first(cluster)?;
        let backup = cluster.dir().join("backup.json");
        std::fs::write(&backup, maker.download("/control/export")?)?;
        let case = Shared::make(maker, "7")?;
        eventually("the node has noted the link", PATIENCE, || {
            ensure!(std::fs::read_to_string(case.folder(maker).join("case.json"))?.contains("police"));
            Ok(())
        })?;
        cluster.stop()?;
        std::fs::remove_dir_all(maker.store.with_file_name("control"))?;
        maker.renumber(&cluster.hubs)?;
        let mut restore = Command::new(programs::sibling_binary("dc-hub")?);
        let output =
            restore.args(["restore", "--config"]).arg(&maker.config).arg("--from").arg(&backup).output()?;
        ensure!(output.status.success(), "{output:?}");
        maker.start()?;
        case.await_served_by(maker)?;
        case.await_copies(maker, 1, false)
    });
}
