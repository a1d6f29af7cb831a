//! Ground truth: which recordings are growing on disk, and whether the recorder's process is running.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::Context;

use super::history::Recorder;

/// A site under observation.
#[derive(Clone, Debug)]
pub struct ObservedSite {
    pub id: String,
    /// Camera names, unique across sites.
    pub cameras: Vec<String>,
    /// The archive of its own recorder.
    pub home: WatchedArchive,
}

/// An archive that is recorded into: a site's own, or a vault, where open files belong to standbys.
#[derive(Clone, Debug)]
pub struct WatchedArchive {
    pub recorder: Recorder,
    pub archive: PathBuf,
    /// The daemon's configuration file, used to find its process.
    pub config: PathBuf,
}

impl WatchedArchive {
    pub fn new(recorder: Recorder, archive: &Path, config: &Path) -> Self {
        Self { recorder, archive: archive.to_owned(), config: config.to_owned() }
    }
}

/// Tracks the files of one archive.
#[derive(Debug)]
pub(super) struct Files {
    pub(super) watched: WatchedArchive,
    sizes: BTreeMap<PathBuf, u64>,
    /// The daemon's directory in `/proc` when it last ran, which saves searching for it.
    process: Option<PathBuf>,
}

impl Files {
    pub(super) fn new(watched: WatchedArchive) -> Self {
        Self { watched, sizes: BTreeMap::new(), process: None }
    }

    /// Cameras whose recordings have grown since the last call. Empty if the daemon isn't running.
    pub(super) fn grown(&mut self) -> anyhow::Result<Vec<String>> {
        let (mut grown, mut sizes) = (Vec::new(), BTreeMap::new());
        let open = self.watched.archive.join("open");
        for camera in entries(&open) {
            let name = camera.file_name().context("a folder has a name")?.to_string_lossy().into_owned();
            for file in files_below(&camera) {
                // It may have been closed, and moved, since it was listed.
                let Ok(about) = file.metadata() else { continue };
                if self.sizes.get(&file).copied().unwrap_or(0) < about.len() && !grown.contains(&name) {
                    grown.push(name.clone());
                }
                sizes.insert(file, about.len());
            }
        }
        self.sizes = sizes;
        Ok(if !grown.is_empty() && self.runs()? { grown } else { Vec::new() })
    }

    /// Whether a process with this configuration exists and is neither stopped nor dead.
    pub(super) fn runs(&mut self) -> anyhow::Result<bool> {
        let config = self.watched.config.to_str().context("the configuration's name is UTF-8")?;
        let ours = |process: &PathBuf| {
            let line = std::fs::read(process.join("cmdline")).unwrap_or_default();
            let mut arguments = line.split(|byte| *byte == 0);
            let program = arguments.next().unwrap_or_default();
            let daemon = program.ends_with(b"site-agent") || program.ends_with(b"dc-hub");
            daemon && arguments.any(|argument| argument == config.as_bytes())
        };
        let is_running = |process: &PathBuf| ours(process) && is_awake(process);
        let search = || entries(Path::new("/proc")).into_iter().find(is_running);
        self.process = self.process.take().filter(is_running).or_else(search);
        Ok(self.process.is_some())
    }
}

/// State `T` is stopped, `Z` is a zombie.
fn is_awake(process: &Path) -> bool {
    let status = std::fs::read_to_string(process.join("stat")).unwrap_or_default();
    let state = status.rsplit(") ").next().and_then(|rest| rest.chars().next());
    !matches!(state, None | Some('T' | 't' | 'Z' | 'X'))
}

fn files_below(folder: &Path) -> Vec<PathBuf> {
    let (folders, files): (Vec<_>, Vec<_>) = entries(folder).into_iter().partition(|path| path.is_dir());
    files.into_iter().chain(folders.iter().flat_map(|below| files_below(below))).collect()
}

/// Lists a directory. Empty if it doesn't exist.
fn entries(folder: &Path) -> Vec<PathBuf> {
    std::fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path()).collect()
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::CommandExt;
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn a_recording_grows_only_while_its_daemon_runs() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("open/till-1/main/abc/000000001.mp4");
        std::fs::create_dir_all(file.parent().unwrap()).unwrap();
        let config = dir.path().join("site.toml");
        // A stand-in that has the daemon's name and blocks on stdin.
        let mut daemon = Command::new("/bin/sh")
            .arg0("site-agent")
            .args(["-c", "echo ready; read line", "sh"])
            .arg(&config)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        // Until it is ready, its arguments may not be visible.
        let mut ready = [0; 6];
        std::io::Read::read_exact(daemon.stdout.as_mut().unwrap(), &mut ready).unwrap();
        let watched = WatchedArchive::new(Recorder::Site, dir.path(), &config);
        let mut files = Files::new(watched);
        let mut look_after = |written: &str| {
            std::fs::write(&file, written).unwrap();
            files.grown().unwrap()
        };
        assert_eq!(look_after("one"), ["till-1"]);
        assert_eq!(look_after("one"), [""; 0], "nothing new");
        let signal = |name: &str| {
            let sent = Command::new("kill").args([name, &daemon.id().to_string()]).status().unwrap();
            assert!(sent.success());
        };
        signal("-STOP");
        // Signals take effect asynchronously.
        let stat = format!("/proc/{}/stat", daemon.id());
        let await_state = |state: &str| {
            while !std::fs::read_to_string(&stat).unwrap().contains(&format!(") {state} ")) {
                std::thread::yield_now();
            }
        };
        await_state("T");
        assert_eq!(look_after("one, two"), [""; 0], "somebody else wrote that");
        signal("-CONT");
        await_state("S");
        assert_eq!(look_after("one, two, three"), ["till-1"]);
        daemon.kill().unwrap();
        await_state("Z");
        assert_eq!(look_after("one, two, three, four"), [""; 0]);
        daemon.wait().unwrap();
    }
}
