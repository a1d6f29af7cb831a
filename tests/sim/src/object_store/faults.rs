//! Faults at any time, and aimed at the steps of uploading and deleting.

use std::time::Duration;

use decide::BootInstant;
use decide::moves::KeeperWatch;
use wire::VaultId;

use super::event::{Event, Job, JobKind, Process, Request, Step};
use super::world::{CALM, Disks, Health, NODES, SITES, StoreWorld};
use crate::reach::State;
use crate::time::{Time, secs};

impl StoreWorld {
    pub(super) fn tick_faults(&mut self) {
        self.bucket.is_down = self.now < self.store_heals_at;
        for node in 0..NODES {
            if self.nodes[node].health != Health::Well && self.nodes[node].heals_at <= self.now {
                self.heal(node);
            }
        }
        if self.is_calm() || !self.chance.permille(25) {
            return;
        }
        let (site, node) = (self.chance.below(SITES), self.chance.below(NODES));
        match self.chance.below(7) {
            0 => {
                self.store_heals_at = self.end_of_fault();
                self.log_line(|| "the store is down".to_owned());
            }
            1 => self.restart_site(site),
            2 | 3 => self.sites[site].uplink = None,
            _ => self.strike(node),
        }
    }

    pub(super) fn strike_before_step(&mut self, process: Process, job: &Job) {
        let of_thousand = if job.kind == JobKind::Expiry { 15 } else { 8 };
        let node = &self.nodes[process.node];
        if self.is_calm()
            || node.run != process.run
            || node.health != Health::Well
            || !self.chance.permille(of_thousand)
        {
            return;
        }
        self.strike(process.node);
        let has_approval =
            job.kind == JobKind::Expiry && !matches!(job.steps.front(), None | Some(Step::Propose(_)));
        let is_before_index = matches!(job.steps.front(), Some(Step::Request(Request::PutIndex(_))));
        match self.nodes[process.node].health {
            Health::Paused => self.reach.note_if(has_approval, State::PausedWhileDeleting),
            Health::Dead => {
                self.reach.note_if(job.kind == JobKind::Upload && is_before_index, State::DeadBeforeIndex)
            }
            Health::Well | Health::CutOff => {}
        }
    }

    /// A second node fails rarely, or the hub would hardly ever have a majority.
    fn strike(&mut self, index: usize) {
        let is_second = self.nodes.iter().any(|node| node.health != Health::Well);
        if self.nodes[index].health != Health::Well || (is_second && !self.chance.permille(200)) {
            return;
        }
        let health = *self.chance.pick(&[Health::Dead, Health::Dead, Health::Paused, Health::CutOff]);
        let is_wiped = health == Health::Dead && self.chance.coin();
        let (heals_at, node) = (self.end_of_fault(), &mut self.nodes[index]);
        (node.health, node.heals_at) = (health, heals_at);
        if health == Health::Dead {
            node.run += 1;
            node.downlinks.clear();
            node.jobs.clear();
        }
        if is_wiped {
            let mut ledgers = node.disks.sites.iter().flat_map(|site| site.ledgers.values());
            self.reach.note_if(ledgers.any(|ledger| !ledger.files.is_empty()), State::WipedBeforeUpload);
            node.disks = Disks::new(VaultId(self.chance.id()));
        }
        self.log_line(|| format!("h{index} is {health:?}{}", if is_wiped { " and wiped" } else { "" }));
    }

    fn end_of_fault(&mut self) -> Time {
        let longest = if self.chance.permille(300) { secs(100) } else { secs(20) };
        (self.now + self.chance.span(secs(1), longest)).min(CALM)
    }

    fn heal(&mut self, index: usize) {
        let (to, node) = (self.process(index), &mut self.nodes[index]);
        if std::mem::replace(&mut node.health, Health::Well) == Health::Dead {
            node.watch = KeeperWatch::new(BootInstant(self.now.0));
        }
        for event in std::mem::take(&mut node.deferred) {
            self.after(Duration::ZERO, Event::Node { to, event });
        }
        self.log_line(|| format!("h{index} is well"));
    }
}
