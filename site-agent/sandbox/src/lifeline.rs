//! Makes the kernel kill a process group when the daemon ends, however it ends.
//!
//! The daemon holds both ends of a pipe, and each is set to send SIGKILL to the group when the other one is closed.
//! `PR_SET_PDEATHSIG` would reach no grandchild, and the program could clear it.
#![allow(unsafe_code)]

use std::io::{self, PipeReader, PipeWriter};
use std::os::fd::{AsRawFd, RawFd};

use crate::child::check;

const F_SETSIG: libc::c_int = 10;

pub(crate) struct Lifeline(PipeReader, PipeWriter);

impl Lifeline {
    pub(crate) fn new() -> io::Result<Self> {
        io::pipe().map(|(reader, writer)| Self(reader, writer))
    }

    pub(crate) fn ends(&self) -> [RawFd; 2] {
        [self.0.as_raw_fd(), self.1.as_raw_fd()]
    }
}

/// In the new process, before exec closes its copies of the ends: founds a group and ties it to them.
pub(crate) fn found_group(ends: [RawFd; 2]) -> io::Result<()> {
    // SAFETY: no memory is passed.
    unsafe {
        check(libc::setpgid(0, 0))?;
        for end in ends {
            check(libc::fcntl(end, libc::F_SETOWN, -libc::getpid()))?;
            check(libc::fcntl(end, F_SETSIG, libc::SIGKILL))?;
            check(libc::fcntl(end, libc::F_SETFL, libc::O_ASYNC))?;
        }
    }
    Ok(())
}
