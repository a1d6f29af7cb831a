//! What operators do, and what the model learns from the answers.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::scene::PATIENCE;
use serde_json::json;
use testbed::rig::{Daemon, eventually};

use super::model::{Case, Dismissed, Period, Rule, SECOND, SHORT_RETENTION};
use super::plan::{Fault, Machine, Operation, Plant};
use super::play::{Player, now};
use super::stage::{CAMERA, Lines};
use crate::ask::{self, list};

const DAY: i64 = 86_400 * SECOND;
const CASE_READY_WITHIN: Duration = Duration::from_secs(8);
/// After this long, what a node had alone is in the store or on a second node, if those can be reached.
const COPIED_WITHIN: i64 = 30 * SECOND;

impl<N: Lines> Player<N> {
    /// A refusal is an answer like any other. It fails only if the history can't go on.
    pub(super) fn operate(&mut self, operation: Operation, via: usize) -> anyhow::Result<()> {
        let nodes = self.stage.answering_nodes();
        let Some(via) = nodes.iter().copied().find(|node| *node == via).or(nodes.first().copied()) else {
            return Ok(());
        };
        self.note_acked();
        let done = match operation {
            Operation::NewDisk { node } => self.give_new_disk(node)?,
            Operation::Replace { node } => self.replace(node)?,
            Operation::Rebuild => self.rebuild()?,
            Operation::Update(machine) => self.update(machine)?,
            operation => self.request(operation, via).map_err(|error| format!("{error:#}")),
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
                let case = make_case(node, name(site), latest(site)?, stage.layout.store, stage.hubs.len())?;
                self.cases.push(case);
            }
            Operation::Dismiss => {
                let next = stage.answering_nodes().into_iter().find(|other| *other > via).unwrap_or(0);
                self.dismissed.push(dismiss(node, &stage.hubs[next], self.cases.last())?);
            }
            Operation::Fetch { site } => {
                let Period { from, to } = latest(site)?;
                node.post(
                    &format!("{}/fetch", stage.camera_path(site)),
                    &json!({ "stream": "main", "from_us": from, "to_us": to }),
                )?;
            }
            Operation::Event { site } => {
                let text = format!("sale-{}", now());
                let event = json!({ "kind": "sale", "text": text, "start": media::proof::rfc3339(wire::clock::wall()) });
                node.post(&format!("{}/events", stage.camera_path(site)), &event)?;
                self.sites[site].events.insert(text, now());
            }
            Operation::Drill { site } => {
                node.post(
                    "/drills",
                    &json!({ "sites": [name(site)], "kind": "recorder", "shadow": false, "length_s": 8 }),
                )?;
            }
            Operation::Shorten { site } => {
                self.sites[site].set_short(true, now());
                shorten(node, name(site))?;
            }
            Operation::Lengthen { site } => {
                node.holdfast(&format!("retention set {} --days unlimited --yes", name(site)))?;
                self.sites[site].set_short(false, now());
            }
            Operation::Apply { site, short } => {
                let days = if short { short_days().to_string() } else { "\"unlimited\"".to_owned() };
                let file = stage.dir().join("fleet.toml");
                let (id, priority) = (name(site), now() % 256);
                std::fs::write(
                    &file,
                    format!("[[site]]\nid = \"{id}\"\npriority = {priority}\nhub_keep_days_max = {days}\n"),
                )?;
                if short {
                    self.sites[site].set_short(true, now());
                }
                node.holdfast(&format!("apply {} --yes", file.display()))?;
                self.sites[site].set_short(short, now());
            }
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
                    !stage.is_broken(Some(Machine::Site(site))) && stage.sites[site].is_running(),
                    "it is broken"
                );
                stage.sites[site].kill()?;
                self.sites[site].is_stolen = true;
                let revoked = node.holdfast(&format!("revoke {}", name(site)));
                self.stage.retired.push(Machine::Site(site));
                revoked?;
            }
            Operation::NewDisk { .. }
            | Operation::Replace { .. }
            | Operation::Rebuild
            | Operation::Update(_) => {
                anyhow::bail!("it is no request")
            }
        }
        Ok(())
    }

    /// The losses that `docs/guide/hub-recovery.md` allows.
    fn allow_loss_of_a_disk(&mut self) {
        let (stage, now) = (&self.stage, now());
        let is_second = self.disk_lost.replace(now).is_some_and(|earlier| now - earlier < 2 * COPIED_WITHIN);
        if !stage.layout.store && (is_second || stage.hubs.len() == 1 || !stage.faults.is_empty()) {
            self.cases.clear();
        }
        for site in &mut self.sites {
            // What is posted at the hub is on one disk at first.
            site.events
                .retain(|_, at| stage.layout.store && stage.faults.is_empty() && now - *at > COPIED_WITHIN);
            if !stage.layout.store {
                site.allow_loss(now);
            }
        }
    }

    fn give_new_disk(&mut self, node: usize) -> anyhow::Result<Result<(), String>> {
        if self.stage.is_broken(Some(Machine::Node(node))) || !self.stage.hubs[node].is_running() {
            return Ok(Err("it is broken".to_owned()));
        }
        self.stage.lose_disks(node, false)?;
        self.allow_loss_of_a_disk();
        self.stage.start(Machine::Node(node)).map(Ok)
    }

    fn update(&self, machine: Machine) -> anyhow::Result<Result<(), String>> {
        let daemon = self.stage.daemon(machine);
        if self.stage.is_broken(Some(machine)) || !daemon.is_running() {
            return Ok(Err("it is broken".to_owned()));
        }
        daemon.stop()?;
        daemon.install(None);
        self.stage.start(machine).map(Ok)
    }

    fn replace(&mut self, node: usize) -> anyhow::Result<Result<(), String>> {
        let is_of_nodes = |fault: &Fault| {
            matches!(fault, Fault::OneWayCut(_, Machine::Node(_)))
                || matches!(fault.subject(), Some(Machine::Node(_)))
        };
        if self.stage.answering_nodes().len() < 3
            || self.stage.faults.iter().any(|(fault, _)| is_of_nodes(fault))
        {
            return Ok(Err("the other nodes aren't well".to_owned()));
        }
        self.stage.lose_disks(node, true)?;
        self.allow_loss_of_a_disk();
        self.stage.replace_node(node)?;
        // With the clock that the history sets.
        self.stage.hubs[node].stop()?;
        self.stage.start(Machine::Node(node)).map(Ok)
    }

    /// As `docs/guide/rebuild.md` says. What was changed since the last backup may be forgotten.
    fn rebuild(&mut self) -> anyhow::Result<Result<(), String>> {
        if !self.stage.faults.is_empty() {
            return Ok(Err("something is broken".to_owned()));
        }
        (0..self.stage.hubs.len()).try_for_each(|node| self.stage.lose_disks(node, true))?;
        self.stage.retired.extend((1..self.stage.hubs.len()).map(Machine::Node));
        self.allow_loss_of_a_disk();
        self.cases.clear();
        self.dismissed.clear();
        let node = &self.stage.hubs[0];
        let store = self.stage.store.as_ref().context("there is no store")?;
        if self.stage.layout.locked {
            let before = format!("@{}", wire::clock::wall().0);
            store.forge_expiry()?;
            store.destroy()?;
            store.rebuild_with(node, super::stage::LOCK, &["--as-of", &before])?;
        } else {
            store.rebuild(node)?;
        }
        self.stage.start(Machine::Node(0))?;
        for (site, model) in self.stage.sites.iter().zip(&mut self.sites) {
            while model.take_hold().is_some() {}
            let lengthen = format!("retention set {} --days unlimited --yes", site.name);
            eventually("the rebuilt hub takes requests", PATIENCE, || node.holdfast(&lengthen))?;
            model.set_short(false, now());
        }
        node.holdfast("resume-deletion").map(|_| Ok(()))
    }

    pub(super) fn plant(&mut self, plant: Plant) -> anyhow::Result<()> {
        let node = &self.stage.hubs[0];
        match plant {
            Plant::EarlyExpiry => shorten(node, &self.stage.sites[2].name)?,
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
        }
        Ok(())
    }
}

fn shorten(node: &Daemon, site: &str) -> anyhow::Result<()> {
    node.holdfast(&format!("retention set {site} --days {} --yes", short_days())).map(drop)
}

fn short_days() -> f64 {
    SHORT_RETENTION as f64 / DAY as f64
}

fn dismiss(maker: &Daemon, remover: &Daemon, case: Option<&Case>) -> anyhow::Result<Dismissed> {
    let name = format!("guard-{}", now());
    let created = maker.holdfast(&format!("token add {name} --role administrator --export"))?;
    let token = created["token"].as_str().context("no token")?.to_owned();
    let make_link = |case: &Case| {
        let link = json!({ "recipient": "friend", "until_us": now() + DAY });
        let made = ask::post_as(&token, maker, &format!("/api/v1/exports/{}/links", case.id), &link)?;
        anyhow::Ok(made["path"].as_str().context("a link has a path")?.to_owned())
    };
    let link = case.map(make_link).transpose()?;
    remover.holdfast(&format!("token remove {name} --all"))?;
    Ok(Dismissed { token, link })
}

fn make_case(
    node: &Daemon,
    site: &str,
    period: Period,
    has_store: bool,
    nodes: usize,
) -> anyhow::Result<Case> {
    let case = json!({ "number": now().to_string(), "reason": "theft" });
    let order = json!({ "cameras": [CAMERA], "from_us": period.from, "to_us": period.to, "case": case });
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
    let link = link["path"].as_str().context("a link has a path")?.to_owned();
    Ok(Case { zip: node.download(&format!("/exports/{id}/files/all.zip"))?, id, link })
}
