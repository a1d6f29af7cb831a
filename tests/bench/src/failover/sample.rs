//! One failover.

use std::fmt;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use serde_json::{Value, json};
use testbed::oracle;
use testbed::rig::{Runner, wait_until};
use wire::UnixMicros;

use super::Trigger;
use crate::lab::Lab;

/// The benchmark aborts if a takeover takes longer.
const PATIENCE: Duration = Duration::from_secs(60);
/// How much a standby records before the next step.
const RECORDED_S: f64 = 2.0;
/// The initial delay between killing the recorder and the leader, and its increment per sample. It sweeps repeatedly from
/// before the vote until after the standby has started.
const LEADER_FROM: Duration = Duration::from_millis(1_500);
const LEADER_STEP: Duration = Duration::from_millis(37);
const LEADER_STEPS: u32 = 30;

/// Timestamps of one failover. All processes share this machine's clock.
#[derive(Clone, Debug)]
pub(super) struct Sample {
    /// The earliest time at which the hub could know.
    began: UnixMicros,
    /// When the site's recorder was killed or stopped.
    gone: UnixMicros,
    leader_gone: Option<UnixMicros>,
    suspected: UnixMicros,
    decided: UnixMicros,
    /// For each camera: the last instant recorded before, the first after.
    gaps: Vec<(UnixMicros, UnixMicros)>,
}

impl Sample {
    /// Takes the recorder away, waits for the standby, and lets the recorder come back.
    pub(super) fn take(lab: &Lab, site: usize, by: Trigger, number: u32) -> anyhow::Result<Self> {
        // A failback ends at a keyframe. This spreads the failures evenly over the second until the next one.
        std::thread::sleep(Duration::from_millis(u64::from(number) * 618 % 1000));
        match by {
            Trigger::Kill => Self::without(lab, site, Runner::kill),
            Trigger::Power => Self::without(lab, site, |agent| agent.freeze().map(|()| wire::clock::wall())),
            Trigger::Flap => bail!("a line that flaps causes no failover"),
            Trigger::Shutdown => Self::without(lab, site, Runner::stop),
            Trigger::Maintenance => {
                let maintenance =
                    |for_s: Option<u64>| json!({ "action": "maintenance", "for_s": for_s, "by": "bench" });
                Self::planned(lab, site, &maintenance(Some(600)), &maintenance(None))
            }
            Trigger::Person => Self::planned(
                lab,
                site,
                &json!({ "action": "failover", "reason": "a measurement", "by": "bench" }),
                &json!({ "action": "failback", "by": "bench" }),
            ),
            Trigger::Leader => Self::without_leader(lab, site, number),
        }
    }

    fn without(
        lab: &Lab,
        site: usize,
        take: fn(&Runner) -> anyhow::Result<UnixMicros>,
    ) -> anyhow::Result<Self> {
        let gone = take(&lab.sites[site])?;
        let (suspected, decided) = await_authority(lab, site, gone)?;
        lab.await_standby(site, decided, RECORDED_S)?;
        if lab.sites[site].is_running() {
            lab.sites[site].kill()?;
        }
        lab.start_agent(site)?;
        lab.await_home(site)?;
        Ok(Self { began: gone, gone, leader_gone: None, suspected, decided, gaps: Vec::new() })
    }

    fn planned(lab: &Lab, site: usize, on: &Value, off: &Value) -> anyhow::Result<Self> {
        let began = wire::clock::wall();
        request(lab, site, on)?;
        let (suspected, decided) = await_authority(lab, site, began)?;
        lab.await_standby(site, decided, RECORDED_S)?;
        let gone = lab.sites[site].kill()?;
        lab.await_standby(site, gone, RECORDED_S)?;
        lab.start_agent(site)?;
        lab.await_recording(site)?;
        request(lab, site, off)?;
        lab.await_home(site)?;
        Ok(Self { began, gone, leader_gone: None, suspected, decided, gaps: Vec::new() })
    }

    fn without_leader(lab: &Lab, site: usize, number: u32) -> anyhow::Result<Self> {
        let gone = lab.sites[site].kill()?;
        std::thread::sleep(LEADER_FROM + LEADER_STEP * (number % LEADER_STEPS));
        let leader = &lab.hubs[lab.leader()?];
        let leader_gone = leader.kill()?;
        let (suspected, decided) = await_authority(lab, site, gone)?;
        let witness = lab.first_running_node()?;
        leader.start()?;
        lab.await_standby(site, decided, RECORDED_S)?;
        lab.start_agent(site)?;
        lab.await_home(site)?;
        // Ask a node that stayed up: a restarted one replays its log.
        let why = lab.why(witness, site)?;
        let moves = times_of(&why, "Authority", gone).count();
        ensure!(moves == 2, "authority moved {moves} times, and not there and back: {why:#}");
        let epochs = (0..lab.hubs.len()).map(|node| Ok(lab.why(node, site)?["known"]["epoch"].take()));
        let epochs = epochs.collect::<anyhow::Result<Vec<_>>>()?;
        ensure!(epochs.iter().all(|epoch| *epoch == epochs[0]), "nodes know different epochs: {epochs:?}");
        Ok(Self { began: gone, gone, leader_gone: Some(leader_gone), suspected, decided, gaps: Vec::new() })
    }

    /// Adds the hole that belongs to this failover.
    pub(super) fn add_gap(&mut self, holes: &[(UnixMicros, UnixMicros)]) {
        // Without a hole the standby had been recording all along.
        self.gaps.push(oracle::gap_around(holes, self.gone).unwrap_or((self.gone, self.gone)));
    }

    /// The longest of the cameras' gaps.
    pub(super) fn gap(&self) -> Duration {
        self.gaps.iter().map(|(from, to)| to.since(*from)).max().unwrap_or_default()
    }

    /// From when the hub could know until every voter was asked.
    pub(super) fn detect(&self) -> Duration {
        self.suspected.since(self.began)
    }

    /// From suspicion until a standby had authority.
    pub(super) fn decide(&self) -> Duration {
        self.decided.since(self.suspected)
    }

    /// From the decision until the slower camera's first recorded frame. Zero if that came before.
    pub(super) fn record(&self) -> Duration {
        let gaps = self.gaps.iter().filter(|(from, to)| from < to);
        gaps.map(|(_, to)| to.since(self.decided)).max().unwrap_or_default()
    }

    /// From the leader's death until a standby had authority. Zero if it already had.
    pub(super) fn leader_death_to_takeover(&self) -> Duration {
        self.leader_gone.map_or(Duration::ZERO, |gone| self.decided.since(gone))
    }
}

impl fmt::Display for Sample {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [detect, decide] = [self.detect(), self.decide()].map(|took| took.as_secs_f64());
        write!(f, "asked after {detect:.2} s, decided {decide:.2} s later")?;
        if let Some(leader) = self.leader_gone {
            write!(f, ", the leader killed after {:.2} s", leader.since(self.gone).as_secs_f64())?;
        }
        Ok(())
    }
}

/// When the round was opened, and when authority moved to the standby.
fn await_authority(lab: &Lab, site: usize, after: UnixMicros) -> anyhow::Result<(UnixMicros, UnixMicros)> {
    let mut times = None;
    wait_until("a standby has authority", PATIENCE, || {
        times = lab.why(lab.first_running_node()?, site).ok().and_then(|why| decided_after(&why, after));
        Ok(times.is_some())
    })?;
    times.context("a standby has authority")
}

/// Sends an operator's request.
fn request(lab: &Lab, site: usize, body: &Value) -> anyhow::Result<()> {
    let path = format!("/sites/{}/actions", lab.sites[site].id);
    lab.hubs[lab.first_running_node()?].post(&path, body).map(drop)
}

fn decided_after(why: &Value, after: UnixMicros) -> Option<(UnixMicros, UnixMicros)> {
    let authority = times_of(why, "Authority", after).next()?;
    Some((times_of(why, "RoundOpened", after).next().unwrap_or(authority), authority))
}

fn times_of<'a>(why: &'a Value, kind: &'a str, after: UnixMicros) -> impl Iterator<Item = UnixMicros> + 'a {
    let decided = why["decided"].as_array().into_iter().flatten();
    let of_kind = decided.filter(move |was| was["event"].get(kind).is_some());
    of_kind.filter_map(|was| was["at_us"].as_i64().map(UnixMicros)).filter(move |at| *at > after)
}
