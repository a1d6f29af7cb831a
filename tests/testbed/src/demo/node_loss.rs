//! Kills a hub node and wipes its disks. The other two report it, take its sites, and play its footage from the store.

use std::io::Read;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use media::proof::verify_export;
use testbed::rig::{Daemon, Rig, Site, eventually};
use wire::UnixMicros;
use wire::clock::wall;

use super::show::ProgressDisplay;
use super::{CUT_SITE, KILLED_SITE};

const PATIENCE: Duration = Duration::from_secs(60);
/// More than the header of a live stream, so there are pictures in it.
const LIVE_BYTES: usize = 8192;
/// Footage from before the loss that is played after it.
const PLAYED: Duration = Duration::from_secs(2);

/// Times after the node was killed.
#[derive(Clone, Copy, Default)]
pub(super) struct NodeLoss {
    /// Until both others reported it.
    pub(super) told: Duration,
    /// Until one of them received its site.
    pub(super) moved: Duration,
}

/// Ends with an empty node in its place. All cameras have been recorded since `began`.
pub(super) fn play(rig: &Rig, show: &ProgressDisplay, began: Instant) -> anyhow::Result<NodeLoss> {
    let (index, site) = choose_site(rig)?;
    let (lost, early) = (rig.keeper(index)?, wall() - began.elapsed());
    let victim = &rig.hubs[lost];
    let others: Vec<_> = rig.hubs.iter().filter(|node| node.name != victim.name).collect();
    let wait = |what: &str, check: &dyn Fn(&Daemon) -> anyhow::Result<()>| {
        eventually(what, PATIENCE, || {
            show.draw(rig, began, "node lost");
            others.iter().try_for_each(|node| check(node))
        })
    };
    victim.await_stored(early + PLAYED)?;
    show.say(&format!("killing the hub node {}, which keeps {}, and wiping its disks", victim.name, site.id));
    let killed = victim.kill()?;
    victim.wipe()?;
    wait("the others report the node", &|node| problem_about(node, victim)?.map(drop).context("it doesn't"))?;
    let told = wall().since(killed);
    for node in &others {
        let problem = problem_about(node, victim)?.unwrap_or_default();
        show.say(&format!("after {:.1} s, {} says: {problem}", told.as_secs_f64(), node.name));
    }
    let camera = site.cameras.first().context("the site has a camera")?;
    let camera = format!("/sites/{}/cameras/{}", site.id, camera.id);
    wait("another node receives the site", &|node| {
        ensure!(rig.keeper(index)? != lost, "it hasn't moved");
        let coverage = node.get(&format!("{camera}/coverage?from={}&to={}", killed.0, wall().0))?;
        ensure!(coverage["recorded_s"].as_f64() > Some(0.0), "{} has {coverage}", node.name);
        Ok(())
    })?;
    let moved = wall().since(killed);
    let keeper = &rig.hubs[rig.keeper(index)?].name;
    show.say(&format!("after {:.1} s, {} uploads to {keeper}", moved.as_secs_f64(), site.id));
    wait("the others play the site", &|node| watch(node, &camera, early))?;
    show.say(&format!(
        "both show it live, and its earlier footage from the store; replacing {}",
        victim.name
    ));
    rig.replace_node(lost)?;
    wait("the new node is well", &|node| {
        problem_about(node, victim)?.map_or(Ok(()), |said| anyhow::bail!(said))
    })?;
    Ok(NodeLoss { told, moved })
}

/// One that the first node doesn't keep, since the links that the demo prints point there.
fn choose_site(rig: &Rig) -> anyhow::Result<(usize, &Site)> {
    if rig.keeper(CUT_SITE)? != 0 {
        return Ok((CUT_SITE, &rig.sites[CUT_SITE]));
    }
    ensure!(rig.keeper(KILLED_SITE)? != 0, "the sites aren't spread over the nodes");
    Ok((KILLED_SITE, &rig.sites[KILLED_SITE]))
}

/// Live pictures, and an export from `early` on.
fn watch(node: &Daemon, camera: &str, early: UnixMicros) -> anyhow::Result<()> {
    let (_, mut live) = node.client()?.download(&format!("{camera}/live.mp4"))?;
    live.read_exact(&mut [0; LIVE_BYTES]).with_context(|| format!("watch {camera} at {}", node.name))?;
    let file = node.download(&format!("{camera}/export.mp4?from={}&to={}", early.0, (early + PLAYED).0))?;
    let report = verify_export(file.as_slice());
    ensure!(
        report.ok && report.frames > 0 && report.gaps.is_empty(),
        "{camera} at {}: {report:?}",
        node.name
    );
    Ok(())
}

/// The summary of the most urgent problem that names `victim`.
fn problem_about(node: &Daemon, victim: &Daemon) -> anyhow::Result<Option<String>> {
    let list = node.get("/problems")?;
    let mut summaries =
        list["problems"].as_array().into_iter().flatten().filter_map(|one| one["summary"].as_str());
    Ok(summaries.find(|summary| summary.contains(&victim.name)).map(str::to_owned))
}
