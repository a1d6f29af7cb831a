//! A standby on a node that doesn't keep the site's vault. Its footage reaches the vault and then the site, even if the
//! host fails in between.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::cluster::{CAMERA, Cluster, Layout, play_with};
use holdfast_tests::scene::PATIENCE;
use media::proof::verify_export;
use serde_json::Value;
use testbed::rig::{Daemon, wait_until};
use wire::UnixMicros;

/// Upper bound for taking over a dead recorder.
const TAKEOVER: Duration = Duration::from_secs(20);

#[test]
fn remote_standby_footage_reaches_the_vault_and_the_site() {
    play_with(APART, |cluster| {
        let began = wire::clock::wall();
        let (keeper, host) = apart(cluster)?;
        let killed = cluster.sites[0].kill()?;
        ensure!(cluster.await_standby((keeper, 0))? == host, "another host has authority");
        let taken = wire::clock::wall();
        // Footage arrives while the standby is still recording, including unfinished segments.
        cluster.await_recorded(&cluster.hubs[keeper], 0, taken, 6.0)?;
        let shown = cluster.hubs[keeper].get("/status")?["standbys"]["brought"].clone();
        ensure!(shown[0]["host"] == *cluster.hubs[host].name, "{shown:#}");
        let third = 3 - keeper - host;
        let vault = &cluster.hubs[third].get("/status")?["vault"];
        ensure!(vault["ledgers"] == 0 && vault["open_segments"] == 0, "it went to a third node: {vault:#}");
        ensure!(cluster.recorded_s(&cluster.hubs[third], 0, taken)? >= 6.0, "the third node doesn't show it");

        // Its vault's timeline and export have the standby's recording, with proof.
        let file = export(&cluster.hubs[keeper], taken, 4)?;
        ensure!(file > 0, "an empty export");
        cluster.start_agent(0)?;
        cluster.await_home(0)?;
        let home = wire::clock::wall();
        cluster.await_recorded(&cluster.sites[0], 0, home, 3.0)?;
        await_brought(cluster, host)?;
        await_restored(cluster, (began, home))?;
        export(&cluster.sites[0], taken, 4)?;

        // The host is no longer needed: the vault and the site each have all the footage.
        cluster.stop()?;
        let (keeper, site) = (cluster.hubs[keeper].name.clone(), cluster.sites[0].name.clone());
        for alone in [keeper, site] {
            has_all(cluster, |machine| machine.name == alone, killed).context(alone.clone())?;
        }
        Ok(())
    });
}

#[test]
#[ignore = "long"]
fn a_host_that_is_cut_off_and_dies_forwards_everything_after_a_restart() {
    play_with(APART, |cluster| {
        let (keeper, host) = apart(cluster)?;
        let killed = cluster.sites[0].kill()?;
        ensure!(cluster.await_standby((keeper, 0))? == host, "another host has authority");
        let taken = wire::clock::wall();
        cluster.await_recorded(&cluster.hubs[keeper], 0, taken, 3.0)?;
        cluster.hubs[keeper].cut(&cluster.hubs[host])?;
        let cut = wire::clock::wall();
        cluster.await_recorded(&cluster.hubs[host], 0, cut, 8.0)?;
        // Kill it during a segment that the vault has only partly, if at all.
        let died = cluster.hubs[host].kill()?;
        cluster.hubs.iter().try_for_each(Daemon::heal)?;
        cluster.hubs[host].start()?;
        // Expect everything recorded during the cut, except the last fragment.
        let cut_off = died.since(cut).as_secs_f64() - 1.0;
        cluster.await_recorded(&cluster.hubs[keeper], 0, cut, cut_off)?;
        cluster.start_agent(0)?;
        cluster.await_home(0)?;
        let home = wire::clock::wall();
        cluster.await_recorded(&cluster.sites[0], 0, home, 2.0)?;
        (0..3).try_for_each(|hub| await_brought(cluster, hub))?;
        cluster.stop()?;
        let keeper = cluster.hubs[keeper].name.clone();
        // The site's own footage may still be in transit, but the vault has that of every host.
        has_all(cluster, |machine| machine.name == keeper || machine.name.starts_with("shop"), killed)
    });
}

const APART: Layout = Layout {
    hubs: 3,
    sites: 1,
    own_disks: false,
    second_path: false,
    apart: true,
    neighbour: None,
    roomy: false,
    one_camera: false,
};

/// The node that keeps the vault, and another one that stands by.
fn apart(cluster: &Cluster) -> anyhow::Result<(usize, usize)> {
    let (keeper, host) = (cluster.vault_node(0)?, cluster.standby_node(0)?);
    ensure!(keeper != host, "the node without room has the place");
    Ok((keeper, host))
}

/// Waits until a node has forwarded all its standby footage.
fn await_brought(cluster: &Cluster, hub: usize) -> anyhow::Result<()> {
    let nothing_left = || {
        let status = cluster.hubs[hub].get("/status")?;
        let sites = status["standbys"]["bring"].as_object().context("what is brought")?;
        Ok(sites.values().all(|site| site["connected"] == true && site["unacked"] == 0))
    };
    wait_until("all that standbys recorded is at the vault", 2 * PATIENCE, nothing_left).map(drop)
}

/// Waits until the site has restored everything that the hub has in a range.
fn await_restored(cluster: &Cluster, (from, to): (UnixMicros, UnixMicros)) -> anyhow::Result<()> {
    let site = &cluster.sites[0];
    let path = format!("/sites/{}/cameras/{CAMERA}/coverage?from={}&to={}", site.name, from.0, to.0);
    let restored = || {
        let spans = site.get(&path)?["spans"].as_array().cloned().context("coverage has spans")?;
        let here = |span: &Value| span["state"] == "recorded" || span["state"] == "gap";
        Ok(spans.iter().all(here) && site.get("/status")?["uplink"]["restore"]["segments"] == 0)
    };
    wait_until("all that the hub has is at the site", 2 * PATIENCE, restored).map(drop)
}

/// Exports `seconds` of footage, checks that it is gapless and fully proven, and returns its size.
fn export(machine: &Daemon, from: UnixMicros, seconds: u64) -> anyhow::Result<usize> {
    let (from, to) = (from + Duration::from_secs(1), from + Duration::from_secs(1 + seconds));
    let path = format!("/sites/shop-1/cameras/{CAMERA}/export.mp4?from={}&to={}", from.0, to.0);
    // A timeline counts the parts of an unfinished segment, which an export leaves out.
    let mut file = Vec::new();
    wait_until("the last segment is finished", PATIENCE, || {
        file = machine.download(&path)?;
        Ok(verify_export(file.as_slice()).gaps.iter().all(|gap| gap.state != "tail"))
    })?;
    let report = verify_export(file.as_slice());
    ensure!(
        report.ok && report.gaps.is_empty() && report.proven == report.fragments && report.fragments > 0,
        "{}: {report:?}",
        machine.name
    );
    Ok(file.len())
}

/// Checks that the chosen machines have every frame, except while no recorder was running.
fn has_all(cluster: &Cluster, chosen: impl Fn(&Daemon) -> bool, killed: UnixMicros) -> anyhow::Result<()> {
    for account in cluster.account_in(chosen)?.into_values() {
        let short = account.holes.iter().all(|(from, to)| to.since(*from) < TAKEOVER);
        let first = account.holes.first().is_none_or(|(from, _)| *from + Duration::from_secs(3) > killed);
        ensure!(short && first && account.holes.len() <= 2, "{account:?}");
    }
    Ok(())
}
