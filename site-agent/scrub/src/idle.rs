//! Lets the scrub run with the lowest priority.

/// Gives this thread the lowest I/O and CPU priority. Errors are ignored: then the scrub slows others down
/// a little.
#[allow(unsafe_code)]
pub(crate) fn lower_thread_priority() {
    /// `IOPRIO_WHO_PROCESS`; with id 0, the calling thread.
    const WHO: libc::c_int = 1;
    /// `IOPRIO_CLASS_IDLE`, shifted to the position of the class.
    const IDLE: libc::c_int = 3 << 13;
    // SAFETY: neither call receives memory; both only affect the calling thread.
    unsafe {
        libc::syscall(libc::SYS_ioprio_set, WHO, 0, IDLE);
        libc::setpriority(libc::PRIO_PROCESS, 0, 19);
    }
}
