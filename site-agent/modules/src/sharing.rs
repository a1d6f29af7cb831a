//! States on their way between a site and a hub node: `docs/protocol.md`, "Modules". Pure.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use wire::id::check_slug;
use wire::token_bucket::TokenBucket;
use wire::{SiteId, UnixMicros, proto};

use crate::states::{ModuleState, STATE_BYTES_MAX};

/// Begins a module stream. No request about cameras begins with it.
pub const STREAM_MARK: u8 = 0;
pub const MESSAGE_BYTES_MAX: usize = 1 << 20;
/// Behind heartbeats and the control stream, ahead of footage.
pub const STREAM_PRIORITY: i32 = 15;
/// The longest pause between two reports of a site.
pub const REPORT_INTERVAL: Duration = Duration::from_millis(500);
/// A message takes no further state once it has so many bytes of them.
pub const BATCH_BYTES: usize = 128 << 10;

/// Smaller states have a budget of their own, so that large ones don't delay them.
const SMALL_BYTES_MAX: usize = 2 << 10;
const SMALL_BYTES_PER_S: u32 = 16 << 10;
const LARGE_BYTES_PER_S: u32 = 8 << 10;
const BURST_BYTES: u32 = 64 << 10;
/// What names and framing add to a state, roughly.
const OVERHEAD_BYTES: usize = 64;

impl ModuleState {
    pub fn to_proto(&self) -> proto::ModuleState {
        let (camera, module, text) = (self.camera.clone(), self.module.clone(), self.text.to_string());
        proto::ModuleState { camera, module, at_us: self.at.0, text, ran_since_us: 0 }
    }

    /// `None` beyond the limits. A time in the future becomes `now`, or no later state could replace this one.
    pub fn from_proto(site: &SiteId, state: proto::ModuleState, now: UnixMicros) -> Option<Self> {
        let proto::ModuleState { camera, module, at_us, text, .. } = state;
        let fits =
            check_slug(&camera).is_ok() && check_slug(&module).is_ok() && text.len() <= STATE_BYTES_MAX;
        let at = UnixMicros(at_us.max(0)).min(now);
        fits.then(|| Self { site: site.clone(), camera, module, at, text: text.into() })
    }

    pub fn bytes_on_wire(&self) -> usize {
        self.text.len() + OVERHEAD_BYTES
    }
}

/// Chooses the states of one site that go to one receiver.
pub struct StateOutbox {
    /// The time of what the receiver has, by camera and module.
    known: BTreeMap<(String, String), UnixMicros>,
    small: TokenBucket,
    large: TokenBucket,
}

impl StateOutbox {
    pub fn new(now: Instant) -> Self {
        let budget = |per_s| TokenBucket::full(now, BURST_BYTES, Duration::from_secs(1) / per_s);
        Self { known: BTreeMap::new(), small: budget(SMALL_BYTES_PER_S), large: budget(LARGE_BYTES_PER_S) }
    }

    /// The receiver has this state.
    pub fn note(&mut self, state: &ModuleState) {
        self.known.insert(key(state), state.at);
    }

    /// The receiver has ignored the states of this camera, or replaced them.
    pub fn forget(&mut self, camera: &str) {
        self.known.retain(|(known, _), _| known != camera);
    }

    /// Those of `states` that the receiver lacks, as far as the budgets allow; the most outdated first.
    pub fn take(&mut self, now: Instant, mut states: Vec<ModuleState>) -> Vec<ModuleState> {
        states.retain(|state| self.known.get(&key(state)) < Some(&state.at));
        states.sort_by_cached_key(|state| self.known.get(&key(state)).copied());
        let mut bytes = 0;
        states.retain(|state| {
            let budget = if state.text.len() <= SMALL_BYTES_MAX { &mut self.small } else { &mut self.large };
            let fits = bytes < BATCH_BYTES && budget.overdraw(now, state.bytes_on_wire() as f64).is_ok();
            if fits {
                bytes += state.bytes_on_wire();
                self.known.insert(key(state), state.at);
            }
            fits
        });
        states
    }
}

fn key(state: &ModuleState) -> (String, String) {
    (state.camera.clone(), state.module.clone())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state(module: &str, at: i64, bytes: usize) -> ModuleState {
        let (site, text) = (SiteId::new("shop-1").unwrap(), "x".repeat(bytes).into());
        ModuleState { site, camera: "door".to_owned(), module: module.to_owned(), at: UnixMicros(at), text }
    }

    #[test]
    fn large_states_take_turns_within_their_budget_and_delay_no_small_one() {
        let start = wire::clock::now();
        let (mut outbox, mut sent) = (StateOutbox::new(start), BTreeMap::<String, usize>::new());
        for tick in 1..=800 {
            let all = [("a", STATE_BYTES_MAX), ("b", STATE_BYTES_MAX), ("small", 10)];
            let all = all.map(|(module, bytes)| state(module, tick.into(), bytes));
            for taken in outbox.take(start + Duration::from_millis(100) * tick, all.into()) {
                *sent.entry(taken.module).or_default() += 1;
            }
        }
        assert_eq!(sent["small"], 800);
        assert!((5..=6).contains(&sent["a"]) && (5..=6).contains(&sent["b"]), "{sent:?}");
    }

    #[test]
    fn a_state_is_sent_once_unless_the_receiver_has_dropped_it() {
        let now = wire::clock::now();
        let mut outbox = StateOutbox::new(now);
        let counts = [(); 2].map(|()| outbox.take(now, vec![state("a", 5, 1)]).len());
        assert_eq!(counts, [1, 0]);
        outbox.forget("door");
        assert_eq!(outbox.take(now, vec![state("a", 5, 1)]).len(), 1);
    }

    #[test]
    fn a_received_state_is_within_the_limits_and_not_from_the_future() {
        let read = |state: ModuleState| ModuleState::from_proto(&state.site, state.to_proto(), UnixMicros(9));
        assert_eq!(read(state("a", i64::MAX, STATE_BYTES_MAX)).map(|read| read.at), Some(UnixMicros(9)));
        assert!(read(state("a", 1, STATE_BYTES_MAX + 1)).is_none());
        assert!(read(state("../a", 1, 1)).is_none());
    }
}
