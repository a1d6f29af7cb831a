//! The end of a run: heal all faults, let authority settle, stop the recorders, and run the final checks.

use std::time::Duration;

use wire::proto::GapCause;

use crate::event::Event;
use crate::indices::PlaceIx;
use crate::invariants::recording::{self, Slack};
use crate::invariants::{acked, coverage, equal};
use crate::time::{Time, ms};
use crate::violation::Invariant;
use crate::world::World;

impl World {
    /// Ends all active faults.
    pub fn end_all_faults(&mut self) {
        self.stage.log_key_event(|| "-- quiet".to_owned());
        self.thaw();
        for index in self.active.clone() {
            self.fault_ends(index);
        }
    }

    /// Unfreezes all frozen sites, as an operator would.
    fn thaw(&mut self) {
        let sites = self.newest_state().frozen().clone();
        if !sites.is_empty() {
            let by = Some("operator".to_owned());
            self.propose_directly(decide::control::ControlCommand::Unfreeze { sites, by });
        }
    }

    /// Waits for authority to settle, then stops all recorders so that replication can drain.
    pub fn stop_recorders(&mut self) {
        if let Some(what) = self.unsettled() {
            if self.stage.now < Time::ZERO + self.stage.params.length() + self.stage.params.patience {
                self.thaw();
                return self.stage.after(self.stage.params.still, Event::StopRecorders);
            }
            self.stage.violate(Invariant::Settled, what);
        }
        self.stage.after(self.stage.params.still, Event::Finish);
        self.stage.log(|| "-- recorders stop".to_owned());
        self.stopped_at = self.stage.now;
        for index in 0..self.places.len() {
            let streams = self.places[index].run.as_ref().map_or(0, |run| run.streams.len());
            let now = self.stage.now;
            for stream in 0..streams {
                let ix = PlaceIx(u16::try_from(index).unwrap_or(u16::MAX));
                self.stream_ends(ix, stream, now, GapCause::Stopped);
            }
        }
    }

    /// Runs the final checks, once the backlog has drained or timed out.
    pub fn finish(&mut self) {
        let different = self.difference();
        let patience = self.stopped_at + self.stage.params.patience;
        if different.is_some() && self.stage.now < patience {
            return self.stage.after(self.stage.params.still, Event::Finish);
        }
        self.done = true;
        if let Some(what) = different {
            self.stage.violate(Invariant::Equal, what);
        }
        for index in 0..self.vaults.len() {
            acked::check(&mut self.stage, &self.vaults[index]);
        }
        for index in 0..self.places.len() {
            if self.places[index].node == self.places[index].site.node() {
                self.check_recording(index);
            }
            coverage::check(&mut self.stage, &self.places[index]);
        }
    }

    /// Describes the first difference between any place and its vault.
    fn difference(&self) -> Option<String> {
        let policies = self.stage.params.policies();
        self.places.iter().find_map(|place| {
            let vault = &self.vaults[self.vault_of(place.site).index()];
            let name = &self.stage.node(place.node).name;
            equal::equal(place, vault, &policies).err().map(|what| format!("{name}: {what}"))
        })
    }

    fn check_recording(&mut self, index: usize) {
        let place = &self.places[index];
        let (site, params) = (place.site, self.stage.params.clone());
        let stalls: Duration = self
            .plan
            .iter()
            .map(|planned| match planned.fault {
                crate::fault::Fault::Stall(_, by) => by,
                _ => Duration::ZERO,
            })
            .sum();
        let disk = params.sync_max * 4 + stalls * 4;
        let slack =
            Slack { beginning: ms(2_500) + params.fragment + disk * 2, end: params.fragment * 2 + disk };
        let ran = self.stage.node(place.node).ran.clone();
        for camera in 0..params.cameras {
            let have = recording::recorded(&self.stage, place, camera);
            let could = both(&ran, &self.sites[site.index()].cameras[camera].filmed, self.stopped_at);
            let could = without(could, &self.sites[site.index()].refused[camera]);
            recording::check(&mut self.stage, site, camera, &have, &could, slack);
        }
    }
}

/// Intersects two lists of spans, clamped to `now`.
fn both(a: &[(Time, Time)], b: &[(Time, Time)], now: Time) -> Vec<(Time, Time)> {
    let mut both = Vec::new();
    for (start, end) in a {
        for (from, to) in b {
            let (start, end) = (*start.max(from), (*end).min(*to).min(now));
            if start < end {
                both.push((start, end));
            }
        }
    }
    both
}

/// Subtracts `taken` from `spans`.
fn without(spans: Vec<(Time, Time)>, taken: &[(Time, Time)]) -> Vec<(Time, Time)> {
    taken.iter().fold(spans, |spans, (from, to)| {
        let cut = |(start, end): (Time, Time)| [(start, end.min(*from)), (start.max(*to), end)];
        spans.into_iter().flat_map(cut).filter(|(start, end)| start < end).collect()
    })
}
