//! Carries what nodes and sites send, and hands each event to its receiver.

use std::sync::Arc;

use anyhow::Result;
use hub_decide::control::ControlState;

use super::bucket::PACKS;
use super::event::{Answer, Event, Request};
use super::world::{CALM, LATE_MAX, SITES, StoreWorld, TICK};
use crate::mutant::Mutant;
use crate::reach::State;
use crate::time::secs;

impl StoreWorld {
    /// Puts what a node has sent on its way.
    pub(super) fn send(&mut self, node: usize, mut event: Event) -> Result<()> {
        let mut at = self.now + self.latency();
        match &mut event {
            Event::Down { site, connection, .. } => {
                let uplink =
                    self.sites[*site].uplink.as_mut().filter(|uplink| uplink.connection == *connection);
                let Some(uplink) = uplink else { return Ok(()) };
                at = at.max(uplink.hub_busy_until);
                uplink.hub_busy_until = at;
            }
            Event::Request { request, reply, .. } => {
                self.strike_after(node, request)?;
                let of_thousand =
                    if matches!(request, Request::Put(..) | Request::Delete(_)) { 15 } else { 2 };
                at += self.lateness(of_thousand, LATE_MAX).unwrap_or_default();
                let is_pack = matches!(request, Request::Put(name, _) if name.starts_with(PACKS));
                if is_pack && self.mutant == Some(Mutant::IndexBeforePack) {
                    let _ = std::mem::replace(reply, tokio::sync::oneshot::channel().0)
                        .send(Ok(Answer::default()));
                    at += secs(3);
                }
            }
            Event::Said(line) => {
                self.log_line(|| format!("h{node}: {}", line.trim()));
                return Ok(());
            }
            Event::Tick(_) | Event::Up { .. } | Event::Promised { .. } => at = self.now,
        }
        self.queue.put(at, event);
        Ok(())
    }

    pub(super) fn handle(&mut self, event: Event) -> Result<()> {
        match event {
            Event::Tick(count) => self.tick(count)?,
            Event::Up { to, message } => drop(to.send(message)), // its session has ended
            Event::Down { site, connection, message } => self.receive_at_site(site, connection, *message),
            Event::Request { .. } if self.now < self.bucket.is_down_until => {}
            Event::Request { from, request, reply } => {
                let answer = self.serve(from, request);
                if !(self.has_faults() && self.chance.permille(10)) {
                    let _ = reply.send(answer); // its sender has given up
                }
            }
            Event::Promised { site, id, hold } => {
                self.reach.note_if(!hold.certain_from.is_empty() && self.has_faults(), State::LateHold);
                self.log_line(|| {
                    format!("hold {id} at s{site}: {:?}, certain from {:?}", hold.spec, hold.certain_from)
                });
                self.sites[site].holds.insert(id, *hold);
            }
            Event::Said(_) => {}
        }
        Ok(())
    }

    fn tick(&mut self, count: u64) -> Result<()> {
        self.tick_faults()?;
        (0..SITES).for_each(|site| self.tick_site(site, count));
        if self.has_faults() && self.chance.permille(70) {
            self.change_holds();
        }
        if count.is_multiple_of(4) {
            (0..self.nodes.len()).for_each(|node| self.check_node(node));
            if self.now >= CALM {
                self.hold_everything();
            }
        }
        self.queue.put(self.now + TICK, Event::Tick(count + 1));
        Ok(())
    }

    pub(super) fn note_log(&mut self, state: Arc<ControlState>) {
        let index = |state: &ControlState| state.at().map(|at| at.index);
        if index(&state) <= index(&self.log) {
            return;
        }
        let before = [0, 1].map(|site| self.keeper_of(site));
        self.log = state;
        for (site, before) in before.into_iter().enumerate() {
            self.reach.note_if(before.is_some() && before != self.keeper_of(site), State::SitesMoved);
        }
    }
}
