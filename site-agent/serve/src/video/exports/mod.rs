//! Exports that go on after the browser is closed, and after a restart.
//!
//! A job exports cameras of one site, one after the other, each to a file of its own that `holdfast verify` can check. Files are
//! kept for a week.

mod http;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::Write;
use std::path::Path;
use std::sync::Weak;
use std::time::Duration;

use api::footage::{ExportedFile, FootageSource, Job, JobState};
use media::proof::OtherSource;
use playback::export::{Export, ExportError, ExportPlan};
use wire::StreamId;

use crate::context::app::ApiState;
use crate::http::background;
use crate::http::error::ApiError;
use crate::video::export::check_complete;

pub(crate) use http::{
    __path_create_export, __path_delete_export, __path_download_export, __path_get_export,
    __path_list_exports, create_export, delete_export, download_export, get_export, list_exports,
};

const CLEANING_INTERVAL: Duration = Duration::from_secs(60);
/// All files together. A job that would need more fails.
const BYTES_MAX: u64 = 50_000_000_000;
/// Recording needs the rest.
const FREE_BYTES_MIN: u64 = 2_000_000_000;
/// Bytes between checks for free space and cancellation.
const CHECK_BYTES: u64 = 16 << 20;

/// Works on one job after the other, until the API has ended.
pub(crate) async fn work(shared: Weak<ApiState>) {
    loop {
        let Some(strong) = shared.upgrade() else { return };
        strong.exports.delete_old(wire::clock::wall());
        let Some(job) = strong.exports.next() else {
            let exports = strong.exports.clone();
            drop(strong); // so that the archive can be closed
            let _ = tokio::time::timeout(CLEANING_INTERVAL, exports.new.notified()).await;
            continue;
        };
        let (id, working) = (job.id.clone(), strong.clone());
        let done = background::run(&strong.exports.queue, move |_| working.run_job(job)).await;
        let failed = done.err().map(|error| error.to_string());
        let finished = strong.exports.change(|jobs| {
            let Some(job) = jobs.get_mut(&id) else { return };
            job.state = if failed.is_some() { JobState::Failed } else { JobState::Done };
            job.progress = 1.0;
            job.detail = failed.unwrap_or_default();
        });
        if let Err(error) = finished {
            tracing::warn!(id, %error, "can't store the list of exports");
            tokio::time::sleep(Duration::from_secs(10)).await;
        }
    }
}

impl ApiState {
    fn run_job(&self, job: Job) -> Result<(), ApiError> {
        let (folder, count) = (self.exports.folder(&job.id), job.streams.len());
        let begin = |jobs: &mut BTreeMap<String, Job>| {
            if let Some(job) = jobs.get_mut(&job.id) {
                job.state = JobState::Running;
            }
        };
        self.exports.change(begin).map_err(ApiError::internal)?;
        fs::create_dir_all(&folder).map_err(ApiError::internal)?;
        let mut files = 0;
        for (index, stream) in job.streams.iter().enumerate() {
            let share = |done: f64| (index as f64 + done) / count as f64;
            let report = |done| self.exports.set_progress(&job.id, share(done));
            let Some(file) = self.export_stream(&job, stream, &folder, &report)? else { continue };
            files += 1;
            let add = |jobs: &mut BTreeMap<String, Job>| {
                if let Some(job) = jobs.get_mut(&job.id) {
                    job.files.push(file);
                }
            };
            self.exports.change(add).map_err(ApiError::internal)?;
        }
        match files {
            0 => Err(ApiError::not_found("nothing was recorded in this range")),
            _ => Ok(()),
        }
    }

    /// `None` if nothing was recorded. `report` returns whether the job is still wanted.
    fn export_stream(
        &self,
        job: &Job,
        stream: &StreamId,
        folder: &Path,
        report: &dyn Fn(f64) -> bool,
    ) -> Result<Option<ExportedFile>, ApiError> {
        let range = (job.from_us, job.to_us);
        let footage = self.footage(&job.site, stream);
        let timeline = footage.timeline(range)?;
        if !job.incomplete {
            check_complete(&timeline, range)?;
        }
        let plan = match ExportPlan::make(&footage, range, &timeline, false) {
            Err(ExportError::Nothing) => return Ok(None),
            plan => plan?,
        };
        let (name, incomplete) = (plan.file_name(), plan.is_incomplete());
        let (gaps, stopped) = (plan.gaps(), plan.stop.as_ref().map(|stop| stop.why.to_owned()));
        let sources = plan.sources.iter().map(|period| match period.source {
            OtherSource::Card => FootageSource::Card,
            OtherSource::Partner => FootageSource::Partner,
        });
        let sources = Vec::from_iter(BTreeSet::from_iter(sources));
        let time_error_us =
            plan.sources.iter().filter_map(|period| period.time_error_us).max().map(u64::from);
        let path = folder.join(&name);
        let written = self.write_export(plan, &path, report);
        if written.is_err() {
            // It may have filled the disk, and nobody can download it.
            let _ = fs::remove_file(&path);
        }
        Ok(written?.map(|bytes| ExportedFile {
            name,
            camera: stream.camera().to_owned(),
            bytes,
            gaps,
            stopped,
            incomplete,
            sources,
            time_error_us,
        }))
    }

    /// Returns the size of the file, or `None` if the job was deleted meanwhile.
    fn write_export(
        &self,
        plan: ExportPlan,
        path: &Path,
        report: &dyn Fn(f64) -> bool,
    ) -> Result<Option<u64>, ApiError> {
        let (archive, tails) = (&self.served.archive, &*self.served.tails);
        let fragments = plan.fragments().max(1) as f64;
        let mut file = File::create(path).map_err(ApiError::internal)?;
        let (mut bytes, mut checked) = (0, 0);
        for (number, piece) in Export::begin(archive, tails, plan).enumerate() {
            let piece = piece?;
            file.write_all(&piece).map_err(ApiError::internal)?;
            bytes += piece.len() as u64;
            if bytes - checked >= CHECK_BYTES || checked == 0 {
                checked = bytes.max(1);
                self.check_space(bytes)?;
                if !report((number as f64 / fragments).min(1.0)) {
                    return Ok(None);
                }
            }
        }
        file.sync_all().map_err(ApiError::internal)?;
        Ok(Some(bytes))
    }

    fn check_space(&self, bytes: u64) -> Result<(), ApiError> {
        let free = self.served.archive.disk_status().first().and_then(|disk| disk.free_bytes);
        if self.exports.bytes() + bytes > BYTES_MAX || free.is_some_and(|free| free < FREE_BYTES_MIN) {
            let detail = "there is no room for this export: delete earlier ones, or export less at once";
            return Err(ApiError::new(crate::ErrorKind::TooLarge, detail));
        }
        Ok(())
    }
}
