//! Child processes of a rig. They run in a namespace, end with this process, and their output is logged.

use std::fs::OpenOptions;
use std::io::{BufRead, BufReader, Read, Write};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use parking_lot::Mutex;

/// The time limit for an exit after SIGTERM.
const STOP: Duration = Duration::from_secs(30);

pub struct Process {
    name: &'static str,
    child: Child,
    /// In a lock, so that threads can share a process.
    lines: Mutex<mpsc::Receiver<String>>,
    log: std::path::PathBuf,
}

impl Process {
    /// Starts `command` (program and arguments), optionally in a namespace. Its output is appended to `log`.
    pub fn start(
        name: &'static str,
        command: &[String],
        namespace: Option<&str>,
        log: &Path,
    ) -> anyhow::Result<Self> {
        // setpriv ends the process with this one, without unsafe code here.
        // Each process stands for a machine, and gets a session of its own. Where Linux divides CPU time by sessions, it then doesn't
        // queue behind the tools of other tests. And Ctrl-C reaches only the demo, which needs its daemons for the final count.
        let mut line: Vec<String> = ["setpriv", "--pdeathsig", "KILL", "setsid"].map(String::from).into();
        if let Some(namespace) = namespace {
            line.extend(["ip", "netns", "exec", namespace].map(String::from));
        }
        line.extend_from_slice(command);
        let file = OpenOptions::new().create(true).append(true).open(log);
        let file = file.with_context(|| format!("open {}", log.display()))?;
        let mut child = programs::without_proxy(&mut Command::new(&line[0]))
            .args(&line[1..])
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .with_context(|| format!("start {name}"))?;
        let (sender, lines) = mpsc::channel();
        for output in [child.stdout.take().map(boxed), child.stderr.take().map(boxed)].into_iter().flatten() {
            let (sender, file) = (sender.clone(), file.try_clone().context("share the log")?);
            std::thread::spawn(move || keep(output, file, &sender));
        }
        Ok(Self { name, child, lines: Mutex::new(lines), log: log.to_owned() })
    }

    /// Waits for a line that contains `text`.
    pub fn await_line(&mut self, text: &str, limit: Duration) -> anyhow::Result<String> {
        let deadline = wire::clock::now() + limit;
        let mut seen = Vec::new();
        loop {
            let left = deadline.saturating_duration_since(wire::clock::now());
            match self.lines.get_mut().recv_timeout(left) {
                Ok(line) if line.contains(text) => return Ok(line),
                Ok(line) => seen.push(line),
                Err(why) => {
                    let how = match why {
                        RecvTimeoutError::Timeout => format!("within {} s", limit.as_secs()),
                        RecvTimeoutError::Disconnected => "before it ended".to_owned(),
                    };
                    let last: Vec<_> = seen.iter().rev().take(10).rev().cloned().collect();
                    bail!(
                        "{} did not log `{text}` {how}; its last lines, from {}:\n{}",
                        self.name,
                        self.log.display(),
                        last.join("\n")
                    );
                }
            }
        }
    }

    /// The process id of `command` itself, since the wrappers `exec` it.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Waits until it exits. Returns false on timeout.
    pub fn await_end(&mut self, limit: Duration) -> bool {
        let deadline = wire::clock::now() + limit;
        loop {
            match self.lines.get_mut().recv_timeout(deadline.saturating_duration_since(wire::clock::now())) {
                Ok(_) => {}
                Err(RecvTimeoutError::Disconnected) => return true,
                Err(RecvTimeoutError::Timeout) => return false,
            }
        }
    }

    pub fn kill(mut self) -> anyhow::Result<()> {
        self.child.kill().with_context(|| format!("kill {}", self.name))?;
        self.child.wait().with_context(|| format!("wait for {}", self.name))?;
        Ok(())
    }

    /// Sends SIGTERM and waits for the exit; fails if the exit status isn't 0.
    pub fn stop(mut self) -> anyhow::Result<()> {
        self.signal("TERM")?;
        let deadline = wire::clock::now() + STOP;
        loop {
            let left = deadline.saturating_duration_since(wire::clock::now());
            match self.lines.get_mut().recv_timeout(left) {
                Ok(_) => {}
                Err(RecvTimeoutError::Disconnected) => break,
                Err(RecvTimeoutError::Timeout) => bail!(
                    "{} did not stop within {} s; see {}",
                    self.name,
                    STOP.as_secs(),
                    self.log.display()
                ),
            }
        }
        let status = self.child.wait().with_context(|| format!("wait for {}", self.name))?;
        let good = status.success() || status.code().is_none();
        ensure!(good, "{} ended with {status}; see {}", self.name, self.log.display());
        Ok(())
    }

    /// Sends a signal by name.
    pub fn signal(&self, name: &str) -> anyhow::Result<()> {
        let sent = Command::new("kill").args([format!("-{name}"), self.child.id().to_string()]).status();
        ensure!(sent.context("start kill")?.success(), "{} is gone already", self.name);
        Ok(())
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn boxed(output: impl Read + Send + 'static) -> Box<dyn Read + Send> {
    Box::new(output)
}

/// Copies output to the log and to waiting callers, line by line.
fn keep(output: Box<dyn Read + Send>, mut log: std::fs::File, lines: &mpsc::Sender<String>) {
    for line in BufReader::new(output).lines().map_while(Result::ok) {
        let _ = writeln!(log, "{line}");
        let _ = lines.send(line);
    }
}

/// Paths and command lines of the programs.
pub mod programs {
    use std::path::{Path, PathBuf};
    use std::process::{Command, Stdio};

    use anyhow::{Context, ensure};

    use super::super::plan::CameraPlan;

    /// Keeps a program from the web proxy of the machine that runs the tests, and from its exceptions.
    pub fn without_proxy(command: &mut Command) -> &mut Command {
        command
            .env_remove("https_proxy")
            .env_remove("HTTPS_PROXY")
            .env_remove("no_proxy")
            .env_remove("NO_PROXY")
    }

    /// The folder with the programs of the last release, which are built the first time.
    pub fn last_release() -> anyhow::Result<PathBuf> {
        built_by("ops/scripts/release-cache.sh", &[])
    }

    /// The folder with the programs of this source as the packages have them. They are built if they are out of date.
    pub fn optimised() -> anyhow::Result<PathBuf> {
        built_by("ops/package.sh", &["--programs"])
    }

    fn built_by(script: &str, arguments: &[&str]) -> anyhow::Result<PathBuf> {
        let mut command = Command::new(in_checkout(script)?);
        command.args(arguments).stderr(Stdio::inherit());
        // These describe the test's package. Build scripts watch them, so cargo would compile the libraries again.
        let is_of_package =
            |name: &String| ["CARGO_PKG_", "CARGO_MANIFEST_"].iter().any(|of| name.starts_with(of));
        for name in std::env::vars_os().filter_map(|(name, _)| name.into_string().ok()).filter(is_of_package)
        {
            command.env_remove(name);
        }
        let built = command.output().with_context(|| format!("start {script}"))?;
        ensure!(built.status.success(), "{script} failed");
        Ok(String::from_utf8(built.stdout)?.trim_end().into())
    }

    /// A daemon with a configuration.
    pub fn daemon(name: &str, config: &Path) -> anyhow::Result<Vec<String>> {
        Ok(daemon_in_file(&sibling_binary(name)?, config))
    }

    pub fn daemon_in_file(program: &Path, config: &Path) -> Vec<String> {
        [program, Path::new("run"), Path::new("--config"), config].map(text).into()
    }

    /// A program in the folder of a release; with `None`, that of this build.
    pub fn of_release(name: &str, release: Option<&Path>) -> anyhow::Result<PathBuf> {
        let Some(folder) = release else { return sibling_binary(name) };
        ensure!(folder.join(name).is_file(), "{name} is not in {}", folder.display());
        Ok(folder.join(name))
    }

    /// The camera server, listening at `address`; for ONVIF at the next port, for TLS at the one after.
    pub fn cameras(
        address: &str,
        port: u16,
        logs: &Path,
        cameras: &[CameraPlan],
    ) -> anyhow::Result<Vec<String>> {
        let mut command = python("tests/testbed/camera/camera_server.py")?;
        command.extend([
            "--address".into(),
            address.into(),
            "--port".into(),
            port.to_string(),
            "--onvif-port".into(),
            (port + 1).to_string(),
            "--tls-port".into(),
            (port + 2).to_string(),
            "--log-dir".into(),
            text(logs),
        ]);
        command.push("--die-with-parent".into());
        for camera in cameras {
            command.extend(["--camera".into(), format!("{}={}", camera.id, camera.spec)]);
        }
        Ok(command)
    }

    /// A program of this build. Cargo puts them all into one folder, but promises no place for a test's own file. So a test
    /// goes by the path that cargo gives it for any program of its package, and a program goes by its own.
    pub fn sibling_binary(name: &str) -> anyhow::Result<PathBuf> {
        let given =
            std::env::vars_os().find(|(key, _)| key.as_encoded_bytes().starts_with(b"CARGO_BIN_EXE_"));
        let known = match given {
            Some((_, program)) => PathBuf::from(program),
            None => std::env::current_exe().context("find this program")?,
        };
        let program = known.with_file_name(name);
        ensure!(program.is_file(), "{} is missing: build it first (ops/setup.sh)", program.display());
        Ok(program)
    }

    /// A file of the checkout in which this program was built.
    pub fn in_checkout(file: &str) -> anyhow::Result<PathBuf> {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(file);
        path.canonicalize().with_context(|| format!("find {}", path.display()))
    }

    /// A script of the checkout, with the interpreter that has Debian's modules.
    pub fn python(script: &str) -> anyhow::Result<Vec<String>> {
        let found = in_checkout(script)?;
        ensure!(Path::new("/usr/bin/python3").exists(), "python3 is missing: run ops/setup.sh");
        Ok(vec!["/usr/bin/python3".to_owned(), text(found)])
    }

    /// A server on `PATH`, or where `ops/scripts/test-servers.sh` puts it.
    pub fn tool(name: &str) -> anyhow::Result<PathBuf> {
        let variable = |name| std::env::var_os(name).map(PathBuf::from);
        let caches = variable("XDG_CACHE_HOME").or_else(|| Some(variable("HOME")?.join(".cache")));
        let cache = variable("HOLDFAST_CACHE").or_else(|| Some(caches?.join("holdfast")));
        let path = std::env::var_os("PATH").unwrap_or_default();
        let folders = std::env::split_paths(&path).chain(cache.map(|cache| cache.join("tools/bin")));
        let found = folders.map(|folder| folder.join(name)).find(|file| file.is_file());
        found.with_context(|| format!("{name} is missing: run ops/scripts/test-servers.sh --garage"))
    }

    /// For a test that does less without this [`tool`]. Panics if it is missing while `CI` is set, where nobody reads the note.
    pub fn has_tool(name: &str) -> bool {
        let Err(missing) = tool(name) else { return true };
        assert!(std::env::var_os("CI").is_none(), "CI leaves nothing out, but {missing}");
        eprintln!("left out: {missing}");
        false
    }

    fn text(path: impl AsRef<Path>) -> String {
        path.as_ref().to_string_lossy().into_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_leads_a_session_of_its_own() {
        let dir = tempfile::tempdir().unwrap();
        let command = ["sh", "-c", "echo session $(ps -o sid= -p $$)"].map(String::from);
        let mut process = Process::start("shell", &command, None, &dir.path().join("log")).unwrap();
        assert_eq!(process.await_line("session", STOP).unwrap(), format!("session {}", process.id()));
    }
}
