//! Runs `ffmpeg` where it can do no harm: what it decodes comes from cameras, which may be in wrong hands.
//!
//! It has no network, can read nothing but programs and libraries, can write nothing, and has limits on time and memory.

use std::io;
use std::os::fd::{AsRawFd, OwnedFd, RawFd};
use std::process::Stdio;

use landlock::{ABI, Access, AccessFs, PathBeneath, PathFd, Ruleset, RulesetAttr, RulesetCreatedAttr};
use tokio::process::Command;

const MEMORY_BYTES_MAX: u64 = 2 << 30;
/// What a program needs to start.
const READABLE: [&str; 5] = ["/usr", "/lib", "/lib64", "/bin", "/etc/ld.so.cache"];

/// A command that reads MP4 from its standard input. The caller adds the options of the output.
pub(crate) fn sandboxed_command(input_options: &[&str], cpu_seconds_max: u64) -> io::Result<Command> {
    let mut command = Command::new("ffmpeg");
    command
        .args(["-v", "error", "-nostdin", "-protocol_whitelist", "pipe", "-threads", "1"])
        .args(input_options)
        .args(["-f", "mov", "-i", "pipe:0"])
        .env_clear()
        .env("PATH", "/usr/bin:/bin")
        .current_dir("/")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true);
    confine(&mut command, cpu_seconds_max)?;
    Ok(command)
}

#[allow(unsafe_code)]
fn confine(command: &mut Command, cpu_seconds_max: u64) -> io::Result<()> {
    let rules = rules().map_err(io::Error::other)?;
    let restrict = move || {
        // SAFETY: all of these are system calls on numbers of this process; `rules` stays open, since the closure owns it.
        unsafe { restrict(rules.as_ref().map(AsRawFd::as_raw_fd), cpu_seconds_max) }
    };
    // SAFETY: between fork and exec only system calls are made, and no memory is allocated.
    unsafe { command.pre_exec(restrict) };
    Ok(())
}

/// What the process may read. `None` if this kernel has no Landlock.
fn rules() -> Result<Option<OwnedFd>, landlock::RulesetError> {
    let access = AccessFs::from_all(ABI::V3);
    let read = AccessFs::from_read(ABI::V3);
    let paths = READABLE.iter().filter_map(|path| PathFd::new(path).ok());
    let mut rules = Ruleset::default().handle_access(access)?.create()?;
    for path in paths {
        rules = rules.add_rule(PathBeneath::new(path, read))?;
    }
    Ok(rules.into())
}

#[allow(unsafe_code)]
unsafe fn restrict(rules: Option<RawFd>, cpu_seconds_max: u64) -> io::Result<()> {
    let check = |result: libc::c_long| if result < 0 { Err(io::Error::last_os_error()) } else { Ok(()) };
    let limit = |resource, most: u64| {
        let limit = libc::rlimit { rlim_cur: most, rlim_max: most };
        // SAFETY: the pointer is valid during the call.
        check(unsafe { libc::setrlimit(resource, &raw const limit) }.into())
    };
    limit(libc::RLIMIT_CPU, cpu_seconds_max)?;
    limit(libc::RLIMIT_AS, MEMORY_BYTES_MAX)?;
    limit(libc::RLIMIT_FSIZE, 0)?;
    limit(libc::RLIMIT_CORE, 0)?;
    // SAFETY: no memory is passed. Without the right to do this, the network stays: then Landlock and the whitelist of
    // protocols have to do.
    let _ = unsafe { libc::unshare(libc::CLONE_NEWUSER | libc::CLONE_NEWNET | libc::CLONE_NEWIPC) };
    // SAFETY: no memory is passed.
    unsafe {
        check(libc::prctl(libc::PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0).into())?;
        match rules {
            Some(rules) => check(libc::syscall(libc::SYS_landlock_restrict_self, rules, 0)),
            None => Ok(()),
        }
    }
}
