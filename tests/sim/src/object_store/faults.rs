//! Faults at any time, and aimed at the steps of uploading and deleting.

use std::time::Duration;

use anyhow::Result;

use super::bucket::PACKS;
use super::event::Request;
use super::world::{CALM, Health, SITES, StoreWorld};
use crate::chance::Chance;
use crate::mutant::Mutant;
use crate::reach::State;
use crate::time::{Time, secs};

const YEAR: Duration = secs(365 * 24 * 3600);

struct Illness {
    health: Health,
    wipes: bool,
    until: Time,
    /// A second node fails rarely, or the hub would hardly ever have a majority.
    may_be_second: bool,
}

impl Illness {
    fn draw(chance: &mut Chance, now: Time) -> Self {
        let health = *chance.pick(&[Health::Dead, Health::Dead, Health::Paused, Health::CutOff]);
        let wipes = chance.coin() && health == Health::Dead;
        Self { health, wipes, until: end_of_fault(chance, now), may_be_second: chance.permille(200) }
    }
}

fn end_of_fault(chance: &mut Chance, now: Time) -> Time {
    let longest = if chance.permille(300) { secs(100) } else { secs(20) };
    (now + chance.span(secs(1), longest)).min(CALM)
}

impl StoreWorld {
    pub(super) fn tick_faults(&mut self) -> Result<()> {
        for node in 0..self.nodes.len() {
            if self.nodes[node].health != Health::Well && self.nodes[node].heals_at <= self.now {
                self.set_health(node, Health::Well)?;
            }
        }
        if !self.has_faults() {
            // A hub of one node can't tell the time by itself.
            if let [only] = &self.nodes[..] {
                only.clocks.set_ahead(0);
            }
            return Ok(());
        }
        if self.fate.permille(5) {
            self.set_wrong_clock();
        }
        if !self.fate.permille(35) {
            return Ok(());
        }
        let (site, node) = (self.fate.below(SITES), self.fate.below(self.nodes.len()));
        match self.fate.below(7) {
            0 => {
                let until = end_of_fault(&mut self.fate, self.now);
                self.bucket.is_down_until = until;
                self.log_line(|| format!("the store is down until {until}"));
            }
            1 => self.restart_site(site),
            2 | 3 => self.sites[site].uplink = None,
            _ => {
                let illness = Illness::draw(&mut self.fate, self.now);
                self.strike(node, &illness)?;
            }
        }
        Ok(())
    }

    /// Small errors pass a node's own guard unnoticed, so a hub of one node gets none.
    pub(super) fn set_wrong_clock(&mut self) {
        let small = if self.nodes.len() == 1 { Duration::ZERO } else { secs(100) };
        let most = *self.fate.pick(&[Duration::ZERO, small, secs(36_000), YEAR]);
        let off_us = self.fate.span(most / 10, most).as_micros() as i64;
        let (node, ahead_us) = (self.wrong_clock, if self.fate.coin() { off_us } else { -off_us });
        if self.mutant == Some(Mutant::ClockCountsTwice) {
            return self.nodes.iter().take(2).for_each(|node| node.clocks.set_ahead(100_000_000));
        }
        self.nodes[node].clocks.set_ahead(ahead_us);
        self.log_line(|| format!("the clock of h{node} is {ahead_us} µs ahead"));
    }

    /// The request is on its way, and the node may not live to see its answer.
    pub(super) fn strike_after(&mut self, node: usize, request: &Request) -> Result<()> {
        let is_packing = matches!(request, Request::Put(name, _) if name.starts_with(PACKS));
        let is_deleting = matches!(request, Request::Delete(name) if name.starts_with(PACKS))
            || self.said_by(request).is_some_and(|said| said.expires());
        let of_thousand = match request {
            _ if is_deleting => 25,
            Request::Put(..) => 8,
            _ => 0,
        };
        if !self.has_faults() || !self.chance.permille(of_thousand) {
            return Ok(());
        }
        let illness = Illness::draw(&mut self.chance, self.now);
        if self.strike(node, &illness)? {
            self.reach.note_if(is_deleting && illness.health == Health::Paused, State::PausedWhileDeleting);
            self.reach.note_if(is_packing && illness.health == Health::Dead, State::DeadBeforeIndex);
        }
        Ok(())
    }

    /// Returns whether it was struck. A wipe takes the vault, and leaves the control log.
    fn strike(&mut self, index: usize, illness: &Illness) -> Result<bool> {
        let is_second = self.nodes.iter().any(|node| node.health != Health::Well);
        let node = &mut self.nodes[index];
        let is_well = node.health == Health::Well && (illness.may_be_second || !is_second);
        let Some(running) = node.running.as_ref().filter(|_| is_well) else { return Ok(false) };
        let has_unstored = running.parts.vault.archive().store_totals().pending() > 0;
        node.heals_at = illness.until;
        self.set_health(index, illness.health)?;
        if illness.wipes {
            self.reach.note_if(has_unstored, State::WipedBeforeUpload);
            self.log_line(|| format!("h{index} is wiped"));
            self.nodes[index].seen_expired.clear();
            std::fs::remove_dir_all(&self.nodes[index].installed.config.vault.dir)?;
        }
        Ok(true)
    }
}
