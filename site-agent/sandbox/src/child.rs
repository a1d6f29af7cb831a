//! What a new process does to itself between fork and exec. Nothing here allocates memory.
#![allow(unsafe_code)]

use std::io;
use std::os::fd::{AsRawFd, OwnedFd};

pub(crate) fn check(result: impl Into<i64>) -> io::Result<()> {
    if result.into() < 0 { Err(io::Error::last_os_error()) } else { Ok(()) }
}

/// Otherwise it would inherit the recorder's protection, and other programs would be killed for its memory.
pub(crate) fn volunteer_for_oom_kill() {
    const FIRST: &[u8] = b"1000";
    // SAFETY: both pointers are to constants, of which the path ends with a zero byte.
    unsafe {
        let file = libc::open(c"/proc/self/oom_score_adj".as_ptr(), libc::O_WRONLY | libc::O_CLOEXEC);
        if file >= 0 {
            libc::write(file, FIRST.as_ptr().cast(), FIRST.len());
            libc::close(file);
        }
    }
}

/// False where containers or the distribution forbid namespaces.
pub(crate) fn enter_namespaces() -> bool {
    // SAFETY: no memory is passed.
    unsafe { libc::unshare(libc::CLONE_NEWUSER | libc::CLONE_NEWNET | libc::CLONE_NEWIPC) == 0 }
}

/// A lower limit stays.
pub(crate) fn limit(resource: libc::__rlimit_resource_t, most: u64) -> io::Result<()> {
    let mut limit = libc::rlimit { rlim_cur: 0, rlim_max: 0 };
    // SAFETY: the pointer is valid during both calls.
    unsafe {
        check(libc::getrlimit(resource, &raw mut limit))?;
        limit.rlim_max = limit.rlim_max.min(most);
        limit.rlim_cur = limit.rlim_max;
        check(libc::setrlimit(resource, &raw const limit))
    }
}

pub(crate) fn restrict_files(rules: Option<&OwnedFd>) -> io::Result<()> {
    // SAFETY: no memory is passed.
    unsafe {
        check(libc::prctl(libc::PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))?;
        rules.map_or(Ok(()), |rules| {
            check(libc::syscall(libc::SYS_landlock_restrict_self, rules.as_raw_fd(), 0))
        })
    }
}

/// Landlock doesn't cover what is open already, such as a file that a library has opened without `O_CLOEXEC`.
pub(crate) fn close_other_files_at_exec() {
    // SAFETY: no memory is passed.
    unsafe { libc::syscall(libc::SYS_close_range, 3, libc::c_uint::MAX, libc::CLOSE_RANGE_CLOEXEC) };
}

pub(crate) fn refused() -> io::Error {
    io::Error::from_raw_os_error(libc::EPERM)
}
