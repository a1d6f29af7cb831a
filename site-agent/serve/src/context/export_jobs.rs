//! The list of exports that go on by themselves. It survives restarts.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use access::SecretHash;
use api::footage::{CaseLink, Job, JobState};
use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};
use service::state_file::{self, StateFile};
use tokio::sync::Notify;
use wire::UnixMicros;

use crate::http::work_queue::WorkQueue;

/// Subfolder of the archive.
const DIR: &str = "exports";
const FILE: &str = "jobs.json";
const KEPT: Duration = Duration::from_secs(7 * 24 * 3600);

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Jobs {
    pub(crate) jobs: BTreeMap<String, Job>,
    /// Not in the jobs, since those are shown.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) secrets: Vec<LinkSecret>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct LinkSecret {
    pub(crate) hash: SecretHash,
    pub(crate) job: String,
    pub(crate) link: u32,
}

impl Jobs {
    /// Updates what follows from the jobs and their links.
    fn settle(&mut self) {
        for job in self.jobs.values_mut() {
            job.kept_until_us = job.links.iter().map(CaseLink::end).fold(job.created_us + KEPT, Ord::max);
        }
        self.secrets.retain(|secret| self.jobs.contains_key(&secret.job));
    }
}

impl state_file::VersionedState for Jobs {}

/// All exports of this daemon.
pub(crate) struct Exports {
    pub(crate) dir: PathBuf,
    pub(crate) file: StateFile<Jobs>,
    pub(crate) jobs: Mutex<Jobs>,
    pub(crate) new: Notify,
    pub(crate) queue: WorkQueue,
}

impl Exports {
    /// Jobs that were interrupted begin anew.
    pub(crate) fn load(archive: &Path) -> Self {
        let dir = archive.join(DIR);
        let file = StateFile::<Jobs>::new(dir.join(FILE));
        let mut jobs = file.load_or_set_aside("earlier exports are no longer listed").unwrap_or_default();
        for job in jobs.jobs.values_mut().filter(|job| job.state == JobState::Running) {
            (job.state, job.progress) = (JobState::Waiting, 0.0);
            job.files.clear();
            job.report = None;
        }
        jobs.settle();
        Self { dir, file, jobs: Mutex::new(jobs), new: Notify::new(), queue: WorkQueue::new("exports", 1, 0) }
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, Jobs> {
        self.jobs.lock()
    }

    pub(crate) fn folder(&self, id: &str) -> PathBuf {
        self.dir.join(id)
    }

    /// Changes the list, on disk too.
    pub(crate) fn change<T>(&self, change: impl FnOnce(&mut BTreeMap<String, Job>) -> T) -> io::Result<T> {
        self.change_with_secrets(|jobs| change(&mut jobs.jobs))
    }

    /// Does nothing if the job was deleted meanwhile.
    pub(crate) fn change_job(&self, id: &str, change: impl FnOnce(&mut Job)) -> io::Result<()> {
        self.change(|jobs| jobs.get_mut(id).map(change)).map(drop)
    }

    pub(crate) fn change_with_secrets<T>(&self, change: impl FnOnce(&mut Jobs) -> T) -> io::Result<T> {
        let mut jobs = self.lock();
        let result = change(&mut jobs);
        jobs.settle();
        fs::create_dir_all(&self.dir)?;
        self.file.save(&jobs)?;
        Ok(result)
    }

    /// Returns whether there was such a job.
    pub(crate) fn delete(&self, id: &str) -> io::Result<bool> {
        let is_known = self.change(|jobs| jobs.remove(id).is_some())?;
        if is_known && self.folder(id).exists() {
            fs::remove_dir_all(self.folder(id))?;
        }
        Ok(is_known)
    }

    pub(crate) fn delete_old(&self, now: UnixMicros) {
        let is_old = |job: &&Job| now > job.kept_until_us;
        let old: Vec<String> = self.lock().jobs.values().filter(is_old).map(|job| job.id.clone()).collect();
        for id in old {
            if let Err(error) = self.delete(&id) {
                tracing::warn!(id, %error, "can't delete an old export");
            }
        }
    }

    pub(crate) fn next(&self) -> Option<Job> {
        let jobs = self.lock();
        let waiting = jobs.jobs.values().filter(|job| job.state == JobState::Waiting);
        waiting.min_by_key(|job| job.created_us).cloned()
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.lock().jobs.values().flat_map(|job| &job.files).map(|file| file.bytes).sum()
    }

    pub(crate) fn set_progress(&self, id: &str, progress: f64) -> bool {
        self.lock().jobs.get_mut(id).map(|job| job.progress = progress).is_some()
    }
}
