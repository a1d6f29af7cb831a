//! Why Landlock can't be used. The library of that name carries on without it, and doesn't tell a kernel that lacks it
//! from a filter that forbids it.

use std::io;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LandlockObstacle {
    /// The kernel was built or booted without it.
    Kernel,
    /// The service manager or the container runtime forbids its system calls.
    Filter,
}

impl LandlockObstacle {
    /// `None` if this thread can use Landlock.
    #[allow(unsafe_code)]
    pub fn find() -> Option<Self> {
        const VERSION: libc::c_uint = 1;
        let no_rules = std::ptr::null::<libc::c_void>();
        // SAFETY: with this flag the call only returns a number, and reads no memory.
        if unsafe { libc::syscall(libc::SYS_landlock_create_ruleset, no_rules, 0usize, VERSION) } > 0 {
            return None;
        }
        match io::Error::last_os_error().raw_os_error() {
            Some(libc::ENOSYS | libc::EOPNOTSUPP) => Some(Self::Kernel),
            _ => Some(Self::Filter),
        }
    }

    pub fn description(self) -> &'static str {
        match self {
            Self::Kernel => "this kernel has no Landlock, or `landlock` is missing from its `lsm=` option",
            Self::Filter => {
                "the unit's SystemCallFilter or the container's seccomp profile forbids the landlock_* calls"
            }
        }
    }
}
