//! Compares this machine's clock with the hub's, and corrects it for this process if it is wrong.
//!
//! The daemon uses [`wire::clock::wall`] for everything it records, serves and deletes. That is the machine's clock, unless it differs
//! from the hub's by more than a second; then it is the hub's time. See `docs/design/time.md` for what happens to earlier footage.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use api::status::MachineClock;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use wire::UnixMicros;
use wire::clock::guard::ClockReading;
use wire::clock::witnesses::{HubOpinion, is_near};
use wire::clock::{self, TimeForSites, WRONG_US, WallClockState};
use wire::time::ClockOffset;

use super::discipline::{Discipline, Reading};
use super::estimate::{ClockSyncSample, Estimate};
use crate::metrics::Encoder;
use crate::state_file::{self, StateFile};

/// File with the correct time for later runs since the same boot.
const FILE: &str = "hub-clock";
/// The file is updated when it differs by more than this.
const SAVED_OFF_MAX_US: u64 = 100_000;
/// Maximum age of an estimate.
const FRESH_US: u64 = 60_000_000;

/// There must be only one instance per process.
pub struct HubClock {
    file: StateFile<SavedClock>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Estimates by name of the hub node.
    nodes: BTreeMap<String, Estimate>,
    /// By name of the hub node: when it last answered, by the clock since boot, and whether it trusted its time.
    answers: BTreeMap<String, (u64, bool)>,
    discipline: Discipline,
    /// Last estimated time of boot according to the hub's clock, and its maximum error.
    measured: Option<(i64, i64)>,
    saved_us: Option<i64>,
    /// Whether a warning about the machine's clock was logged.
    warned: bool,
}

#[derive(Serialize, Deserialize)]
struct SavedClock {
    boot_id: String,
    boot_us: u64,
    booted_us: i64,
}

impl state_file::VersionedState for SavedClock {}

impl HubClock {
    /// Uses what the last run has stored in `dir`, unless the machine was rebooted since.
    pub fn load(dir: &Path) -> Self {
        let file = StateFile::<SavedClock>::new(dir.join(FILE));
        let saved = file.load_or_set_aside("until the hub answers, this machine's clock is used as it is");
        let saved =
            saved.filter(|saved| saved.boot_id == clock::boot_id() && saved.boot_us <= clock::boot_us());
        let booted_us = saved.map(|saved| saved.booted_us);
        let state = State { discipline: Discipline::new(booted_us), saved_us: booted_us, ..State::default() };
        let own = Self { file, state: Mutex::new(state) };
        own.update();
        own
    }

    /// Uses the time in a hub node's response to a message that was sent at `asked_boot_us`.
    pub fn handle_response(&self, node: &str, asked_boot_us: u64, told: TimeForSites) {
        let (answered_boot_us, is_sure) = (clock::boot_us(), told.hub_us != 0);
        let hub = UnixMicros(if is_sure { told.hub_us } else { told.doubted_us });
        let mut state = self.state.lock();
        state.answers.insert(node.to_owned(), (answered_boot_us, is_sure));
        if hub.0 == 0 {
            return;
        }
        let exchange = ClockSyncSample { asked_boot_us, answered_boot_us, hub };
        let estimate = Estimate::new(&exchange, state.nodes.get(node).copied());
        state.nodes.insert(node.to_owned(), estimate);
        drop(state);
        self.update();
    }

    /// At a hub node, which works out the hub's time itself. Without one, the last one goes on.
    pub fn follow(&self, hub: Option<Estimate>) {
        self.state.lock().nodes = hub.map(|hub| (String::new(), hub)).into_iter().collect();
        self.update();
    }

    /// Compares the clocks again, in case the machine's was set.
    pub fn update(&self) {
        let save = self.state.lock().update(read());
        if let Some(booted_us) = save
            && let Err(error) = self.save(booted_us)
        {
            // The file is needed only after a restart without connection to the hub.
            tracing::warn!(path = %self.file.path().display(), %error, "can't save the difference between this machine's clock and the hub's");
        }
    }

    pub fn opinion(&self, now: &ClockReading) -> HubOpinion {
        self.state.lock().opinion(now)
    }

    /// When this machine booted, if a node that trusts its own time agrees with the time that this process goes by.
    pub fn confirmed_boot_time(&self) -> Option<UnixMicros> {
        self.state.lock().confirmed_boot_time(clock::boot_us())
    }

    /// How far the machine's clock is ahead of the hub's, if known.
    pub fn offset(&self) -> Option<ClockOffset> {
        self.state.lock().offset(read())
    }

    pub fn status(&self) -> MachineClock {
        let state = self.state.lock();
        let corrected = matches!(state.discipline.wall_clock_state(), WallClockState::Wrong { .. });
        let seconds = |us: i64| us as f64 / 1e6;
        MachineClock {
            offset_s: state.offset(read()).map(|offset| seconds(offset.0)),
            error_s: state.measured.map(|(_, error_us)| seconds(error_us)),
            corrected,
        }
    }

    /// Writes nothing before the clocks have been compared.
    pub fn encode_metrics(&self, metrics: &mut Encoder) {
        let Some(offset) = self.offset() else { return };
        metrics
            .gauge("holdfast_clock_offset_seconds", "How far the site's clock is ahead of the hub's.")
            .value(offset.0 as f64 / 1e6);
    }

    fn save(&self, booted_us: i64) -> io::Result<()> {
        // Heartbeats can't wait for the disk.
        self.file.save_unsynced(&SavedClock {
            boot_id: clock::boot_id(),
            boot_us: clock::boot_us(),
            booted_us,
        })
    }
}

impl State {
    /// Returns the time of boot if it must be saved.
    fn update(&mut self, now: Reading) -> Option<i64> {
        let hub = self.agreed(now);
        if let Some(hub) = hub {
            self.measured = Some((hub.middle_us(), hub.error_us()));
        }
        self.discipline.update(now, hub);
        clock::set_wall_clock_state(
            self.discipline.wall_clock_state(),
            self.discipline.booted_us().map(UnixMicros),
        );
        self.log_change(now);
        let booted_us = self.discipline.booted_us()?;
        let off = self.saved_us.map_or(u64::MAX, |saved| saved.abs_diff(booted_us));
        (off > SAVED_OFF_MAX_US).then(|| *self.saved_us.insert(booted_us))
    }

    /// The median of the hub nodes' clocks; of two, the one closer to the current time.
    fn agreed(&self, now: Reading) -> Option<Estimate> {
        let fresh = |estimate: &&Estimate| estimate.age_us(now.boot_us) < FRESH_US;
        let mut estimates: Vec<_> = self.nodes.values().filter(fresh).collect();
        estimates.sort_unstable_by_key(|estimate| estimate.middle_us());
        let present = match self.discipline.wall_clock_state() {
            WallClockState::Wrong { booted } => booted.0,
            WallClockState::Unchecked | WallClockState::Correct => now.booted_us(),
        };
        let middle = [estimates.len().checked_sub(1)? / 2, estimates.len() / 2].map(|at| *estimates[at]);
        middle.into_iter().min_by_key(|estimate| estimate.middle_us().abs_diff(present))
    }

    fn opinion(&self, now: &ClockReading) -> HubOpinion {
        let fresh = self.answers.values().filter(|(at, _)| now.boot_us.saturating_sub(*at) < FRESH_US);
        let is_same = |hub: Estimate| !now.by_hub && is_near(hub.reached(now.boot_us), now.wall);
        // A node that died before all clocks jumped was sure, but of another time.
        let is_sure_of_same = |(node, (at, is_sure)): (&String, &(u64, bool))| {
            *is_sure
                && now.boot_us.saturating_sub(*at) < FRESH_US
                && self.nodes.get(node).copied().is_some_and(is_same)
        };
        let hub = self.agreed(Reading { machine: now.wall, boot_us: now.boot_us });
        match fresh.map(|(_, is_sure)| *is_sure).max() {
            Some(true) if hub.is_some_and(is_same) && self.answers.iter().any(is_sure_of_same) => {
                HubOpinion::Agrees
            }
            Some(false) => HubOpinion::InDoubt,
            Some(true) | None => HubOpinion::None,
        }
    }

    fn confirmed_boot_time(&self, boot_us: u64) -> Option<UnixMicros> {
        let booted_us = self.discipline.booted_us()?;
        let is_same = |hub: &Estimate| {
            hub.middle_us().abs_diff(booted_us) <= (WRONG_US + hub.error_us()).unsigned_abs()
        };
        let confirms = |(node, (at, is_sure)): (&String, &(u64, bool))| {
            *is_sure && boot_us.saturating_sub(*at) < FRESH_US && self.nodes.get(node).is_some_and(is_same)
        };
        self.answers.iter().any(confirms).then_some(UnixMicros(booted_us))
    }

    fn offset(&self, now: Reading) -> Option<ClockOffset> {
        let booted_us = self.measured.map(|(booted_us, _)| booted_us).or(self.discipline.booted_us())?;
        Some(ClockOffset(now.booted_us().saturating_sub(booted_us)))
    }

    /// Logs when the clock becomes wrong or right again.
    fn log_change(&mut self, now: Reading) {
        let Some(offset) = self.offset(now) else { return };
        let notable = offset.is_notable(self.warned);
        match (std::mem::replace(&mut self.warned, notable), notable) {
            (false, true) => tracing::warn!(
                "this machine's clock is {offset} compared to the hub's, so recordings use the hub's time. Set the clock or enable NTP"
            ),
            (true, false) => tracing::info!("this machine's clock is back in sync with the hub's"),
            _ => {}
        }
    }
}

fn read() -> Reading {
    let boot_us = clock::boot_us();
    Reading { machine: clock::uncorrected_wall_time(), boot_us }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_node_that_trusts_the_same_time_seconds_the_clock() {
        const DAY_US: i64 = 86_400_000_000;
        let now = ClockReading::uncorrected(UnixMicros(40 * DAY_US), 0, "a");
        let opinion = |nodes: &[(i64, bool)]| {
            let mut state = State::default();
            for (node, (day, is_sure)) in nodes.iter().enumerate() {
                state.nodes.insert(node.to_string(), Estimate::exact(UnixMicros(day * DAY_US), 0));
                state.answers.insert(node.to_string(), (0, *is_sure));
            }
            state.opinion(&now)
        };
        assert_eq!(opinion(&[]), HubOpinion::None);
        assert_eq!(opinion(&[(40, true), (40, false)]), HubOpinion::Agrees);
        assert_eq!(opinion(&[(40, false), (40, false)]), HubOpinion::InDoubt);
        assert_eq!(opinion(&[(0, true), (40, false), (40, false)]), HubOpinion::None);
    }

    #[test]
    fn only_a_node_that_trusts_the_same_time_confirms_it() {
        let confirmed = |hub_s: i64, is_sure: bool, boot_us: u64| {
            let mut state = State { discipline: Discipline::new(Some(50_000_000)), ..State::default() };
            state.nodes.insert("hub-1".to_owned(), Estimate::exact(UnixMicros(hub_s * 1_000_000), 0));
            state.answers.insert("hub-1".to_owned(), (0, is_sure));
            state.confirmed_boot_time(boot_us)
        };
        assert_eq!(confirmed(50, true, 0), Some(UnixMicros(50_000_000)));
        assert_eq!(
            [confirmed(50, false, 0), confirmed(53, true, 0), confirmed(50, true, FRESH_US)],
            [None; 3]
        );
    }

    #[test]
    fn one_hub_node_with_a_wrong_clock_is_outvoted() {
        let now = Reading { machine: UnixMicros(1_000_000_000), boot_us: 500 };
        let estimate = |off: i64| Estimate {
            earliest_us: now.booted_us() + off,
            latest_us: now.booted_us() + off,
            answered_boot_us: 400,
        };
        let agreed = |offsets: &[i64]| {
            let nodes = offsets.iter().enumerate().map(|(node, off)| (format!("hub-{node}"), estimate(*off)));
            let state = State { nodes: nodes.collect(), ..State::default() };
            state.agreed(now).map(|estimate| estimate.middle_us() - now.booted_us())
        };
        assert_eq!(agreed(&[]), None);
        assert_eq!(agreed(&[7_200_000_000]), Some(7_200_000_000));
        assert_eq!(agreed(&[7_200_000_000, 2_000]), Some(2_000), "of two, the one that changes least");
        assert_eq!(agreed(&[-3_000_000, 7_200_000_000, 7_200_001_000]), Some(7_200_000_000));
        let later = Reading { boot_us: FRESH_US + 400, ..now };
        let state = State { nodes: [("hub-1".to_owned(), estimate(0))].into(), ..State::default() };
        assert_eq!(state.agreed(later), None, "the estimate is old");
    }
}
