//! The list of exports that go on by themselves. It survives restarts. At a hub, a case leaves it once the hub has it.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use access::SecretHash;
use api::footage::{CaseLink, Job, JobState};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use service::state_file::{self, StateFile};
use tokio::sync::Notify;
use wire::UnixMicros;
use wire::clock::TrustedTime;
use wire::permit::DeletionPermit;
use wire::shares::{Queue, Refusal, SharedLimit};

/// Subfolder of the archive.
const DIR: &str = "exports";
const FILE: &str = "jobs.json";
pub(crate) const KEPT: Duration = Duration::from_secs(7 * 24 * 3600);
const JOBS: SharedLimit = SharedLimit::new("exports", 100);
const ADMITTING_MAX: usize = 8;
const WAITING_MAX: usize = 1000;

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Jobs {
    pub(crate) jobs: BTreeMap<String, Job>,
    /// Not in the jobs, since those are shown.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) secrets: Vec<LinkSecret>,
    /// The jobs that were made while the clock was in doubt, and when it was first trusted again. Their week begins then.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) dated_late: BTreeMap<String, Option<UnixMicros>>,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct LinkSecret {
    pub hash: SecretHash,
    pub job: String,
    pub link: u32,
    /// A trusted time has passed the link's end, so no clock opens it again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_ended: bool,
}

/// What one daemon knows of a case that it has made.
pub struct OwnCase {
    pub job: Job,
    pub secrets: Vec<LinkSecret>,
    /// When its week began, unless the clock has been in doubt since.
    pub kept_from: Option<UnixMicros>,
}

impl Jobs {
    /// Updates what follows from the jobs and their links.
    fn settle(&mut self) {
        for job in self.jobs.values_mut() {
            let from = self.dated_late.get(&job.id).copied().flatten().unwrap_or(job.created_us);
            job.kept_until_us = job.links.iter().map(CaseLink::end).fold(from + KEPT, Ord::max);
        }
        self.secrets.retain(|secret| self.jobs.contains_key(&secret.job));
        self.dated_late.retain(|id, _| self.jobs.contains_key(id));
    }

    pub(crate) fn own_case(&self, job: Job) -> OwnCase {
        OwnCase {
            secrets: self.secrets.iter().filter(|secret| secret.job == job.id).cloned().collect(),
            kept_from: self.dated_late.get(&job.id).copied().unwrap_or(Some(job.created_us)),
            job,
        }
    }

    /// Ends links and dates jobs. Returns whether there were any.
    fn note_time(&mut self, now: TrustedTime) -> bool {
        let mut has_changed = false;
        for secret in self.secrets.iter_mut().filter(|secret| !secret.has_ended) {
            let mut links = self.jobs.get(&secret.job).into_iter().flat_map(|job| &job.links);
            secret.has_ended = links.any(|link| link.number == secret.link && now.has_reached(link.until_us));
            has_changed |= secret.has_ended;
        }
        for from in self.dated_late.values_mut().filter(|from| from.is_none()) {
            (*from, has_changed) = (Some(now.get()), true);
        }
        self.settle();
        has_changed
    }
}

impl state_file::VersionedState for Jobs {}

#[derive(PartialEq, Eq)]
pub(crate) enum Gathering {
    UnderWay,
    Over { failure: Option<String> },
}

/// All exports of this daemon.
pub struct Exports {
    pub(crate) dir: PathBuf,
    pub(crate) file: StateFile<Jobs>,
    pub(crate) jobs: Mutex<Jobs>,
    pub(crate) new: Notify,
    /// The waiting cases whose footage is or was being fetched.
    pub(crate) gathering: Mutex<BTreeMap<String, Gathering>>,
    /// A turn lasts from the check for room until the job is stored. A caller has one at a time, so he can't exceed his share
    /// with many requests at once.
    pub(crate) admissions: Queue,
    /// Whose jobs were begun, the latest last.
    served: Mutex<Vec<String>>,
    /// Held while the hub takes a case, and while a request changes one.
    pub(crate) changing: tokio::sync::Mutex<()>,
}

impl Exports {
    /// Jobs that were interrupted begin anew.
    pub fn load(archive: &Path) -> Self {
        let dir = archive.join(DIR);
        let file = StateFile::<Jobs>::new(dir.join(FILE));
        let mut jobs = file.load_or_set_aside("earlier exports are no longer listed").unwrap_or_default();
        for job in jobs.jobs.values_mut().filter(|job| job.state == JobState::Running) {
            (job.state, job.progress) = (JobState::Waiting, 0.0);
            job.files.clear();
            job.report = None;
            job.complete = None;
            job.left_out.clear();
        }
        jobs.settle();
        let (gathering, changing) = (Mutex::default(), tokio::sync::Mutex::default());
        let admissions = Queue::new("requests for exports", ADMITTING_MAX, WAITING_MAX).for_one_caller(1);
        let (jobs, served) = (Mutex::new(jobs), Mutex::default());
        Self { dir, file, jobs, new: Notify::new(), gathering, admissions, served, changing }
    }

    /// Has a folder for each export, named by its id.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// The cases that are done or being made, and that only this daemon knows.
    pub fn own_cases(&self) -> Vec<OwnCase> {
        let jobs = self.jobs.lock();
        let cases = jobs.jobs.values().filter(|job| job.case.is_some() && job.state != JobState::Failed);
        cases.map(|job| jobs.own_case(job.clone())).collect()
    }

    /// No request changes a case until this is dropped.
    pub async fn pause_changes(&self) -> tokio::sync::MutexGuard<'_, ()> {
        self.changing.lock().await
    }

    /// The hub has this case now. Its files stay.
    pub fn hand_over(&self, id: &str) -> io::Result<()> {
        self.change(|jobs| jobs.remove(id)).map(drop)
    }

    /// After an error the link is refused too, but only until a restart.
    pub fn withdraw_link(&self, id: &str, number: u32, at: UnixMicros) -> io::Result<()> {
        self.change_job(id, |job| {
            for link in job.links.iter_mut().filter(|link| link.number == number) {
                link.withdrawn_us.get_or_insert(at);
            }
        })
    }

    pub fn folder(&self, id: &str) -> PathBuf {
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
        let mut jobs = self.jobs.lock();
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

    /// Links end also without a permit.
    pub(crate) fn delete_old(&self, now: TrustedTime, permit: Option<DeletionPermit>) {
        let has_changed = self.jobs.lock().note_time(now);
        if has_changed && let Err(error) = self.change(|_| ()) {
            tracing::warn!(%error, "can't store the list of exports");
        }
        let is_old = |job: &&Job| permit.is_some() && now.has_reached(job.kept_until_us);
        let old: Vec<String> =
            self.jobs.lock().jobs.values().filter(is_old).map(|job| job.id.clone()).collect();
        for id in old {
            if let Err(error) = self.delete(&id) {
                tracing::warn!(id, %error, "can't delete an old export");
            }
        }
    }

    /// Whether the caller may have another job. Those that wait or are kept count, also if they have failed.
    pub(crate) fn check_room(&self, caller: &str) -> Result<(), Refusal> {
        JOBS.admit(caller, 1, self.jobs.lock().jobs.values().map(|job| (&job.by, 1)))
    }

    /// Callers take turns, each with his oldest job.
    pub(crate) fn next(&self) -> Option<Job> {
        let (jobs, mut served) = (self.jobs.lock(), self.served.lock());
        let mut gathering = self.gathering.lock();
        gathering.retain(|id, _| jobs.jobs.contains_key(id));
        let is_ready = |job: &&Job| {
            job.state == JobState::Waiting && gathering.get(&job.id) != Some(&Gathering::UnderWay)
        };
        let waiting = || jobs.jobs.values().filter(is_ready);
        let rank = |job: &&Job| (served.iter().position(|by| *by == job.by), job.created_us);
        let next = waiting().min_by_key(rank)?.clone();
        served.retain(|by| *by != next.by && waiting().any(|job| job.by == *by));
        served.push(next.by.clone());
        Some(next)
    }

    /// Of each job's files, with who made it.
    pub(crate) fn bytes(&self) -> Vec<(String, u64)> {
        let bytes = |job: &Job| (job.by.clone(), job.video_bytes());
        self.jobs.lock().jobs.values().map(bytes).collect()
    }

    /// Returns whether the job is still there.
    pub(crate) fn set_detail(&self, id: &str, detail: String) -> bool {
        self.jobs.lock().jobs.get_mut(id).map(|job| job.detail = detail).is_some()
    }

    pub(crate) fn set_progress(&self, id: &str, progress: f64) -> bool {
        self.jobs.lock().jobs.get_mut(id).map(|job| job.progress = progress).is_some()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn callers_take_turns_with_their_exports() {
        let dir = tempfile::tempdir().unwrap();
        let exports = Exports::load(dir.path());
        for (created_us, id) in ["a1", "a2", "a3", "b1", "b2", "c1"].into_iter().enumerate() {
            let job = json!({
                "id": id, "site": "shop-1", "streams": [], "from_us": 0, "to_us": 1, "by": &id[..1],
                "created_us": created_us, "state": "waiting", "detail": "", "progress": 0.0, "files": [],
            });
            exports.jobs.lock().jobs.insert(id.to_owned(), serde_json::from_value(job).unwrap());
        }
        let finish_next = || {
            let id = exports.next()?.id;
            exports.jobs.lock().jobs.remove(&id).map(|job| job.id)
        };
        assert_eq!(Vec::from_iter(std::iter::from_fn(finish_next)), ["a1", "b1", "c1", "a2", "b2", "a3"]);
    }
}
