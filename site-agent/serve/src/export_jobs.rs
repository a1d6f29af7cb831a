//! The list of exports that go on by themselves. It survives restarts.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use service::state_file::{self, StateFile};
use tokio::sync::Notify;
use utoipa::ToSchema;
use wire::{SiteId, StreamId, UnixMicros};

use crate::work_queue::WorkQueue;

/// Subfolder of the archive.
const DIR: &str = "exports";
const FILE: &str = "jobs.json";
const KEPT: Duration = Duration::from_secs(7 * 24 * 3600);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum JobState {
    Waiting,
    Running,
    Done,
    Failed,
}

/// A file of an export.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub(crate) struct ExportedFile {
    pub(crate) name: String,
    pub(crate) camera: String,
    pub(crate) bytes: u64,
    /// Parts of the range that are not in it.
    pub(crate) gaps: usize,
    /// Why it ends early, if so.
    pub(crate) stopped: Option<String>,
}

/// An export that goes on by itself.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub(crate) struct Job {
    pub(crate) id: String,
    #[schema(value_type = String)]
    pub(crate) site: SiteId,
    /// Cameras with their streams, for example `till-1/main`.
    #[schema(value_type = Vec<String>)]
    pub(crate) streams: Vec<StreamId>,
    #[schema(value_type = i64)]
    pub(crate) from_us: UnixMicros,
    #[schema(value_type = i64)]
    pub(crate) to_us: UnixMicros,
    pub(crate) by: String,
    #[schema(value_type = i64)]
    pub(crate) created_us: UnixMicros,
    pub(crate) state: JobState,
    /// Why it failed.
    pub(crate) detail: String,
    /// From 0 to 1.
    pub(crate) progress: f64,
    pub(crate) files: Vec<ExportedFile>,
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Jobs {
    pub(crate) jobs: BTreeMap<String, Job>,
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
        }
        Self { dir, file, jobs: Mutex::new(jobs), new: Notify::new(), queue: WorkQueue::new("exports", 1, 0) }
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, Jobs> {
        self.jobs.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn folder(&self, id: &str) -> PathBuf {
        self.dir.join(id)
    }

    /// Changes the list, on disk too.
    pub(crate) fn change<T>(&self, change: impl FnOnce(&mut BTreeMap<String, Job>) -> T) -> io::Result<T> {
        let mut jobs = self.lock();
        let result = change(&mut jobs.jobs);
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
        let is_old = |job: &&Job| now.since(job.created_us) > KEPT;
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

impl Job {
    pub(crate) fn new(
        site: SiteId,
        streams: Vec<StreamId>,
        (from_us, to_us): (UnixMicros, UnixMicros),
        by: &str,
    ) -> Self {
        let id = wire::clock::random_id().iter().take(8).map(|byte| format!("{byte:02x}")).collect();
        Self {
            id,
            site,
            streams,
            from_us,
            to_us,
            by: by.to_owned(),
            created_us: wire::clock::wall(),
            state: JobState::Waiting,
            detail: String::new(),
            progress: 0.0,
            files: Vec::new(),
        }
    }
}
