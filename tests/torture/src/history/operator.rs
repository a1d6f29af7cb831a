//! What operators do, and what the model learns from the answers.

use std::time::Duration;

use anyhow::{Context, ensure};
use serde_json::json;
use testbed::rig::{Daemon, eventually};

use super::model::{Case, DAY, Period, Rule};
use super::plan::{Machine, Operation, Plant};
use super::play::{Player, now};
use super::retention::set_at_hub;
use super::stage::{CAMERA, Lines, Stage};
use crate::ask::list;

const CASE_READY_WITHIN: Duration = Duration::from_secs(8);

impl<N: Lines> Player<N> {
    /// A refusal is an answer like any other. It fails only if the history can't go on.
    pub(super) fn operate(&mut self, operation: Operation, via: usize) -> anyhow::Result<()> {
        let nodes = self.stage.answering_nodes();
        let via = nodes.iter().copied().find(|node| *node == via).or(nodes.first().copied());
        self.note_acked();
        let done = match (operation, via) {
            (Operation::Reboot(machine), _) => self.reboot(machine)?,
            (Operation::Snapshot(machine), _) => self.take_snapshot(machine)?,
            (Operation::GoBack(machine), _) => self.go_back(machine)?,
            (_, None) => return Ok(()),
            (Operation::NewDisk { node }, _) => self.give_new_disk(node)?,
            (Operation::Replace { node }, _) => self.replace(node)?,
            (Operation::LoseDomain { domain, site }, _) => self.lose_domain(domain, site)?,
            (Operation::Rebuild, _) => self.rebuild()?,
            (Operation::Restore { node }, _) => self.restore(node)?,
            (Operation::Update(machine), _) => self.update(machine)?,
            (Operation::Store(loss), _) => self.lose_store(loss)?,
            (operation, Some(via)) => self.request(operation, via).map_err(|error| format!("{error:#}")),
        };
        match done {
            Ok(()) => {
                self.count("operations");
                self.tell(format_args!("{operation:?}"));
            }
            Err(why) if operation == Operation::Dismiss && why.contains("there is no API token") => {
                self.violate(Rule::FalseRefusal, why);
            }
            Err(why) => self.tell(format_args!("{operation:?} isn't done: {why:.200}")),
        }
        Ok(())
    }

    pub(super) fn request(&mut self, operation: Operation, via: usize) -> anyhow::Result<()> {
        let stage = &self.stage;
        let (node, name) = (&stage.hubs[via], |site: usize| &stage.sites[site].name);
        let latest = |site: usize| {
            let kept = self.sites[site].kept(now());
            let recent = kept.iter().rev().take(3);
            let period = recent.copied().reduce(|later, one| {
                if one.to == later.from { Period { from: one.from, ..later } } else { later }
            });
            period.context("no footage is acknowledged")
        };
        match operation {
            Operation::Hold { site } => {
                let period = latest(site)?;
                let hold = json!({ "from_us": period.from, "to_us": period.to, "until_us": now() + 30 * DAY, "reason": "theft" });
                let placed = node.post(&format!("/sites/{}/holds", name(site)), &hold)?;
                self.sites[site].note_hold(
                    placed["hold"].as_u64().context("a hold has an id")?,
                    period,
                    now(),
                );
            }
            Operation::Release { site } => {
                let hold = self.sites[site].take_hold().context("there is no hold")?;
                node.post(&format!("/sites/{}/holds/{hold}/release", name(site)), &json!({}))?;
            }
            Operation::Case { site } => {
                let has_clips = self.cases.len().is_multiple_of(2);
                let case = make_case(node, name(site), latest(site)?, stage, has_clips)?;
                self.cases.push(case);
            }
            Operation::Admit => self.admit(via)?,
            Operation::Dismiss => self.dismiss(via)?,
            Operation::Enrol => self.enrol(via)?,
            Operation::Approve => self.approve(via)?,
            Operation::Fetch { site } => {
                let Period { from, to } = latest(site)?;
                node.post(
                    &format!("{}/fetch", stage.camera_path(site)),
                    &json!({ "stream": "main", "from_us": from, "to_us": to }),
                )?;
            }
            Operation::Event { site } => {
                let text = format!("sale-{}", now());
                let event = json!({ "kind": "sale", "text": text, "fields": { "total": 51.5 }, "start": wire::time::rfc3339(wire::clock::wall()) });
                node.post(&format!("{}/events", stage.camera_path(site)), &event)?;
                self.sites[site].events.insert(text, now());
            }
            Operation::Alarm { site } => self.raise_alarm(via, site)?,
            Operation::Restart { site } => self.restart_agent(via, site)?,
            Operation::AcceptLine { site } => {
                self.past.accepted_lines.insert(site);
                drop(node.holdfast(&format!("site accept-line {}", name(site)))?)
            }
            Operation::Drill { site } => {
                node.post(
                    "/drills",
                    &json!({ "sites": [name(site)], "kind": "recorder", "shadow": false, "length_s": 8 }),
                )?;
            }
            Operation::Shorten { site } => self.set_retention(via, site, true)?,
            Operation::Lengthen { site } => self.set_retention(via, site, false)?,
            Operation::Apply { site, short, copies } => self.apply_retention(via, site, short, copies)?,
            Operation::Set { level, age } => self.set(via, level, age)?,
            Operation::Save { site } => self.save_other_setting(via, site)?,
            Operation::Join { site } => self.join(via, site)?,
            Operation::ReplaceRecorder { site } => self.replace_recorder(via, site)?,
            Operation::Cancel => self.cancel_deletions(via)?,
            Operation::RollOut { site } => self.roll_out(via, site)?,
            Operation::Backup => self.back_up(via)?,
            Operation::Move { site, to } => {
                if !stage.layout.store && !stage.faults.is_empty() {
                    self.sites[site].forget_expiry();
                }
                drop(node.holdfast(&format!("vault move {} --to {}", name(site), stage.hubs[to].name))?)
            }
            Operation::Drain { node: drained } => {
                drop(node.holdfast(&format!("node drain {} --no-wait", stage.hubs[drained].name))?)
            }
            Operation::EndDrain { node: drained } => {
                drop(node.holdfast(&format!("node drain {} --cancel", stage.hubs[drained].name))?)
            }
            Operation::Steal { site } => {
                ensure!(
                    !stage.is_broken(Machine::Site(site)) && stage.sites[site].is_running(),
                    "it is broken"
                );
                stage.sites[site].kill()?;
                self.sites[site].is_gone = true;
                let revoked = node.holdfast(&format!("revoke {}", name(site)));
                self.stage.retired.push(Machine::Site(site));
                self.sites[site].revoked = Some(revoked.map(|_| now())?);
            }
            Operation::Remove { site } => {
                let model = &mut self.sites[site];
                ensure!(!std::mem::replace(&mut model.is_gone, true), "it is gone");
                self.levels.remove(site);
                node.holdfast(&format!("site remove {} --running --accept-loss", name(site)))?;
                model.removed_while_waiting = model.at_site.is_waiting(now()).then(now);
            }
            Operation::NewDisk { .. }
            | Operation::Replace { .. }
            | Operation::LoseDomain { .. }
            | Operation::Rebuild
            | Operation::Update(_)
            | Operation::Reboot(_)
            | Operation::Snapshot(_)
            | Operation::GoBack(_)
            | Operation::Store(_)
            | Operation::Restore { .. } => anyhow::bail!("it is no request"),
        }
        Ok(())
    }

    pub(super) fn plant(&mut self, plant: Plant) -> anyhow::Result<()> {
        let node = &self.stage.hubs[0];
        match plant {
            Plant::EarlyExpiry => set_at_hub(node, &self.stage.sites[2].name, true)?,
            Plant::WeakHold => {
                let hold = &node.get("/holds")?["holds"][0]["hold"];
                node.post(&format!("/sites/{}/holds/{hold}/release", self.stage.sites[0].name), &json!({}))?;
            }
            Plant::LostPacks => {
                let store = self.stage.store.as_ref().context("there is no store")?;
                store.objects("packs/")?.iter().try_for_each(|pack| store.delete(&pack.name))?;
                // A site that is gone can't send them again.
                self.request(Operation::Steal { site: 2 }, 0)?;
                self.give_new_disk(0)?.map_err(anyhow::Error::msg)?;
            }
            Plant::LostCase => {
                drop(node.holdfast(&format!("case delete {}", self.cases.first().context("no case")?.id))?)
            }
            Plant::HiddenFault => self.hidden_since = Some(wire::clock::now()),
            Plant::FewerFrames => {} // the cameras were set up that way
        }
        Ok(())
    }
}

fn make_case(
    node: &Daemon,
    site: &str,
    period: Period,
    stage: &Stage<impl Lines>,
    has_clips: bool,
) -> anyhow::Result<Case> {
    let (has_store, nodes) = (stage.layout.store, stage.hubs.len());
    let case = json!({ "number": now().to_string(), "reason": "theft" });
    let mut order = if has_clips {
        let middle = period.from.midpoint(period.to);
        let clips = [(period.from, middle), (middle, period.to)]
            .map(|(from, to)| json!({ "camera": CAMERA, "from_us": from, "to_us": to }));
        json!({ "clips": clips, "stills": [{ "camera": CAMERA, "at_us": middle }], "case": case })
    } else {
        json!({ "cameras": [CAMERA], "from_us": period.from, "to_us": period.to, "case": case })
    };
    // The model has only the holds that the history places. The last release places none for a case, and lacks the key.
    if node.is_current() {
        order["no_hold"] = true.into();
    }
    let job = node.post(&format!("/sites/{site}/exports"), &order)?;
    let id = job["export"]["id"].as_str().context("an export has an id")?.to_owned();
    eventually("the case has its copies", CASE_READY_WITHIN, || {
        let job = node.get(&format!("/exports/{id}"))?;
        let is_copied = if has_store {
            job["copies"]["store"] == true
        } else {
            nodes == 1 || list(&job["copies"]["nodes"]).len() > 1
        };
        ensure!(job["state"] == "done" && is_copied, "{job}");
        Ok(())
    })?;
    let link = node.post(
        &format!("/exports/{id}/links"),
        &json!({ "recipient": "police", "until_us": now() + 30 * DAY }),
    )?;
    let link = Some(link["path"].as_str().context("a link has a path")?.to_owned());
    Ok(Case { zip: node.download(&format!("/exports/{id}/files/all.zip"))?, id, link, made: now() })
}
