//! A node's clocks, and a process on it: a runtime that runs only when it is told to.

use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use tokio::runtime::{Builder, Handle, Runtime};
use wire::UnixMicros;
use wire::clock::{Clocks, SimulatedMachine};

use crate::time::{Time, secs};

/// Every machine has been running for so long when a run begins.
const BOOTED_US: u64 = 1_000_000_000;
/// In real time. Work that waits for a virtual timer would otherwise wait for ever.
const STANDSTILL_MAX: Duration = secs(10);

/// The true time. Clones share it.
#[derive(Clone)]
pub(super) struct TrueTime {
    epoch: UnixMicros,
    now_us: Arc<AtomicU64>,
}

impl TrueTime {
    pub(super) fn new(epoch: UnixMicros) -> Self {
        Self { epoch, now_us: Arc::default() }
    }

    pub(super) fn set(&self, now: Time) {
        self.now_us.store(now.0, Ordering::Relaxed);
    }

    pub(super) fn now(&self) -> Time {
        Time(self.now_us.load(Ordering::Relaxed))
    }

    pub(super) fn wall(&self) -> UnixMicros {
        self.epoch + self.now().since(Time::ZERO)
    }
}

pub(super) struct MachineClocks {
    time: TrueTime,
    ahead_us: AtomicI64,
}

impl MachineClocks {
    pub(super) fn new(time: &TrueTime) -> Arc<Self> {
        Arc::new(Self { time: time.clone(), ahead_us: AtomicI64::new(0) })
    }

    pub(super) fn set_ahead(&self, ahead_us: i64) {
        self.ahead_us.store(ahead_us, Ordering::Relaxed);
    }
}

impl Clocks for MachineClocks {
    fn wall(&self) -> UnixMicros {
        UnixMicros(self.time.wall().0 + self.ahead_us.load(Ordering::Relaxed))
    }

    fn boot_us(&self) -> u64 {
        BOOTED_US + self.time.now().0
    }
}

/// Dropping it ends every task where it stands, as a kill does.
pub(super) struct Process {
    runtime: Runtime,
    machine: SimulatedMachine,
}

impl Process {
    pub(super) fn start(clocks: Arc<MachineClocks>) -> std::io::Result<Self> {
        let machine = SimulatedMachine::new(clocks);
        let of_threads = machine.clone();
        let runtime = Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .on_thread_start(move || SimulatedMachine::enter(Some(of_threads.clone())))
            .build()?;
        Ok(Self { runtime, machine })
    }

    pub(super) fn handle(&self) -> &Handle {
        self.runtime.handle()
    }

    /// Its timers advance only while no task can go on and no blocking work is under way.
    pub(super) fn run<T>(&self, until: impl Future<Output = T>) -> T {
        SimulatedMachine::enter(Some(self.machine.clone()));
        let done = self.runtime.block_on(until);
        SimulatedMachine::enter(None);
        done
    }

    pub(super) fn run_for(&self, time: Duration) {
        self.run(async { tokio::time::sleep(time).await });
    }

    /// After a pause, all timers that have ended meanwhile fire at once.
    pub(super) fn skip(&self, time: Duration) {
        self.run(tokio::time::advance(time));
    }
}

/// Keeps virtual time still during work that waits for a thread of the vault, which the runtime knows nothing of.
pub(super) async fn in_no_time<T>(work: impl Future<Output = T>) -> T {
    let (_working, done) = mpsc::channel::<()>();
    tokio::task::spawn_blocking(move || done.recv_timeout(STANDSTILL_MAX));
    work.await
}
