//! What a voter has heard from a site's gateways, by the line that each of them uses.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::ids::PathId;
use crate::time::BootInstant;
use crate::witness::ROUTINE_INTERVAL;

/// After this time without a heartbeat of a gateway, its line counts as interrupted: two heartbeats are missing.
const HEARTBEAT_TIMEOUT: Duration = Duration::from_millis(1_250);

/// The heartbeats and liveness proofs that have come through a site's gateways, for at most [`wire::PATHS_MAX`] lines.
#[derive(Clone, Debug, Default)]
pub(super) struct GatewayLines(BTreeMap<PathId, GatewayLine>);

#[derive(Clone, Copy, Debug)]
struct GatewayLine {
    /// Since when a gateway has been heard without interruption.
    heard_since: BootInstant,
    last_heard: BootInstant,
    /// When the newest challenge that the recorder has signed was sent.
    last_proof: Option<BootInstant>,
}

impl GatewayLines {
    pub(super) fn handle_heartbeat(&mut self, now: BootInstant, line: &PathId) {
        let line = self.line(now, line);
        if now.since(line.last_heard) > HEARTBEAT_TIMEOUT {
            line.heard_since = now;
        }
        line.last_heard = now;
    }

    pub(super) fn handle_liveness_proof(&mut self, line: &PathId, challenged: BootInstant) {
        let line = self.line(challenged, line);
        line.last_proof = line.last_proof.max(Some(challenged));
    }

    /// Returns when the newest challenge that the recorder has signed was sent, over any line.
    pub(super) fn last_proof(&self) -> Option<BootInstant> {
        self.0.values().filter_map(|line| line.last_proof).max()
    }

    /// Whether a gateway was heard on this line all the time from `from` to `to`.
    pub(super) fn was_heard(&self, line: &PathId, from: BootInstant, to: BootInstant) -> bool {
        self.0.get(line).is_some_and(|line| line.heard_since <= from && line.last_heard >= to)
    }

    /// Whether proofs still came over this line at `at`, so that their absence since then means something. It allows for one lost
    /// proof.
    pub(super) fn carried_proofs(&self, line: &PathId, at: BootInstant) -> bool {
        let last_proof = self.0.get(line).and_then(|line| line.last_proof);
        last_proof.is_some_and(|proof| at.since(proof) <= 2 * ROUTINE_INTERVAL)
    }

    /// Returns the record of a line, which is added if it is new. Gateways name their lines themselves, so the number is limited, and
    /// the line that was heard longest ago makes room.
    fn line(&mut self, now: BootInstant, name: &PathId) -> &mut GatewayLine {
        if self.0.len() >= wire::PATHS_MAX && !self.0.contains_key(name) {
            let oldest = self.0.values().map(|line| line.last_heard).min();
            self.0.retain(|_, line| Some(line.last_heard) != oldest);
        }
        let new = GatewayLine { heard_since: now, last_heard: now, last_proof: None };
        self.0.entry(name.clone()).or_insert(new)
    }
}
