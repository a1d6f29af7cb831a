//! Exports that go on after the browser is closed, and after a restart.
//!
//! A job exports cameras or clips of one site, one after the other, each to a file of its own that `holdfast verify` can check. It
//! verifies each file, and writes a report of what it found. Files are kept for a week, or until the last link of their case ends.

mod bundle;
mod check;
pub(crate) mod create;
mod cut_copy;
mod files;
mod gather;
mod hold;
mod http;
mod left_out;
mod link_page;
mod link_password;
pub(crate) mod links;
mod markup;
mod masked_copy;
mod names;
mod preview;
mod report;
pub(crate) mod sharing;
mod story;
mod times;
pub(crate) mod typed;
mod viewing_copy;
mod write;

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Write};
use std::sync::{Arc, Weak};
use std::time::Duration;

use api::footage::{ExportReport, Job, JobPart, JobState, LeftOut, Omission, REPORT_FILE};
use audit::Record;
use service::workers::Worker;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use wire::permit::DeletionPermit;

use self::gather::Lacking;
use self::left_out::{PartOutcome, StreamOutcome};
use self::masked_copy::MaskedCopy;
use self::report::ReportedFile;
use self::viewing_copy::ViewingCopies;
use self::write::{ExportedStream, ORIGINAL_SHARE};
use crate::context::app::ApiState;
use crate::context::export_jobs::{Exports, Gathering};
use crate::context::hub_cases::HubCases;
use crate::http::audit_details::recorded_parts;
use crate::http::background;
use crate::http::error::ApiError;

pub(crate) use http::{
    __path_delete_export, __path_download_export, __path_get_export, __path_list_exports, delete_export,
    download_export, get_export, list_exports,
};

const IDLE_INTERVAL: Duration = Duration::from_secs(60);
const AGEING_INTERVAL: Duration = Duration::from_secs(2);
/// Cases whose viewing copies are made at the same time.
const CONVERTING_MAX: usize = 4;
/// The files that the control log takes of a case besides its report. Originals, stand-ins and stills always fit.
const PICTURE_FILES_MAX: usize = 64;

/// The originals of a job.
#[derive(Default)]
struct Videos {
    streams: Vec<ExportedStream>,
    /// One for each of the job's cameras or clips.
    outcomes: Vec<PartOutcome>,
    /// Why footage has stayed at the site.
    fetch_failure: Option<String>,
}

impl Videos {
    /// What the job's videos and their cut copies lack.
    fn left_out(&self, job: &Job) -> Vec<LeftOut> {
        let parts = job.parts().zip(&self.outcomes);
        let all = parts.flat_map(|(part, outcome)| outcome.left_out(part.clip, job.cut_copy_of(&part)));
        let explained = |one: LeftOut| match (&self.fetch_failure, one.reason) {
            (Some(why), Omission::AtSite | Omission::Arriving) => LeftOut {
                why: format!("{}, and can't be fetched now: {why}", one.reason.description()),
                ..one
            },
            _ => one,
        };
        all.map(explained).collect()
    }
}

/// Writes the videos of one job after the other, until the API has ended. A case fetches its footage and makes its viewing copies
/// beside that, so that no other job waits for either.
pub(crate) async fn work(shared: Weak<ApiState>) {
    let (mut beside, converting) = (JoinSet::new(), Arc::new(Semaphore::new(CONVERTING_MAX)));
    loop {
        while beside.try_join_next().is_some() {}
        let Some(strong) = shared.upgrade() else { return };
        let Some(job) = strong.exports.next() else {
            let exports = strong.exports.clone();
            drop(strong); // so that the archive can be closed
            let _ = tokio::time::timeout(IDLE_INTERVAL, exports.new.notified()).await;
            continue;
        };
        let gathered = strong.exports.gathering.lock().remove(&job.id);
        let lacking = if gathered.is_some() { Lacking::default() } else { Lacking::of(&strong, &job).await };
        if !lacking.is_empty() {
            strong.exports.gathering.lock().insert(job.id.clone(), Gathering::UnderWay);
            beside.spawn(async move {
                let failure = gather::gather(&strong, &job, lacking).await;
                strong.exports.gathering.lock().insert(job.id, Gathering::Over { failure });
                strong.exports.new.notify_one();
            });
            continue;
        }
        let (working, of) = (strong.clone(), job.clone());
        let written = background::run_now(move || working.write_videos(&of, gathered)).await;
        let may_need_cut_copies = !job.sights.is_empty();
        if may_need_cut_copies
            || written.iter().flat_map(|videos| &videos.streams).any(|one| one.to_convert.is_some())
        {
            let converting = converting.clone();
            beside.spawn(async move {
                let _turn = converting.acquire().await; // it is never closed
                complete(strong, job, written).await;
            });
        } else {
            complete(strong, job, written).await;
        }
    }
}

async fn complete(shared: Arc<ApiState>, job: Job, written: Result<Videos, ApiError>) {
    let (id, working) = (job.id.clone(), shared.clone());
    let done = background::run_now(move || working.write_rest(job, written?)).await;
    shared.record_fingerprints(&id).await;
    if let Err(error) = shared.finish_job(&id, done.err().map(|error| error.to_string())).await {
        tracing::warn!(id, %error, "can't store the list of exports");
        tokio::time::sleep(Duration::from_secs(10)).await;
    }
}

/// Ends links and deletes exports when their time is over. While the clock is in doubt, nothing is old.
pub(crate) async fn age(exports: Arc<Exports>, hub: Option<Arc<dyn HubCases>>, worker: &Worker) {
    loop {
        if let Some(now) = wire::clock::trusted() {
            let (_alone, exports) = (exports.pause_changes().await, exports.clone());
            let permit = hub.as_ref().map_or(Some(DeletionPermit::unguarded()), |hub| hub.deletion_permit());
            worker.blocking(move || exports.delete_old(now, permit)).await;
        }
        worker.rest(AGEING_INTERVAL).await;
    }
}

impl ApiState {
    /// A case goes to the hub before anybody sees it as done.
    async fn finish_job(&self, id: &str, failed: Option<String>) -> io::Result<()> {
        let _alone = self.exports.pause_changes().await;
        let case = self.exports.own_cases().into_iter().find(|case| case.job.id == id && failed.is_none());
        if let Some((hub, case)) = self.cases.as_ref().zip(case)
            && hub.adopt(case).await
        {
            return self.exports.hand_over(id);
        }
        self.exports.change_job(id, |job| {
            job.state = if failed.is_some() { JobState::Failed } else { JobState::Done };
            job.progress = 1.0;
            job.detail = failed.unwrap_or_default();
        })
    }

    fn write_videos(&self, job: &Job, gathered: Option<Gathering>) -> Result<Videos, ApiError> {
        if self.cases.as_ref().is_some_and(|hub| hub.get(&job.id).is_some()) {
            // The hub took it just before a crash. A second export would have other bytes.
            return self.exports.hand_over(&job.id).map(|()| Videos::default()).map_err(ApiError::internal);
        }
        // Chosen before any file is written, so that footage which arrives meanwhile is in one of the two.
        let stand_ins = job.parts().map(|part| self.stand_in_for_part(job, &part));
        let stand_ins = stand_ins.collect::<Result<Vec<_>, _>>()?;
        let sources = job.parts().zip(&stand_ins).map(|(part, stand_in)| {
            let of_stand_in = stand_in.as_ref().map(|stream| JobPart { stream, ..part });
            Vec::from_iter([part].into_iter().chain(of_stand_in))
        });
        let sources = Vec::from_iter(sources);
        let folder = self.exports.folder(&job.id);
        let count = sources.iter().flatten().count();
        let needs_cut_copy =
            sources.iter().flatten().any(|part| matches!(self.period_to_cut(job, part), Ok(Some(_))));
        self.exports
            .change_job(&job.id, |job| (job.state, job.detail) = (JobState::Running, String::new()))
            .map_err(ApiError::internal)?;
        fs::create_dir_all(&folder).map_err(ApiError::internal)?;
        let progress = |cameras: f64| self.exports.set_progress(&job.id, cameras / count as f64);
        let mut videos = Videos::default();
        if let Some(Gathering::Over { failure }) = gathered {
            videos.fetch_failure = failure;
        }
        let mut cameras_done = 0.0;
        for (part, sources) in job.parts().zip(&sources) {
            let mut files = Vec::new();
            for source in sources {
                let one = self.export_stream(job, source, &folder, &|done| progress(cameras_done + done))?;
                cameras_done += if one.as_ref().is_some_and(|one| one.to_convert.is_some()) {
                    ORIGINAL_SHARE
                } else {
                    1.0
                };
                let Some(one) = one else { continue };
                let ReportedFile { file, report } = &one.reported;
                files.push((
                    source.stream.clone(),
                    StreamOutcome::of_file(&file.camera, report, file.incomplete),
                ));
                let listed = job.masking.is_none().then(|| file.clone());
                self.exports
                    .change_job(&job.id, |job| job.files.extend(listed))
                    .map_err(ApiError::internal)?;
                videos.streams.push(one);
            }
            videos.outcomes.push(self.outcome_of_part(job, &part, files)?);
        }
        if !videos.streams.is_empty() || needs_cut_copy {
            return Ok(videos);
        }
        Err(ApiError::not_found(match videos.left_out(job).first() {
            Some(LeftOut { why, advice, .. }) => format!("the footage is {why}. {advice}"),
            None => "nothing was recorded in this range".to_owned(),
        }))
    }

    /// The copies, the stills and the report.
    fn write_rest(&self, mut job: Job, mut videos: Videos) -> Result<(), ApiError> {
        let mut streams = std::mem::take(&mut videos.streams);
        let folder = self.exports.folder(&job.id);
        let count = job.parts().count().max(streams.len()) as f64;
        let mut copies_left = PICTURE_FILES_MAX.saturating_sub(streams.len() + job.stills.len());
        let progress = |cameras: f64| self.exports.set_progress(&job.id, cameras / count);
        let to_convert = streams.iter().filter(|one| one.to_convert.is_some()).count();
        let mut cameras_done = count - to_convert as f64 * (1.0 - ORIGINAL_SHARE);
        // After all originals, so that no copy takes their room. A case without a copy is still evidence.
        let keys = self.served.archive.footage_keys();
        let mut copies = ViewingCopies::in_folder(keys, &folder);
        for (index, ExportedStream { reported, to_convert }) in streams.iter_mut().enumerate() {
            let Some(length) = *to_convert else { continue };
            let go_on = |done: f64, bytes: u64| match progress(cameras_done + done * (1.0 - ORIGINAL_SHARE)) {
                true => self
                    .check_space(&job, bytes)
                    .map_err(|_| io::Error::other("the server had no room for it")),
                false => Err(io::Error::other("the export was deleted")),
            };
            if let Some(masking) = &job.masking {
                let copy = MaskedCopy {
                    job: &job,
                    keys,
                    masking,
                    signer: self.served.archive.signer(),
                    go_on: &go_on,
                };
                *reported = copy
                    .replace(&folder, reported)
                    .map_err(|why| ApiError::internal(format!("no masked copy was made: {why}")))?;
                self.exports
                    .change_job(&job.id, |job| job.files.push(reported.file.clone()))
                    .map_err(ApiError::internal)?;
                continue;
            }
            let file = &mut reported.file;
            match (copies_left > 0).then(|| copies.make(file, length, &go_on)) {
                Some(Ok(copy)) => {
                    file.viewing_copy = Some(copy);
                    copies_left -= 1;
                }
                Some(Err(why)) => file.no_viewing_copy = Some(why.to_string()),
                None => {
                    file.no_viewing_copy =
                        Some(format!("a case has at most {PICTURE_FILES_MAX} videos and stills"))
                }
            }
            cameras_done += 1.0 - ORIGINAL_SHARE;
            let store = |job: &mut Job| job.files[index].clone_from(file);
            self.exports.change_job(&job.id, store).map_err(ApiError::internal)?;
        }
        let mut files = Vec::from_iter(streams.into_iter().map(|one| one.reported));
        if !self.exports.set_progress(&job.id, 1.0) {
            return Ok(()); // it was deleted with its folder, or the hub has it
        }
        job.cut_copies = self.make_cut_copies(&job, copies_left)?;
        if files.is_empty() && job.cut_copy_files().next().is_none() {
            let why = job
                .cut_copies
                .iter()
                .find_map(|copy| copy.no_file.as_deref())
                .unwrap_or("its footage is gone");
            return Err(ApiError::not_found(format!(
                "the permitted time has no keyframe at which an original could begin, and no cut copy was made: {why}"
            )));
        }
        job.stills = story::make_stills(self, &job);
        let mut left_out = videos.left_out(&job);
        for ReportedFile { file, .. } in &mut files {
            file.incomplete |= left_out.iter().any(|one| one.camera == file.camera && one.clip == file.clip);
        }
        for still in &job.stills {
            left_out.extend(self.left_out_still(&job, still)?);
        }
        job.complete = Some(left_out.is_empty() && !files.iter().any(|one| one.file.has_failed()));
        job.left_out = left_out;
        self.write_report(&job, &files).map_err(ApiError::internal)
    }

    fn write_report(&self, job: &Job, files: &[ReportedFile]) -> io::Result<()> {
        let authorities = files.iter().flat_map(|one| one.report.authorities.iter().cloned());
        let authorities = Vec::from_iter(BTreeSet::from_iter(authorities));
        let page = report::report(job, files, &authorities);
        let mut file = File::create(self.exports.folder(&job.id).join(REPORT_FILE))?;
        file.write_all(page.as_bytes())?;
        file.sync_all()?;
        let report = ExportReport { bytes: page.len() as u64, sha256: check::sha256(page.as_bytes()) };
        self.exports.change_job(&job.id, |stored| {
            stored.report = Some(report);
            stored.authorities = authorities;
            stored.files = files.iter().map(|one| one.file.clone()).collect();
            stored.complete = job.complete;
            stored.left_out = job.left_out.iter().take(check::LISTED_MAX).cloned().collect();
            stored.stills.clone_from(&job.stills);
            stored.cut_copies.clone_from(&job.cut_copies);
        })
    }

    /// The audit log outlasts the files, and shows later that a copy is the one that was handed over.
    async fn record_fingerprints(&self, id: &str) {
        let job = self.exports.jobs.lock().jobs.get(id).cloned();
        let (Some(log), Some(job)) = (&self.audit, job) else { return };
        let case = job.case.as_ref().map(|case| format!(", case {}", case.number)).unwrap_or_default();
        let record = |name: &str, sha256: &str| Record {
            who: job.by.clone(),
            action: "finishExport".to_owned(),
            site: Some(job.site.to_string()),
            footage_us: Some(job.footage_range().into()),
            detail: format!("export {id}{case}: {name}, SHA-256 {sha256}"),
            ..Record::default()
        };
        for file in files::pictures(&job).collect::<Vec<_>>() {
            if let Some(sha256) = file.sha256 {
                let (camera, footage_us) = (Some(file.camera.to_owned()), Some(file.range.into()));
                log.append(Record { camera, footage_us, ..record(file.name, sha256) }).await;
            }
        }
        if let Some(report) = &job.report {
            log.append(Record {
                parts: recorded_parts(job.footage()),
                ..record(REPORT_FILE, &report.sha256)
            })
            .await;
        }
    }
}
