//! One thread that holds all modules to their limits, for as long as there are any. It needs neither cgroups nor root.

use std::io;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use wire::clock;

use crate::budget::{Budget, Limits, Usage, Verdict};
use crate::census;
use crate::scratch::Scratch;

const INTERVAL: Duration = Duration::from_millis(250);
const LOWEST_PRIORITY: libc::c_int = 19;

/// `None` while the thread doesn't run.
static GROUPS: Mutex<Option<Vec<Weak<Group>>>> = Mutex::new(None);

pub(crate) struct Group {
    id: i32,
    scratch: Option<Scratch>,
    state: Mutex<State>,
}

struct State {
    budget: Budget,
    judged: Instant,
    is_paused: bool,
    /// From then on its id may be another group's.
    is_killed: bool,
    excess: Option<String>,
}

impl Group {
    pub(crate) fn watch(id: i32, limits: Limits, scratch: Option<Scratch>) -> io::Result<Arc<Self>> {
        let state = State {
            budget: Budget::new(limits),
            judged: clock::now(),
            is_paused: false,
            is_killed: false,
            excess: None,
        };
        let (group, mut groups) = (Arc::new(Self { id, scratch, state: Mutex::new(state) }), GROUPS.lock());
        group.lower_priority(&group.state.lock());
        if groups.is_none() {
            std::thread::Builder::new().name("module-limits".to_owned()).spawn(run)?;
        }
        groups.get_or_insert_default().push(Arc::downgrade(&group));
        Ok(group)
    }

    pub(crate) fn usage(&self) -> Usage {
        self.state.lock().budget.usage()
    }

    pub(crate) fn excess(&self) -> Option<String> {
        self.state.lock().excess.clone()
    }

    pub(crate) fn kill(&self) {
        self.signal(&mut self.state.lock(), libc::SIGKILL);
    }

    #[allow(unsafe_code)]
    fn signal(&self, state: &mut State, signal: libc::c_int) {
        if !state.is_killed {
            // SAFETY: no memory is passed.
            unsafe { libc::killpg(self.id, signal) };
        }
        state.is_killed |= signal == libc::SIGKILL;
        state.is_paused = signal == libc::SIGSTOP;
    }

    /// The kernel misses a process that is being forked, so every round repeats this.
    #[allow(unsafe_code)]
    fn lower_priority(&self, state: &State) {
        if !state.is_killed {
            // SAFETY: no memory is passed.
            unsafe { libc::setpriority(libc::PRIO_PGRP, self.id.cast_unsigned(), LOWEST_PRIORITY) };
        }
    }

    fn judge(&self, processes: &[i32]) {
        let mut reading = census::read(processes);
        if let Some(scratch) = &self.scratch {
            reading.scratch_bytes = scratch.bytes() + census::deleted_bytes(processes);
        }
        let (now, state) = (clock::now(), &mut *self.state.lock());
        self.lower_priority(state);
        let elapsed = now.saturating_duration_since(std::mem::replace(&mut state.judged, now));
        match state.budget.judge(reading, elapsed) {
            Verdict::Run if state.is_paused => self.signal(state, libc::SIGCONT),
            Verdict::Run => {}
            Verdict::Pause => self.signal(state, libc::SIGSTOP),
            Verdict::Kill(excess) => {
                state.excess.get_or_insert(excess);
                self.signal(state, libc::SIGKILL);
            }
        }
    }
}

fn run() {
    loop {
        std::thread::sleep(INTERVAL);
        let mut known = GROUPS.lock();
        let groups: Vec<_> = known.iter().flatten().filter_map(Weak::upgrade).collect();
        *known = (!groups.is_empty()).then(|| groups.iter().map(Arc::downgrade).collect());
        if known.is_none() {
            return;
        }
        drop(known);
        let members = census::members(groups.iter().map(|group| group.id));
        groups.iter().for_each(|group| group.judge(&members[&group.id]));
    }
}
