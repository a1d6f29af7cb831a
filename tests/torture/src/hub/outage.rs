//! What the nodes may say while one of them is away. The truth: every site records all the time, and no footage is lost.

use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use holdfast_tests::scene::PATIENCE;
use serde_json::Value;
use testbed::rig::{Daemon, wait_until};
use wire::clock::wall;

use super::agreement::{self, Agreed};
use super::fault::{Fault, FaultKind};
use super::findings::{Findings, SETTLING};
use super::stage::{Period, Piece, Stage};
use super::streams::Changes;
use super::{footage, streams};
use crate::ask::{self, UNAVAILABLE, at_once, list};

/// A node that is away is a problem at the others after this time at the latest.
const TOLD_WITHIN: Duration = Duration::from_secs(10);

/// Nodes that reach each other, and none of the rest.
struct Side<'a> {
    nodes: Vec<&'a Daemon>,
    away: Vec<&'a str>,
}

/// Inflicts the fault and leaves it in place.
pub(super) fn check(
    stage: &Stage,
    fault: &Fault,
    before: &Agreed,
    findings: &Findings,
) -> anyhow::Result<()> {
    let majority = Side::of(stage, |node| node != fault.node);
    let minority = (fault.kind == FaultKind::CutOff).then(|| Side::of(stage, |node| node == fault.node));
    let sides: Vec<_> = std::iter::once(&majority).chain(&minority).collect();
    let listeners =
        majority.nodes.iter().map(|node| Changes::follow(node)).collect::<anyhow::Result<Vec<_>>>()?;
    fault.inflict(stage)?;
    let deadline = wire::clock::now() + TOLD_WITHIN;
    std::thread::scope(|scope| {
        for changes in listeners {
            scope.spawn(|| {
                findings.check("the others announce a problem", || changes.await_text("event: problem"))
            });
        }
        for side in &sides {
            for node in &side.nodes {
                // Before it has noticed, too.
                scope.spawn(move || footage::check_no_gap(stage, node, stage.past, findings));
                scope.spawn(move || check_told(node, &side.away, deadline, findings));
            }
        }
    });
    std::thread::scope(|scope| {
        scope.spawn(|| agreement::check_majority(stage, fault.node, before, findings));
        at_once(&sides, |side| side.check_footage(stage, findings));
    });
    for node in &majority.nodes {
        check_readiness(node, 200, findings);
        check_audit(node, &majority.away, findings);
    }
    for side in &sides {
        for node in &side.nodes {
            footage::check_no_gap(stage, node, Period { from: stage.past.from, to: wall() }, findings);
            check_status(stage, node, side, findings);
        }
    }
    minority.iter().for_each(|side| check_readiness(side.nodes[0], UNAVAILABLE, findings));
    Ok(())
}

/// A standby's footage counts wherever it lies: here it can't be forwarded to the site's keeper.
pub(super) fn check_standby_without_keeper(stage: &Stage, findings: &Findings) -> anyhow::Result<()> {
    let site = 1;
    let keeper = stage.keepers[site];
    let (side, asked) = (Side::of(stage, |node| node != keeper), (keeper + 1) % 3);
    stage.hubs[keeper].kill()?;
    stage.sites[site].kill()?;
    let mut standby = keeper;
    wait_until("a living node is the standby", PATIENCE, || {
        standby = stage.await_standby((asked, site))?;
        Ok(standby != keeper)
    })?;
    stage.await_recorded(&stage.hubs[standby], site, wall(), 1.0)?;
    let from = wall() + Duration::from_secs(1);
    // Long enough for the segments of the first 3 s to be complete.
    stage.await_recorded(&stage.hubs[standby], site, from, 6.0)?;
    let piece =
        Piece { site, period: Period { from, to: from + Duration::from_secs(3) }, nodes: vec![standby] };
    footage::check_served(stage, &side.nodes, &piece, findings);
    streams::check_live(stage, &side.nodes, &[site], findings);
    Ok(())
}

impl<'a> Side<'a> {
    fn of(stage: &Stage<'a>, is_member: impl Fn(usize) -> bool) -> Self {
        let nodes = || stage.nodes().into_iter().enumerate();
        Self {
            nodes: nodes().filter(|(index, _)| is_member(*index)).map(|(_, node)| node).collect(),
            away: nodes()
                .filter(|(index, _)| !is_member(*index))
                .map(|(_, node)| node.name.as_str())
                .collect(),
        }
    }

    fn reaches(&self, stage: &Stage, node: usize) -> bool {
        !self.away.contains(&stage.hubs[node].name.as_str())
    }

    fn is_majority(&self) -> bool {
        self.nodes.len() > self.away.len()
    }

    fn check_footage(&self, stage: &Stage, findings: &Findings) {
        for piece in &stage.pieces {
            if piece.nodes.iter().all(|node| self.reaches(stage, *node)) {
                footage::check_served(stage, &self.nodes, piece, findings);
            } else {
                at_once(&self.nodes, |node| {
                    footage::check_unreachable(stage, node, piece, &self.away, findings)
                });
            }
        }
        if self.is_majority() {
            let sites = (0..stage.sites.len()).filter(|site| self.reaches(stage, stage.keepers[*site]));
            streams::check_live(stage, &self.nodes, &sites.collect::<Vec<_>>(), findings);
        }
    }
}

fn check_told(node: &Daemon, away: &[&str], deadline: Instant, findings: &Findings) {
    findings.check_by(deadline, "within 10 s a problem names the node", || {
        let reply = ask::get(node, "/problems")?.succeeded()?;
        let problems = reply.json()?;
        let names =
            |name: &&str| list(&problems["problems"]).iter().any(|one| text(&one["message"]).contains(name));
        ensure!(away.iter().all(names), "{reply}");
        let late = wire::clock::now().saturating_duration_since(deadline);
        ensure!(late.is_zero(), "{} named it {late:.1?} too late", reply.request);
        Ok(())
    });
}

fn check_readiness(node: &Daemon, expected: u16, findings: &Findings) {
    findings.check_by(wire::clock::now() + SETTLING, "only a node of the majority is ready", || {
        let reply = ask::open_as("", node, "/readyz")?.read()?;
        ensure!(reply.status == expected, "{reply}");
        Ok(())
    });
}

fn check_audit(node: &Daemon, away: &[&str], findings: &Findings) {
    findings.check("the audit log names the nodes whose records may be missing, and no others", || {
        let reply = ask::get(node, "/audit")?.succeeded()?;
        let page = reply.json()?;
        let machines = list(&page["missing"]).iter().map(|missing| text(&missing["machine"]));
        let nodes = Vec::from_iter(machines.filter_map(|machine| machine.strip_prefix("node ")));
        ensure!(nodes == away, "{reply}");
        Ok(())
    });
}

fn check_status(stage: &Stage, node: &Daemon, side: &Side, findings: &Findings) {
    findings.check("`holdfast status` isn't ok, and calls no camera unrecorded", || {
        let printed = node.holdfast_of(None, "status")?;
        let (status, at) = (&printed.json, &node.name);
        ensure!(!printed.succeeded && status["ok"] == false, "{at} says that all is well: {status}");
        let is_false =
            |problem: &&Value| problem["kind"] == "not_recorded" || problem["kind"] == "standby_records";
        if let Some(problem) = list(&status["problems"]).iter().find(is_false) {
            anyhow::bail!("{at} has the problem {problem}");
        }
        for (site, keeper) in stage.sites.iter().zip(&stage.keepers) {
            let shown = list(&status["sites"]).iter().find(|shown| shown["id"] == site.name);
            let cameras = &shown.with_context(|| format!("{at} leaves out {}", site.name))?["cameras"];
            let (recorded, is_known) =
                (&cameras[0]["recorded_now"], side.is_majority() && side.reaches(stage, *keeper));
            let is_true = *recorded == true || (recorded.is_null() && !is_known);
            ensure!(is_true && list(cameras).len() == 1, "{at} says of {}: {cameras}", site.name);
        }
        Ok(())
    });
    findings.check("the list of nodes and the metrics say which are down", || {
        let (reply, metrics) = (ask::get(node, "/nodes")?.succeeded()?, node.metrics()?);
        let shown = reply.json()?;
        for (index, other) in stage.hubs.iter().enumerate() {
            let (is_up, shown) = (side.reaches(stage, index), &shown["nodes"][index]);
            let state = if is_up { "up" } else { "down" };
            ensure!(shown["name"] == other.name && shown["state"] == state, "{} has {shown}", reply.request);
            let metric = format!("holdfast_node_up{{node=\"{}\"}} {}\n", other.name, u8::from(is_up));
            ensure!(metrics.contains(&metric), "{} lacks the metric {metric}", node.name);
        }
        Ok(())
    });
    findings.check("every site and camera is listed, and no footage is called missing", || {
        let reply = ask::get(node, "/sites")?.succeeded()?;
        let sites = reply.json()?;
        ensure!(sites["total"] == stage.sites.len(), "{reply}");
        for site in list(&sites["sites"]) {
            let is_false = ["footage_missing", "no_cameras", "on_standby"].contains(&text(&site["state"]));
            ensure!(!is_false && site["cameras"]["total"] == 1, "{} has {site}", reply.request);
        }
        let reply = ask::get(node, "/cameras")?.succeeded()?;
        ensure!(list(&reply.json()?["cameras"]).len() == stage.sites.len(), "{reply}");
        Ok(())
    });
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
