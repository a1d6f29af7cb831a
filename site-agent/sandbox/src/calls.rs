//! The system calls of a module. Only what is listed is allowed, so a call that a later kernel adds opens nothing.
//!
//! Missing on purpose: sockets; leaving the process group; tracing; changing the mode, owner or times of a file, which
//! Landlock doesn't cover; changing the priority or limits of another process; and memory that no process is charged for.

use std::collections::BTreeMap;

use libc::*;
use seccompiler::SeccompCmpOp::{self, Eq, MaskedEq};
use seccompiler::{
    BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCondition, SeccompFilter, SeccompRule,
};

#[rustfmt::skip]
const ALLOWED: &[c_long] = &[
    // Files, as far as Landlock allows.
    SYS_openat, SYS_close, SYS_close_range, SYS_read, SYS_readv, SYS_pread64, SYS_preadv, SYS_preadv2, SYS_write,
    SYS_writev, SYS_pwrite64, SYS_pwritev, SYS_lseek, SYS_fstat, SYS_newfstatat, SYS_statx, SYS_statfs, SYS_fstatfs,
    SYS_faccessat, SYS_faccessat2, SYS_readlinkat, SYS_getdents64, SYS_getcwd, SYS_chdir, SYS_fchdir, SYS_umask,
    SYS_mkdirat, SYS_unlinkat, SYS_renameat2, RENAMEAT, SYS_ftruncate, SYS_fsync, SYS_fdatasync, SYS_flock, SYS_fadvise64,
    SYS_fcntl, SYS_dup, SYS_dup3, SYS_sendfile, SYS_splice,
    // Between its own processes.
    SYS_pipe2, SYS_eventfd2, SYS_sendto, SYS_recvfrom, SYS_recvmsg, SYS_shutdown, SYS_getsockname, SYS_getsockopt,
    SYS_getpeername, SYS_ppoll, SYS_pselect6, SYS_epoll_create1, SYS_epoll_ctl, SYS_epoll_pwait, SYS_epoll_pwait2,
    // Memory.
    SYS_brk, SYS_mmap, SYS_munmap, SYS_mremap, SYS_mprotect, SYS_madvise, SYS_msync, SYS_membarrier, SYS_mbind,
    SYS_get_mempolicy, SYS_set_mempolicy, SYS_mlock, SYS_munlock,
    // Processes and threads.
    SYS_clone3, SYS_execve, SYS_exit, SYS_exit_group, SYS_wait4, SYS_waitid, SYS_futex, SYS_futex_waitv, SYS_rseq,
    SYS_set_robust_list, SYS_set_tid_address, SYS_sched_yield, SYS_restart_syscall,
    SYS_rt_sigaction, SYS_rt_sigprocmask, SYS_rt_sigreturn, SYS_rt_sigpending, SYS_rt_sigsuspend, SYS_rt_sigtimedwait,
    SYS_sigaltstack, SYS_signalfd4,
    // Questions.
    SYS_getpid, SYS_getppid, SYS_gettid, SYS_getpgid, SYS_getsid, SYS_getuid, SYS_geteuid, SYS_getresuid, SYS_getgid,
    SYS_getegid, SYS_getresgid, SYS_getgroups, SYS_getrusage, SYS_getpriority, SYS_getcpu, SYS_getrandom, SYS_uname,
    SYS_sysinfo, SYS_times, SYS_capget, SYS_sched_getaffinity, SYS_sched_getparam, SYS_sched_getscheduler,
    SYS_sched_get_priority_max, SYS_sched_get_priority_min,
    // Time.
    SYS_clock_gettime, SYS_clock_getres, SYS_gettimeofday, SYS_nanosleep, SYS_clock_nanosleep, SYS_getitimer,
    SYS_setitimer, SYS_timerfd_create, SYS_timerfd_settime, SYS_timerfd_gettime,
];

#[cfg(target_arch = "x86_64")]
#[rustfmt::skip]
const OF_PROCESSOR: &[c_long] = &[
    SYS_arch_prctl, SYS_stat, SYS_lstat, SYS_access, SYS_readlink, SYS_getdents, SYS_mkdir, SYS_rmdir, SYS_unlink,
    SYS_rename, SYS_dup2, SYS_pipe, SYS_poll, SYS_select, SYS_epoll_create, SYS_epoll_wait, SYS_fork, SYS_vfork,
    SYS_getpgrp, SYS_getrlimit, SYS_time, SYS_alarm, SYS_pause, SYS_open,
];
#[cfg(not(target_arch = "x86_64"))]
const OF_PROCESSOR: &[c_long] = &[];

/// `libc` lacks it for aarch64.
const RENAMEAT: c_long = if cfg!(target_arch = "x86_64") { 264 } else { 38 };
const F_SETOWN_EX: c_int = 15;

type Rules = BTreeMap<c_long, Vec<SeccompRule>>;

/// To be applied in this order. Unless Landlock `confines_signals`, a module can signal only its whole group.
pub(crate) fn filters(confines_signals: bool) -> Option<Vec<BpfProgram>> {
    let processor = std::env::consts::ARCH.try_into().ok()?;
    let compile = |rules: Rules, others, listed| {
        SeccompFilter::new(rules, others, listed, processor).ok()?.try_into().ok()
    };
    let (refuse, missing) = (SeccompAction::Errno(EPERM as u32), SeccompAction::Errno(ENOSYS as u32));
    // A filter can't read the flags of clone3. The C library falls back to clone.
    let clone3 = compile([(SYS_clone3, Vec::new())].into(), SeccompAction::Allow, missing)?;
    let exceptions = compile(exceptions()?, SeccompAction::Allow, refuse.clone())?;
    Some(vec![clone3, exceptions, compile(allowed(confines_signals)?, refuse, SeccompAction::Allow)?])
}

fn allowed(confines_signals: bool) -> Option<Rules> {
    let mut rules: Rules = ALLOWED.iter().chain(OF_PROCESSOR).map(|call| (*call, Vec::new())).collect();
    let escapes = CLONE_PARENT | CLONE_NEWUSER | CLONE_NEWNS | CLONE_NEWPID | CLONE_NEWNET | CLONE_NEWIPC;
    let terminal = [FIONREAD, FIONBIO, FIOCLEX, FIONCLEX, TCGETS, TIOCGWINSZ].map(|request| request as c_int);
    rules.extend([
        (SYS_clone, any_of(0, masked(escapes), &[0])?),
        (SYS_ioctl, any_of(1, Eq, &terminal)?),
        (SYS_prctl, any_of(0, Eq, &[PR_SET_NAME, PR_GET_NAME, PR_SET_PDEATHSIG, PR_CAPBSET_READ])?),
        // A pair for datagrams could send to any socket that has a path.
        (SYS_socketpair, any_of(1, masked(0xf), &[SOCK_STREAM, SOCK_SEQPACKET])?),
        (SYS_prlimit64, any_of(0, Eq, &[0])?),
        (SYS_sched_setaffinity, any_of(0, Eq, &[0])?),
        (SYS_kill, any_of(0, Eq, &[0])?),
    ]);
    if confines_signals {
        rules.extend([SYS_kill, SYS_tkill, SYS_tgkill].map(|call| (call, Vec::new())));
    }
    Some(rules)
}

fn exceptions() -> Option<Rules> {
    // Before Linux 6.2, Landlock lets a file that may only be read be emptied like this.
    let emptying = |argument| any_of(argument, masked(O_ACCMODE | O_TRUNC), &[O_RDONLY | O_TRUNC]);
    let shared = MAP_SHARED | MAP_ANONYMOUS;
    Some(Rules::from([
        (SYS_openat, emptying(2)?),
        #[cfg(target_arch = "x86_64")]
        (SYS_open, emptying(1)?),
        (SYS_mmap, any_of(3, masked(shared), &[shared])?),
        (SYS_fcntl, any_of(1, Eq, &[F_SETOWN, F_SETOWN_EX, F_SETLEASE])?),
    ]))
}

fn masked(mask: c_int) -> SeccompCmpOp {
    MaskedEq(mask.cast_unsigned().into())
}

fn any_of(argument: u8, comparison: SeccompCmpOp, values: &[c_int]) -> Option<Vec<SeccompRule>> {
    let rule = |value: &c_int| {
        let value = value.cast_unsigned().into();
        SeccompRule::new(vec![
            SeccompCondition::new(argument, SeccompCmpArgLen::Dword, comparison.clone(), value).ok()?,
        ])
        .ok()
    };
    values.iter().map(rule).collect()
}
