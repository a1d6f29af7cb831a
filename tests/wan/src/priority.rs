//! Real-time scheduling, so that the programs under test can't delay forwarding or measurement.

/// Priority of forwarding threads.
pub(crate) const FORWARDING: libc::c_int = 2;

/// Priority of measurement threads: above ordinary threads, below forwarding.
pub(crate) const PROVING: libc::c_int = 1;

/// Gives the calling thread and its future children real-time priority. Returns false if that isn't permitted.
#[allow(unsafe_code)]
pub(crate) fn raise(sched_priority: libc::c_int) -> bool {
    let wanted = libc::sched_param { sched_priority };
    // SAFETY: 0 is the calling thread, and the call reads one sched_param.
    unsafe { libc::sched_setscheduler(0, libc::SCHED_RR, &raw const wanted) == 0 }
}

/// Runs `work` on a new thread at measurement priority.
pub fn with_raised_priority<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    let thread = || {
        raise(PROVING);
        work()
    };
    let done = std::thread::scope(|scope| scope.spawn(thread).join());
    done.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}
