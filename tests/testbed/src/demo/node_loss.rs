//! Kills a hub node, and shows that the other two report it and go on serving.

use std::io::Read;
use std::time::{Duration, Instant};

use anyhow::Context;
use testbed::rig::{Daemon, Rig, wait_until};

use super::show::ProgressDisplay;
use super::{CUT_SITE, KILLED_SITE};

const PATIENCE: Duration = Duration::from_secs(60);
/// The site whose node stays up.
const SERVED_SITE: usize = KILLED_SITE;
/// More than the header of a live stream, so there are pictures in it.
const LIVE_BYTES: usize = 8192;

/// Ends with the node running again. Returns how long it took until both others reported it.
pub(super) fn play(rig: &Rig, show: &ProgressDisplay, began: Instant) -> anyhow::Result<Duration> {
    let victim = &rig.hubs[choose_victim(rig)?];
    let others: Vec<_> = rig.hubs.iter().filter(|node| node.name != victim.name).collect();
    let wait = |what: &str, holds: &dyn Fn(&Daemon) -> anyhow::Result<bool>| {
        wait_until(what, PATIENCE, || {
            show.draw(rig, began, "node killed");
            others.iter().try_fold(true, |all, node| Ok(all && holds(node)?))
        })
    };
    show.say(&format!("killing the hub node {}", victim.name));
    victim.kill()?;
    let told = wait("the others report the node", &|node| Ok(problem_about(node, victim)?.is_some()))?;
    for node in &others {
        let problem = problem_about(node, victim)?.unwrap_or_default();
        show.say(&format!("after {:.1} s, {} says: {problem}", told.as_secs_f64(), node.name));
    }
    let site = &rig.sites[SERVED_SITE];
    let camera = site.cameras.first().context("the site has a camera")?;
    for node in &others {
        let (_, mut live) =
            node.client()?.download(&format!("/sites/{}/cameras/{}/live.mp4", site.id, camera.id))?;
        live.read_exact(&mut [0; LIVE_BYTES])
            .with_context(|| format!("watch {} at {}", site.id, node.name))?;
    }
    show.say(&format!("both still show {} live; starting {} again", site.id, victim.name));
    victim.start()?;
    wait("the node is back", &|node| Ok(problem_about(node, victim)?.is_none()))?;
    let is_connected = || Ok(rig.site(CUT_SITE)?.get("/status")?["uplink"]["connected"] == true);
    wait_until("the sites upload again", PATIENCE, is_connected)?;
    Ok(told)
}

/// A node that keeps a site, if possible. Never the first, at which the links that the demo prints point.
fn choose_victim(rig: &Rig) -> anyhow::Result<usize> {
    let spared = [0, rig.keeper(SERVED_SITE)?];
    let mut candidates = std::iter::once(rig.keeper(CUT_SITE)?).chain(0..rig.hubs.len());
    candidates.find(|node| !spared.contains(node)).context("the hub has three nodes")
}

/// The summary of the most urgent problem that names `victim`.
fn problem_about(node: &Daemon, victim: &Daemon) -> anyhow::Result<Option<String>> {
    let list = node.get("/problems")?;
    let mut summaries =
        list["problems"].as_array().into_iter().flatten().filter_map(|one| one["summary"].as_str());
    Ok(summaries.find(|summary| summary.contains(&victim.name)).map(str::to_owned))
}
