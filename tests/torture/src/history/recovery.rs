//! What happens to whole machines: they reboot, lose disks, go back to snapshots, and are restored or rebuilt.
//!
//! The outer error of each operation ends the history. The inner one says why the operation was left out.

use std::process::Command;

use anyhow::{Context, ensure};
use holdfast_tests::scene::PATIENCE;
use testbed::rig::{eventually, programs};

use super::model::{Rule, SECOND, SLACK, Time};
use super::plan::{Fault, Machine};
use super::play::{Player, now};
use super::stage::{LOCK, Lines, empty};
use crate::ask::{self, list};

/// After this long, what a node had alone is in the store or on a second node, if those can be reached.
const COPIED_WITHIN: Time = 30 * SECOND;
/// After its trouble, a node has the whole control log again within this time.
const CAUGHT_UP_WITHIN: Time = 15 * SECOND;
const BACKUP: &str = "backup.json";

type Done = anyhow::Result<Result<(), String>>;

fn left_out(why: &str) -> Done {
    Ok(Err(why.to_owned()))
}

impl<N: Lines> Player<N> {
    /// The losses that `docs/guide/hub-recovery.md` allows.
    pub(super) fn allow_loss_of_a_disk(&mut self, node: usize) {
        self.past.note_trouble(Machine::Node(node));
        let (stage, now) = (&self.stage, now());
        let is_second = self.disk_lost.replace(now).is_some_and(|earlier| now - earlier < 2 * COPIED_WITHIN);
        if !stage.layout.store && (is_second || stage.hubs.len() == 1 || !stage.faults.is_empty()) {
            self.cases.clear();
        }
        let is_refilling = self.past.store_loss_known_from.is_some();
        if is_refilling {
            self.cases.clear();
        }
        let is_stored = stage.layout.store && stage.faults.is_empty() && !is_refilling;
        for site in &mut self.sites {
            site.closed.retain(|closed| is_stored && now - closed.period.to > COPIED_WITHIN);
            // What is posted at the hub is on one disk at first.
            site.events.retain(|_, at| is_stored && now - *at > COPIED_WITHIN);
            if !stage.layout.store {
                site.allow_loss(now);
            }
        }
    }

    /// The hub has its settings of the time `settings`. Of what closes or keeps, it has all until the time `kept`.
    fn note_log_went_back(&mut self, settings: Time, kept: Time) {
        self.past.may_be_restored = true;
        self.cases.retain(|case| case.made < kept);
        self.cases.iter_mut().filter(|case| case.made >= settings).for_each(|case| case.link = None);
        self.people.forget_admitted_since(settings);
        self.people.forget_closed_since(kept);
        for site in &mut self.sites {
            site.forget_since(kept);
            site.at_site.go_back(settings, now());
        }
    }

    pub(super) fn give_new_disk(&mut self, node: usize) -> Done {
        if self.stage.is_broken(Machine::Node(node)) || !self.stage.hubs[node].is_running() {
            return left_out("it is broken");
        }
        self.stage.lose_disks(node, false)?;
        self.allow_loss_of_a_disk(node);
        self.stage.start(Machine::Node(node)).map(Ok)
    }

    pub(super) fn update(&mut self, machine: Machine) -> Done {
        let daemon = self.stage.daemon(machine);
        if self.stage.is_broken(machine) || !daemon.is_running() {
            return left_out("it is broken");
        }
        daemon.stop()?;
        daemon.install(None);
        self.past.note_trouble(machine);
        self.stage.start(machine).map(Ok)
    }

    pub(super) fn reboot(&mut self, machine: Machine) -> Done {
        if self.stage.retired.contains(&machine) {
            return left_out("it is gone");
        }
        self.stage.power_off(machine)?;
        self.past.note_trouble(machine);
        self.stage.boot(machine).map(Ok)
    }

    pub(super) fn take_snapshot(&mut self, machine: Machine) -> Done {
        if self.stage.retired.contains(&machine) || self.stage.has_disk_fault(machine) {
            return left_out("it is gone, or one of its disks is full or has failed");
        }
        // A node that is behind has a still older state.
        let troubled = self.past.troubles.get(&machine).filter(|at| now() - **at < CAUGHT_UP_WITHIN);
        let is_behind = troubled.is_some() && self.nodes_left().len() > 1;
        self.past.snapshots.insert(machine, if is_behind { self.began } else { now() });
        self.stage.take_snapshot(machine).map(Ok)
    }

    pub(super) fn go_back(&mut self, machine: Machine) -> Done {
        let Some(&taken) = self.past.snapshots.get(&machine) else { return left_out("it has no snapshot") };
        if self.stage.retired.contains(&machine) || self.stage.has_disk_fault(machine) {
            return left_out("it is gone, or one of its disks is full or has failed");
        }
        match machine {
            Machine::Node(node) => self.note_node_went_back(node, taken),
            Machine::Site(site) => {
                let model = &mut self.sites[site];
                let is_long = !model.at_site.is_short() || model.at_site.lengthening.is_some();
                model.own_holds.clear();
                model.go_back(taken, now());
                model.at_site.go_back(taken, now());
                model.at_site.lengthening = is_long.then(now);
            }
        }
        self.past.note_trouble(machine);
        self.stage.go_back(machine).map(Ok)
    }

    fn nodes_left(&self) -> Vec<Machine> {
        let nodes = (0..self.stage.hubs.len()).map(Machine::Node);
        nodes.filter(|node| !self.stage.retired.contains(node)).collect()
    }

    /// Its vault counts as lost. The control log may go back only if no other node has certainly got all of it, or if this is
    /// the second node that goes back, which makes a majority.
    fn note_node_went_back(&mut self, node: usize, taken: Time) {
        let is_troubled =
            |other: &Machine| self.past.troubles.get(other).is_some_and(|at| now() - at < CAUGHT_UP_WITHIN);
        let mut others = self.nodes_left();
        others.retain(|other| *other != Machine::Node(node));
        // The first one may still be waiting for a leader.
        let first = self.past.node_went_back.filter(|(at, _)| {
            now() - at < CAUGHT_UP_WITHIN || !self.stage.is_calm_since(now() - CAUGHT_UP_WITHIN)
        });
        let to = first.map_or(taken, |(_, to)| to.min(taken));
        if others.iter().all(is_troubled) || first.is_some() {
            self.note_log_went_back(to, to);
            for site in &mut self.sites {
                site.at_hub.go_back(to, now());
                site.forget_expiry();
            }
        }
        self.past.node_went_back = Some((now(), to));
        self.allow_loss_of_a_disk(node);
    }

    pub(super) fn replace(&mut self, node: usize) -> Done {
        let is_of_nodes = |fault: &Fault| {
            matches!(fault, Fault::OneWayCut(_, Machine::Node(_)))
                || matches!(fault.subject(), Some(Machine::Node(_)))
        };
        let is_in_log = |node: &usize| {
            let problems = ask::json(&self.stage.hubs[*node], "/problems").unwrap_or_default();
            list(&problems["problems"]).iter().all(|problem| problem["kind"] != "node_outside")
        };
        if self.stage.answering_nodes().into_iter().filter(is_in_log).count() < 3
            || self.stage.faults.iter().any(|(fault, _)| is_of_nodes(fault))
        {
            return left_out("the other nodes aren't well");
        }
        self.stage.lose_disks(node, true)?;
        self.allow_loss_of_a_disk(node);
        self.past.snapshots.remove(&Machine::Node(node));
        self.stage.replace_node(node).map(Ok)
    }

    pub(super) fn back_up(&mut self, via: usize) -> anyhow::Result<()> {
        ensure!(!self.past.is_rebuilt, "the hub is rebuilt");
        let is_behind =
            self.past.troubles.get(&Machine::Node(via)).is_some_and(|at| now() - at < CAUGHT_UP_WITHIN);
        let taken = if is_behind { self.began } else { now() };
        let backup = self.stage.hubs[via].download("/control/export")?;
        std::fs::write(self.stage.dir().join(BACKUP), backup)?;
        self.past.backup = Some(taken);
        Ok(())
    }

    /// As "Most nodes are lost" in `docs/guide/hub-recovery.md` says. All nodes keep their vaults.
    pub(super) fn restore(&mut self, survivor: usize) -> Done {
        let Some(taken) = self.past.backup else { return left_out("there is no backup") };
        if !self.stage.faults.is_empty() || self.past.is_rebuilt {
            return left_out("something is broken");
        }
        let troubled = self.past.troubles.get(&Machine::Node(survivor));
        let is_behind = troubled.is_some_and(|at| now() - at < CAUGHT_UP_WITHIN);
        self.note_log_went_back(taken, if is_behind { taken } else { now() - SLACK });
        // A former keeper may still have a copy, and a restored hub must not delete that by the old retention.
        if !self.stage.layout.store && self.stage.hubs.len() > 1 {
            self.sites.iter_mut().for_each(|site| site.forget_expiry());
        }
        let (stage, nodes) = (&self.stage, self.stage.hubs.len());
        for (index, node) in stage.hubs.iter().enumerate() {
            node.power_off()?;
            self.past.note_trouble(Machine::Node(index));
            if index != survivor || nodes == 1 {
                empty(&stage.control_dir(index))?;
            }
        }
        self.past.drop_snapshots_of_nodes();
        let node = &stage.hubs[survivor];
        node.renumber(&stage.hubs)?;
        let mut command = Command::new(programs::sibling_binary("dc-hub")?);
        command.arg("restore").arg("--config").arg(&node.config).arg("--from").arg(stage.dir().join(BACKUP));
        let output = node.beside_api(|| command.output().context("start dc-hub restore"))?;
        ensure!(
            output.status.success(),
            "`dc-hub restore` failed: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        stage.start(Machine::Node(survivor))?;
        for other in (0..nodes).filter(|other| *other != survivor) {
            let address = stage.network.node_address(other).context("a node of several has an address")?;
            stage.hubs[other].join_anew(stage.hubs.iter(), address.into(), &[])?;
        }
        if self.is_well(survivor) {
            self.violate(Rule::FalselyWell, "a restored hub has no problem before its review".to_owned());
        }
        self.resume(survivor, taken).map(Ok)
    }

    /// As `docs/guide/rebuild.md` says. What was changed since the last backup may be forgotten.
    pub(super) fn rebuild(&mut self) -> Done {
        if !self.stage.faults.is_empty() || self.past.store_loss_known_from.is_some() {
            return left_out("something is broken");
        }
        self.past.replica = None;
        (0..self.stage.hubs.len()).try_for_each(|node| self.stage.lose_disks(node, true))?;
        self.stage.retired.extend((1..self.stage.hubs.len()).map(Machine::Node));
        self.allow_loss_of_a_disk(0);
        self.note_log_went_back(self.began, self.began);
        self.past.is_rebuilt = true;
        self.past.drop_snapshots_of_nodes();
        let node = &self.stage.hubs[0];
        let store = self.stage.store.as_ref().context("there is no store")?;
        // Otherwise it takes the place of the node with the lowest id, which after a restore is another.
        // The whole section is given, since a rebuild adds nothing to it, and sites need its port.
        let config = std::fs::read_to_string(&node.config)?;
        let settings = config.lines().skip_while(|line| *line != "[hub]").skip(1);
        let settings = Vec::from_iter(settings.take_while(|line| !line.starts_with('[')));
        let hub = format!("\n[hub]\n{}\n", settings.join("\n"));
        if self.stage.layout.locked {
            let before = format!("@{}", wire::clock::wall().0);
            store.forge_expiry()?;
            store.destroy()?;
            store.rebuild_with(node, &format!("{LOCK}{hub}"), &["--as-of", &before])?;
        } else {
            store.rebuild_with(node, &hub, &[])?;
        }
        // A rebuild keeps the wait that the hub's configuration had, and otherwise writes one of three days.
        let line = |seconds: i64| format!("\nshorten_after_s = {seconds}\n");
        let (written, wanted) = (line(3 * 86_400), line(self.stage.wait() / SECOND));
        if std::fs::read_to_string(&node.config)?.contains(&written) {
            node.change(|text| text.replace(&written, &wanted))?;
        }
        self.stage.start(Machine::Node(0))?;
        self.resume(0, self.began).map(Ok)
    }

    /// A restored hub has the retention of the time `taken`, but must delete nothing by it: its operator lengthens it first.
    fn resume(&mut self, via: usize, taken: Time) -> anyhow::Result<()> {
        for site in 0..self.sites.len() {
            let mut restored = self.sites[site].at_hub.clone();
            restored.go_back(taken, now());
            if restored.is_short() {
                eventually("the hub takes requests", PATIENCE, || self.set_retention(via, site, false))?;
            }
        }
        eventually("the hub is reviewed", PATIENCE, || self.review(via))
    }

    /// Does what the hub asks of its operator, if it has a reason to ask. Otherwise its problem stays, and breaks a rule.
    pub(super) fn review(&mut self, via: usize) -> anyhow::Result<()> {
        if !self.past.may_be_restored {
            return Ok(());
        }
        let node = &self.stage.hubs[via];
        let problems = ask::json(node, "/problems")?;
        let has = |kind: &str| list(&problems["problems"]).iter().any(|problem| problem["kind"] == kind);
        if has("restore_not_reviewed") {
            node.holdfast("review --done")?;
        }
        if has("deletion_suspended") {
            self.sites.iter_mut().for_each(|site| site.give_up_forgotten_holds());
            node.holdfast("resume-deletion")?;
        }
        Ok(())
    }
}
