//! Runs `ffmpeg` where it can do no harm: what it decodes comes from cameras, which may be in wrong hands.
//!
//! It has no network, can read nothing but programs and libraries, can write nothing, and has limits on time and memory.
//! Where the machine doesn't allow all of that, it runs anyway, and [`sandbox_gaps`] says what is missing.

use std::io;
use std::os::fd::{AsRawFd, OwnedFd, RawFd};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Stdio;
use std::sync::LazyLock;

use landlock::{ABI, Access, AccessFs, PathBeneath, PathFd, Ruleset, RulesetAttr, RulesetCreatedAttr};
use seccompiler::{BpfProgram, SeccompAction, SeccompFilter};
use service::startup::landlock::LandlockObstacle;
use tokio::process::Command;

const MEMORY_BYTES_MAX: u64 = 2 << 30;
const PATH: &str = "/usr/bin:/bin";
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
        .env("PATH", PATH)
        .current_dir("/")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true);
    confine(&mut command, cpu_seconds_max)?;
    Ok(command)
}

/// What an installed `ffmpeg` can do here although it shouldn't, and why. The first call finds out, and logs it.
pub fn sandbox_gaps() -> Option<&'static str> {
    static GAPS: LazyLock<Option<String>> = LazyLock::new(|| {
        find_gaps()
            .inspect(|why| tracing::warn!(why, "ffmpeg, which decodes what cameras send, is not confined"))
    });
    let is_installed = PATH.split(':').any(|folder| Path::new(folder).join("ffmpeg").exists());
    is_installed.then(|| GAPS.as_deref()).flatten()
}

#[allow(unsafe_code)]
fn find_gaps() -> Option<String> {
    let files = LandlockObstacle::find()
        .map(|obstacle| format!("it can read the daemon's files, because {}", obstacle.description()));
    let (mut trial, filter) = (std::process::Command::new("/bin/true"), socket_filter());
    // SAFETY: between fork and exec only system calls are made, and no memory is allocated.
    unsafe { trial.pre_exec(move || leave_network(filter.as_ref())) };
    let is_refused = |error: io::Error| error.kind() == io::ErrorKind::PermissionDenied;
    let network = trial.status().is_err_and(is_refused).then(|| {
        "it can use the network, because both namespaces and seccomp filters are forbidden to the daemon"
            .to_owned()
    });
    files.into_iter().chain(network).reduce(|files, network| format!("{files}; {network}"))
}

#[allow(unsafe_code)]
fn confine(command: &mut Command, cpu_seconds_max: u64) -> io::Result<()> {
    let rules = rules().map_err(io::Error::other)?;
    let filter = socket_filter();
    let restrict = move || {
        volunteer_for_oom_kill();
        // SAFETY: all of these are system calls on numbers of this process; `rules` stays open, since the closure owns it.
        unsafe { restrict(rules.as_ref().map(AsRawFd::as_raw_fd), filter.as_ref(), cpu_seconds_max) }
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

/// Forbids sockets. `None` on processors that the library doesn't know.
fn socket_filter() -> Option<BpfProgram> {
    let calls = [libc::SYS_socket, libc::SYS_socketpair, libc::SYS_io_uring_setup];
    #[allow(clippy::useless_conversion, reason = "c_long has 32 bits on some processors")]
    let rules = calls.into_iter().map(|call| (i64::from(call), Vec::new())).collect();
    let (refuse, processor) =
        (SeccompAction::Errno(libc::EPERM as u32), std::env::consts::ARCH.try_into().ok()?);
    SeccompFilter::new(rules, SeccompAction::Allow, refuse, processor).ok()?.try_into().ok()
}

/// One of the two ways is enough. Containers and some distributions forbid namespaces.
#[allow(unsafe_code)]
fn leave_network(filter: Option<&BpfProgram>) -> io::Result<()> {
    // SAFETY: no memory is passed.
    let has_left =
        unsafe { libc::unshare(libc::CLONE_NEWUSER | libc::CLONE_NEWNET | libc::CLONE_NEWIPC) } == 0;
    let is_filtered = filter.is_some_and(|filter| seccompiler::apply_filter(filter).is_ok());
    if has_left || is_filtered { Ok(()) } else { Err(io::Error::from_raw_os_error(libc::EPERM)) }
}

/// Otherwise it would inherit the recorder's protection, and other programs would be killed for its memory.
#[allow(unsafe_code)]
fn volunteer_for_oom_kill() {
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

#[allow(unsafe_code)]
unsafe fn restrict(
    rules: Option<RawFd>,
    filter: Option<&BpfProgram>,
    cpu_seconds_max: u64,
) -> io::Result<()> {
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
    let _ = leave_network(filter); // reported by `sandbox_gaps`
    // SAFETY: no memory is passed.
    unsafe {
        check(libc::prctl(libc::PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0).into())?;
        match rules {
            Some(rules) => check(libc::syscall(libc::SYS_landlock_restrict_self, rules, 0)),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Applies to this thread and its children, like a unit's SystemCallFilter.
    fn forbid(calls: &[libc::c_long]) {
        let rules = calls.iter().map(|call| (*call, Vec::new())).collect();
        let (refuse, processor) =
            (SeccompAction::Errno(libc::EPERM as u32), std::env::consts::ARCH.try_into());
        let filter = SeccompFilter::new(rules, SeccompAction::Allow, refuse, processor.unwrap()).unwrap();
        seccompiler::apply_filter(&BpfProgram::try_from(filter).unwrap()).unwrap();
    }

    #[test]
    fn what_a_filter_takes_from_the_sandbox_is_reported() {
        forbid(&[libc::SYS_landlock_create_ruleset, libc::SYS_unshare]);
        let gaps = find_gaps().unwrap();
        assert!(gaps.contains("SystemCallFilter") && !gaps.contains("network"), "{gaps}");
        forbid(&[libc::SYS_seccomp]);
        assert!(find_gaps().unwrap().contains("network"));
    }

    #[tokio::test]
    async fn without_namespaces_a_child_still_has_no_network_and_is_killed_first() {
        forbid(&[libc::SYS_unshare]);
        let own = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
        let script = format!("echo > /dev/udp/127.0.0.1/{}; read", own.local_addr().unwrap().port());
        let mut command = Command::new("bash");
        command.args(["-c", &script]).env("LC_ALL", "C");
        confine(command.stdin(Stdio::piped()).stderr(Stdio::piped()), 10).unwrap();
        let child = command.spawn().unwrap();
        let score = std::fs::read_to_string(format!("/proc/{}/oom_score_adj", child.id().unwrap()));
        assert_eq!(score.unwrap().trim(), "1000");
        let errors = String::from_utf8(child.wait_with_output().await.unwrap().stderr).unwrap();
        assert!(errors.contains("socket: Operation not permitted"), "{errors}");
    }
}
