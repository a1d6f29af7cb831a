//! The sandbox of an `ffmpeg` that the daemon runs, for a viewer or to try a recording.
//!
//! It has no network, can read nothing but programs and libraries, can write nothing, and has limits on time and memory.
//! Where the machine doesn't allow all of that, it runs anyway, and [`decoder_gaps`] says what is missing.

use std::io;
use std::os::unix::process::CommandExt;
use std::process::Stdio;

use seccompiler::{BpfProgram, SeccompAction, SeccompFilter};
use service::startup::landlock::LandlockObstacle;
use tokio::process::{Child, Command};

use crate::child;
use crate::files::{FileRules, PATH};

const MEMORY_BYTES_MAX: u64 = 2 << 30;
/// Libraries that `ffmpeg` loads would reserve memory for each core or thread, which counts towards the limit.
const FRUGAL_LIBRARIES: [(&str, &str); 3] =
    [("OPENBLAS_NUM_THREADS", "1"), ("OMP_NUM_THREADS", "1"), ("MALLOC_ARENA_MAX", "1")];

/// What a decoder can do here although it shouldn't, and why. Starts a process to find out.
#[allow(unsafe_code)]
pub fn decoder_gaps() -> Option<String> {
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

/// A command that reads MP4 from its standard input, unless `input_options` name another format. The caller adds the options of the output.
///
/// Decoder, filters and encoder get one thread each. With one for each core, a large server would exceed the limit on memory.
pub fn ffmpeg_command(input_options: &[&str], cpu_seconds_max: u64) -> io::Result<Command> {
    let mut command = Command::new("ffmpeg");
    command
        .args(["-v", "error", "-nostdin", "-protocol_whitelist", "pipe"])
        .args(["-filter_threads", "1", "-filter_complex_threads", "1"])
        .args(["-threads", "1", "-f", "mov"])
        .args(input_options)
        .args(["-i", "pipe:0", "-threads", "1"])
        .env_clear()
        .env("PATH", PATH)
        .envs(FRUGAL_LIBRARIES)
        .current_dir("/")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true);
    confine_decoder(&mut command, cpu_seconds_max)?;
    Ok(command)
}

/// Starts a decoder with the usual priority, from a thread that may have a higher one, as a standby's do.
#[allow(unsafe_code)]
pub fn spawn_with_usual_priority(command: &mut Command) -> io::Result<Child> {
    let child = command.spawn()?;
    // Only now, since this thread has had to wait for its exec.
    if let Some(id) = child.id() {
        // SAFETY: no memory is passed, and the id is the child's until it is waited for.
        unsafe { libc::setpriority(libc::PRIO_PROCESS, id, 0) };
    }
    Ok(child)
}

#[allow(unsafe_code)]
fn confine_decoder(command: &mut Command, cpu_seconds_max: u64) -> io::Result<()> {
    let (rules, filter) = (FileRules::system().create()?, socket_filter());
    let restrict = move || {
        child::volunteer_for_oom_kill();
        child::limit(libc::RLIMIT_CPU, cpu_seconds_max)?;
        child::limit(libc::RLIMIT_AS, MEMORY_BYTES_MAX)?;
        child::limit(libc::RLIMIT_FSIZE, 0)?;
        child::limit(libc::RLIMIT_CORE, 0)?;
        let _ = leave_network(filter.as_ref()); // reported by `decoder_gaps`
        child::restrict_files(rules.as_ref())
    };
    // SAFETY: between fork and exec only system calls are made, and no memory is allocated.
    unsafe { command.pre_exec(restrict) };
    Ok(())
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

/// One of the two ways is enough.
fn leave_network(filter: Option<&BpfProgram>) -> io::Result<()> {
    let has_left = child::enter_namespaces();
    let is_filtered = filter.is_some_and(|filter| seccompiler::apply_filter(filter).is_ok());
    if has_left || is_filtered { Ok(()) } else { Err(child::refused()) }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// Applies to this thread and its children, like a unit's SystemCallFilter.
    pub(crate) fn forbid(calls: &[libc::c_long]) {
        let rules = calls.iter().map(|call| (*call, Vec::new())).collect();
        let (refuse, processor) =
            (SeccompAction::Errno(libc::EPERM as u32), std::env::consts::ARCH.try_into());
        let filter = SeccompFilter::new(rules, SeccompAction::Allow, refuse, processor.unwrap()).unwrap();
        seccompiler::apply_filter(&BpfProgram::try_from(filter).unwrap()).unwrap();
    }

    #[test]
    fn what_a_filter_takes_from_the_sandbox_is_reported() {
        forbid(&[libc::SYS_landlock_create_ruleset, libc::SYS_unshare]);
        let gaps = decoder_gaps().unwrap();
        assert!(gaps.contains("SystemCallFilter") && !gaps.contains("network"), "{gaps}");
        forbid(&[libc::SYS_seccomp]);
        assert!(decoder_gaps().unwrap().contains("network"));
    }

    #[tokio::test]
    async fn a_decoder_does_not_keep_the_priority_of_the_thread_that_starts_it() {
        let nice_value = |of: &str| {
            let stat = std::fs::read_to_string(format!("/proc/{of}/stat")).unwrap();
            stat.rsplit(") ").next().unwrap().split(' ').nth(16).unwrap().parse::<i32>().unwrap()
        };
        service::priority::add_to_nice_value(-10 - nice_value("thread-self"));
        // Only root may raise a priority.
        if nice_value("thread-self") == -10 {
            let child = spawn_with_usual_priority(Command::new("cat").stdin(Stdio::piped())).unwrap();
            assert_eq!(nice_value(&child.id().unwrap().to_string()), 0);
        }
    }

    #[tokio::test]
    async fn without_namespaces_a_child_still_has_no_network_and_is_killed_first() {
        forbid(&[libc::SYS_unshare]);
        let own = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
        let script = format!("echo > /dev/udp/127.0.0.1/{}; read", own.local_addr().unwrap().port());
        let mut command = Command::new("bash");
        command.args(["-c", &script]).env("LC_ALL", "C");
        confine_decoder(command.stdin(Stdio::piped()).stderr(Stdio::piped()), 10).unwrap();
        let child = command.spawn().unwrap();
        let score = std::fs::read_to_string(format!("/proc/{}/oom_score_adj", child.id().unwrap()));
        assert_eq!(score.unwrap().trim(), "1000");
        let errors = String::from_utf8(child.wait_with_output().await.unwrap().stderr).unwrap();
        assert!(errors.contains("socket: Operation not permitted"), "{errors}");
    }
}
