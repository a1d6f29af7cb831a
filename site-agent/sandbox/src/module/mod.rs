//! The sandbox of a module, which may start further programs. `docs/design/modules.md` says what each layer is for.
#![allow(unsafe_code)]

#[cfg(test)]
mod tests;

use std::ffi::OsString;
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::sync::{Arc, LazyLock};

use seccompiler::BpfProgram;
use service::startup::landlock::LandlockObstacle;
use tokio::process::{Child, ChildStderr, ChildStdin, ChildStdout, Command};

use crate::budget::{Limits, THREADS_MAX, Usage};
use crate::files::{self, FileRules, PATH};
use crate::lifeline::{self, Lifeline};
use crate::scratch::{FILE_BYTES_MAX, Scratch};
use crate::watch::Group;
use crate::{calls, child};

const OPEN_FILES_MAX: u64 = 256;
/// Cryptographic libraries, which ffmpeg loads, complain if they can lock none.
const LOCKED_BYTES_MAX: u64 = 1 << 20;

pub struct Program {
    pub path: PathBuf,
    pub arguments: Vec<OsString>,
    /// It inherits nothing.
    pub environment: Vec<(&'static str, String)>,
    /// Besides the system's programs and its own.
    pub read: Vec<PathBuf>,
    pub has_scratch: bool,
    pub limits: Limits,
}

pub struct Pipes {
    pub input: ChildStdin,
    pub output: ChildStdout,
    pub errors: ChildStderr,
}

/// A program and all that it has started. They are killed when this is dropped, and when the daemon ends.
pub struct Confined {
    child: Child,
    group: Arc<Group>,
    _lifeline: Lifeline,
}

/// What a module can do here although it shouldn't, and why. The first call finds out.
pub fn module_gaps() -> Option<&'static str> {
    static GAPS: LazyLock<Option<String>> = LazyLock::new(find_gaps);
    GAPS.as_deref()
}

fn find_gaps() -> Option<String> {
    let files = LandlockObstacle::find().map(|obstacle| {
        format!("it can read and change the daemon's files, because {}", obstacle.description())
    });
    let (mut trial, filters) = (std::process::Command::new("/bin/true"), calls::filters(false));
    // SAFETY: between fork and exec only system calls are made, and no memory is allocated.
    unsafe { trial.pre_exec(move || filter_calls(filters.as_deref())) };
    let calls =
        trial.status().is_err_and(|error| error.kind() == io::ErrorKind::PermissionDenied).then(|| {
            "it can use the network and escape its limits, because the daemon can't use seccomp filters"
                .to_owned()
        });
    files.into_iter().chain(calls).reduce(|files, calls| format!("{files}; {calls}"))
}

fn filter_calls(filters: Option<&[BpfProgram]>) -> io::Result<()> {
    let apply = |filter: &BpfProgram| seccompiler::apply_filter(filter).map_err(|_| child::refused());
    filters.ok_or_else(child::refused)?.iter().try_for_each(apply)
}

impl Confined {
    /// Confines it in all but [`module_gaps`]. Blocks, and needs a tokio runtime.
    pub fn start(program: Program) -> io::Result<(Self, Pipes)> {
        Self::start_with(program, files::confines_signals())
    }

    fn start_with(program: Program, confines_signals: bool) -> io::Result<(Self, Pipes)> {
        let scratch = program.has_scratch.then(Scratch::create).transpose()?;
        let folder = scratch.as_ref().map(Scratch::path);
        let rules =
            FileRules::for_modules().read([&program.path]).read(&program.read).write(folder).create()?;
        let (filters, is_strict) = (calls::filters(confines_signals), module_gaps().is_none());
        if is_strict && rules.is_none() {
            return Err(io::Error::other("Landlock has stopped working"));
        }
        let (lifeline, others) = (Lifeline::new()?, tasks_of_machine());
        let ends = lifeline.ends();
        let restrict = move || {
            lifeline::found_group(ends)?;
            child::volunteer_for_oom_kill();
            child::close_other_files_at_exec();
            // Only in a user namespace of its own does the kernel count nothing but the module's tasks.
            let others = if child::enter_namespaces() { 0 } else { others };
            child::limit(libc::RLIMIT_NPROC, others + THREADS_MAX)?;
            child::limit(libc::RLIMIT_NOFILE, OPEN_FILES_MAX)?;
            child::limit(libc::RLIMIT_FSIZE, FILE_BYTES_MAX)?;
            child::limit(libc::RLIMIT_MEMLOCK, LOCKED_BYTES_MAX)?;
            child::limit(libc::RLIMIT_CORE, 0)?;
            child::restrict_files(rules.as_ref())?;
            filter_calls(filters.as_deref()).or_else(|error| if is_strict { Err(error) } else { Ok(()) })
        };
        let mut command = command(&program, folder);
        // SAFETY: between fork and exec only system calls are made, and no memory is allocated.
        let mut child = unsafe { command.pre_exec(restrict) }.spawn()?;
        let (Some(id), Some(input), Some(output), Some(errors)) =
            (child.id(), child.stdin.take(), child.stdout.take(), child.stderr.take())
        else {
            return Err(io::ErrorKind::BrokenPipe.into());
        };
        // It loses its priority only now: until exec it holds the daemon's sockets and files, and shouldn't wait for a processor.
        let group = Group::watch(id.cast_signed(), program.limits, scratch)?;
        Ok((Self { child, group, _lifeline: lifeline }, Pipes { input, output, errors }))
    }

    /// Until the first process has ended; the others are killed then. Cancel safe.
    pub async fn wait(&mut self) -> io::Result<ExitStatus> {
        let status = self.child.wait().await;
        self.kill();
        status
    }

    pub fn kill(&self) {
        self.group.kill();
    }

    pub fn usage(&self) -> Usage {
        self.group.usage()
    }

    /// The limit for which it was killed, such as `had more than 32 processes`.
    pub fn excess(&self) -> Option<String> {
        self.group.excess()
    }
}

impl Drop for Confined {
    fn drop(&mut self) {
        self.kill();
    }
}

/// What was written to a program, but hasn't been read by it.
pub fn unread_bytes(input: &ChildStdin) -> u64 {
    let mut bytes: libc::c_int = 0;
    // SAFETY: the pointer is valid during the call, which writes one int.
    unsafe { libc::ioctl(input.as_raw_fd(), libc::FIONREAD, &raw mut bytes) };
    bytes.try_into().unwrap_or(0)
}

fn command(program: &Program, scratch: Option<&Path>) -> Command {
    let mut command = Command::new(&program.path);
    // Numeric libraries would start a thread for every core, and spend the module's share on spinning.
    let threads = program.limits.cpu_percent.div_ceil(100).to_string();
    command
        .args(&program.arguments)
        .env_clear()
        .envs([("PATH", PATH), ("USER", "holdfast"), ("LANG", "C.UTF-8"), ("OMP_NUM_THREADS", &threads)])
        .envs(scratch.iter().flat_map(|folder| [("HOME", folder), ("TMPDIR", folder)]))
        .envs(program.environment.iter().map(|(name, value)| (name, value)))
        .current_dir("/")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true);
    command
}

/// At least as many as the daemon's user has.
fn tasks_of_machine() -> u64 {
    let load = std::fs::read_to_string("/proc/loadavg").unwrap_or_default();
    let tasks = load.split(['/', ' ']).nth(4).and_then(|tasks| tasks.parse().ok());
    tasks.unwrap_or(u32::MAX.into())
}
