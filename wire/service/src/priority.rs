//! Which threads get the processor when there isn't enough of it.

/// Changes the nice value of the calling thread, which the threads that it starts afterwards inherit. Ten steps down give a thread
/// nine times the share of another. Going down needs `LimitNICE=` in the unit, or root; without them the value stays as it is.
#[allow(unsafe_code)]
pub fn add_to_nice_value(steps: i32) {
    // SAFETY: no memory is passed. On Linux the call affects only the calling thread.
    unsafe { libc::nice(steps) };
}
