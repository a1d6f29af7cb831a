//! Finds the daemons, and runs them as children that never outlive this process.

use std::fs::{self, File};
use std::io;
use std::net::SocketAddr;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::time::Duration;

use anyhow::{Context, anyhow};
use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, getpid, getppid};

use super::folder::Folder;
use crate::client::{Client, clean_lines};

const ANSWER_WITHIN: Duration = Duration::from_secs(20);
const LOG_LINES_SHOWN: usize = 12;

pub(super) struct Programs {
    pub(super) hub: PathBuf,
    pub(super) site: PathBuf,
}

impl Programs {
    /// Finds the daemons, and under `cargo run` builds them first.
    ///
    /// It prefers those that came with this program. The hub's package has the agent in /usr/lib/holdfast.
    pub(super) fn find() -> anyhow::Result<Self> {
        let own = std::env::current_exe().context("find this program")?;
        super::cargo::build_daemons(&own)?;
        let beside = own.parent().into_iter().flat_map(|bin| [bin.to_owned(), bin.join("../lib/holdfast")]);
        let path = std::env::var_os("PATH").unwrap_or_default();
        let folders: Vec<_> =
            beside.chain(std::env::split_paths(&path).filter(|one| one.is_absolute())).collect();
        let find = |name: &str| {
            folders.iter().map(|folder| folder.join(name)).find(|file| file.is_file()).ok_or_else(|| {
                anyhow!(
                    "{name} is neither beside {} nor on PATH. The package holdfast-hub has all that is needed, and runs \
                     without being installed: `dpkg-deb -x holdfast-hub_*.deb hub && hub/usr/bin/holdfast try`. If you \
                     used `cargo install`, repeat it with all of `site-agent dc-hub holdfast-ops`. In the source \
                     code, `cargo run -- try` builds what is missing",
                    own.display()
                )
            })
        };
        Ok(Self { hub: find("dc-hub")?, site: find("site-agent")? })
    }
}

/// It is killed when this is dropped.
pub(super) struct Daemon {
    program: PathBuf,
    pub(super) config: PathBuf,
    pub(super) http: SocketAddr,
    token_file: PathBuf,
    child: Option<Child>,
}

impl Daemon {
    /// `footage` is its archive or vault, as the configuration names it.
    pub(super) fn new(program: PathBuf, config: PathBuf, http: SocketAddr, footage: &str) -> Self {
        Self {
            program,
            token_file: config.with_file_name(footage).join("http-token"),
            config,
            http,
            child: None,
        }
    }

    /// Call it on the main thread: the child ends with the thread that has started it.
    pub(super) fn start(&mut self, folder: &Folder) -> anyhow::Result<()> {
        let log = File::options().create(true).append(true).open(self.log()).context("open a log file")?;
        let mut command = Command::new(&self.program);
        command.args(["run", "--config"]).arg(&self.config).current_dir(folder.path());
        // They are meant for an installed daemon, whose folders and ports must be left alone.
        for (name, _) in std::env::vars_os() {
            if name.as_encoded_bytes().starts_with(b"HOLDFAST__") || name == "NOTIFY_SOCKET" {
                command.env_remove(name);
            }
        }
        // Ctrl-C must not reach it, since the report needs its answers.
        command.process_group(0).stdin(folder.lease()?).stdout(log.try_clone()?).stderr(log);
        end_with_this_thread(&mut command);
        self.child = Some(command.spawn().with_context(|| format!("start {}", self.program.display()))?);
        Ok(())
    }

    pub(super) fn is_started(&self) -> bool {
        self.child.is_some()
    }

    pub(super) fn kill(&mut self) {
        if let Some(mut child) = self.child.take() {
            let _ = child.kill().and_then(|()| child.wait()); // it fails only if it has ended
        }
    }

    pub(super) fn reload(&self) -> anyhow::Result<()> {
        let child = self.child.as_ref().with_context(|| format!("{} isn't running", self.name()))?;
        Ok(kill(Pid::from_raw(child.id().try_into()?), Signal::SIGUSR1)?)
    }

    /// Fails if it has ended by itself.
    pub(super) fn check(&mut self) -> anyhow::Result<()> {
        let Some(status) = self.child.as_mut().map(Child::try_wait).transpose()?.flatten() else {
            return Ok(());
        };
        self.child = None;
        Err(self.failure(&format!("has ended ({status})")))
    }

    /// Also shows the end of its log, which doesn't belong into the report.
    pub(super) fn failure(&self, what: &str) -> anyhow::Error {
        let log = String::from_utf8_lossy(&fs::read(self.log()).unwrap_or_default()).into_owned();
        let lines: Vec<_> = log.lines().collect();
        let last = lines[lines.len().saturating_sub(LOG_LINES_SHOWN)..].join("\n");
        eprint!("The last lines in the log of {}:\n{}", self.name(), clean_lines(&last));
        anyhow!("{} {what}", self.name())
    }

    /// Fails until the daemon has made its token.
    pub(super) fn client(&self) -> anyhow::Result<Client> {
        Client::open(&format!("http://{}", self.http), &self.token_file, ANSWER_WITHIN)
    }

    fn name(&self) -> impl std::fmt::Display {
        Path::new(self.program.file_name().unwrap_or_default()).display()
    }

    fn log(&self) -> PathBuf {
        self.config.with_extension("log")
    }
}

impl Drop for Daemon {
    fn drop(&mut self) {
        self.kill();
    }
}

#[allow(unsafe_code)]
fn end_with_this_thread(command: &mut Command) {
    let parent = getpid();
    let tie = move || {
        nix::sys::prctl::set_pdeathsig(Signal::SIGKILL)?;
        // The parent may have died before that.
        if getppid() == parent { Ok(()) } else { Err(io::Error::from(io::ErrorKind::BrokenPipe)) }
    };
    // SAFETY: between fork and exec it only makes two system calls, and allocates nothing.
    unsafe { command.pre_exec(tie) };
}
