//! Asks several nodes the same, and compares their answers with each other and with earlier ones.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::ensure;
use serde_json::{Value, json};
use testbed::rig::Daemon;

use super::difference::{differences, summary};
use super::findings::{Findings, SETTLING};
use super::rules::{InOutage, Question, questions};
use super::stage::{MOVED, Stage};
use super::{footage, streams};
use crate::ask::{self, Reply, at_once};

/// The time that a site gets to report its retention to a new keeper.
const REPORTED_WITHIN: Duration = Duration::from_secs(30);

/// What all nodes have answered, by path.
pub(super) type Agreed = BTreeMap<String, Value>;

/// With all nodes up: every read operation succeeds at each, with the same answer.
pub(super) fn check_healthy(stage: &mut Stage, findings: &Findings) -> anyhow::Result<Agreed> {
    let nodes = stage.nodes();
    // Until then the nodes agree that it isn't known, which is nothing to compare later answers with.
    findings.check_by(wire::clock::now() + REPORTED_WITHIN, "every site has reported its retention", || {
        for node in &nodes {
            let status = node.get("/status")?;
            let has_reported = |site: &str| status["sites"][site]["outlook"]["retention"].is_object();
            ensure!(stage.sites.iter().all(|site| has_reported(&site.name)), "not to {}", node.name);
        }
        Ok(())
    });
    let listeners =
        nodes.iter().map(|node| streams::Changes::follow(node)).collect::<anyhow::Result<Vec<_>>>()?;
    stage.run_export_job()?;
    let (stage, label) = (&*stage, wire::clock::wall().0.to_string());
    let labels = format!("/sites/{}/labels", stage.sites[MOVED].name);
    nodes[stage.bystander()].ask(|client| client.put(&labels, &json!({ "checked": label })))?;
    std::thread::scope(|scope| {
        for changes in listeners {
            let label = &label;
            scope
                .spawn(move || findings.check("every node announces a change", || changes.await_text(label)));
        }
        scope.spawn(|| streams::check_live(stage, &nodes, &[0, 1, 2], findings));
        scope.spawn(|| {
            stage.pieces.iter().for_each(|piece| footage::check_served(stage, &nodes, piece, findings));
            footage::check_export_job(stage, &nodes, findings);
        });
        let deadline = wire::clock::now() + SETTLING;
        let agree = |question: Question| {
            let alike = || ask_alike(&nodes, &question)?.succeeded()?.json();
            let answer = findings.check_by(deadline, "all nodes give the same answer", alike)?;
            Some((question.path, answer))
        };
        Ok(questions(stage).into_iter().filter_map(agree).collect())
    })
}

/// With `away` away: the other nodes answer alike, and only what depends on it has changed.
pub(super) fn check_majority(stage: &Stage, away: usize, before: &Agreed, findings: &Findings) {
    let name = stage.hubs[away].name.as_str();
    let nodes: Vec<_> = stage.nodes().into_iter().filter(|node| node.name != name).collect();
    let deadline = wire::clock::now() + SETTLING;
    for question in questions(stage) {
        let has = |site| stage.pieces.iter().any(|piece| piece.site == site && piece.nodes.contains(&away));
        let may_name = question.rule.outage != InOutage::Unchanged && question.site.is_none_or(has);
        findings.check_by(deadline, "the others answer alike, and as before or name the node", || {
            let reply = ask_alike(&nodes, &question)?;
            if may_name && question.rule.outage != InOutage::Changed && reply.blames(&[name]) {
                return Ok(());
            }
            let reply = reply.succeeded()?;
            let Some(before) =
                before.get(&question.path).filter(|_| question.rule.outage != InOutage::Changed)
            else {
                return Ok(());
            };
            let found = differences([before, &reply.json()?], &|place| question.rule.leaves_out(place));
            let is_told = may_name && found.iter().any(|difference| difference.newly_names(&[name]));
            let only_names = question.rule.outage == InOutage::OfEvents
                && found.iter().all(|difference| difference.newly_names(&[name]));
            ensure!(
                found.is_empty() || is_told || only_names,
                "{}, before / now: {}",
                reply.request,
                summary(&found)
            );
            Ok(())
        });
    }
}

/// The first node's answer, if the others' are like it.
fn ask_alike(nodes: &[&Daemon], question: &Question) -> anyhow::Result<Reply> {
    let replies = at_once(nodes, |node| ask::get(node, &question.path));
    let mut replies = replies.into_iter().collect::<anyhow::Result<Vec<_>>>()?;
    let first = replies.remove(0);
    for (other, node) in replies.iter().zip(&nodes[1..]) {
        ensure!(first.status == other.status, "{first}; but {other}");
        // A refusal may say since when this node has missed the other.
        if first.status != ask::UNAVAILABLE {
            let found =
                differences([&first.json()?, &other.json()?], &|place| question.rule.leaves_out(place));
            ensure!(found.is_empty(), "{} / at {}: {}", first.request, node.name, summary(&found));
        }
    }
    Ok(first)
}
