//! Writes and checks the video of one camera or clip.

use std::collections::BTreeSet;
use std::fs;
use std::io::Write;
use std::path::Path;
use std::time::Duration;

use api::footage::{Case, ExportedFile, Job, JobPart, VideoTime};
use api::status::human;
use archive::footage_files::ExportFile;
use media::proof::DeclaredCase;
use media::seekable::SeekableWriter;
use playback::export::{Export, ExportAuthor, ExportError, ExportPlan, Selection};
use wire::shares::SharedLimit;
use wire::{StreamId, UnixMicros};

use super::check::{self, Checked, file_check};
use super::report::ReportedFile;
use super::times::LocalTimes;
use super::{create, story, viewing_copy};
use crate::context::app::ApiState;
use crate::http::error::ApiError;
use crate::video::export::check_complete;

/// All files together. A job that would need more fails.
const BYTES_MAX: u64 = 50_000_000_000;
/// Recording needs the rest.
const FREE_BYTES_MIN: u64 = 2_000_000_000;
/// Bytes between checks for free space and cancellation.
const CHECK_BYTES: u64 = 16 << 20;
/// Of the work for a camera, if it also gets a viewing copy.
pub(super) const ORIGINAL_SHARE: f64 = 0.1;

pub(super) struct ExportedStream {
    pub(super) reported: ReportedFile,
    /// Its length, if it needs a viewing copy or masks.
    pub(super) to_convert: Option<Duration>,
}

pub(super) struct WrittenFile {
    bytes: u64,
    pub(super) checked: Checked,
    times: Vec<VideoTime>,
}

impl ApiState {
    /// The stream that gets a file besides that of this part, if the job allows one.
    pub(super) fn stand_in_for_part(
        &self,
        job: &Job,
        part: &JobPart<'_>,
    ) -> Result<Option<StreamId>, ApiError> {
        if !job.other_streams {
            return Ok(None);
        }
        let footage = self.footage_of_job(job, part.stream);
        let stand_in =
            self.stand_in_for_export(&footage, part.range, create::recorder_choice(job)?.as_ref())?;
        Ok(stand_in.map(|one| one.stream))
    }

    /// `None` if nothing was recorded. `progress` returns whether the job is still wanted.
    pub(super) fn export_stream(
        &self,
        job: &Job,
        part: &JobPart<'_>,
        folder: &Path,
        progress: &dyn Fn(f64) -> bool,
    ) -> Result<Option<ExportedStream>, ApiError> {
        let JobPart { stream, range, clip, .. } = *part;
        let footage = self.footage_of_job(job, stream);
        let selection = match Selection::make(&footage, range, create::recorder_choice(job)?.as_ref()) {
            Err(ExportError::NoSuchRecorder(_)) => return Ok(None),
            selection => selection?,
        };
        let stand_in = (!job.streams.contains(stream)).then(|| stream.stream().to_owned());
        // What a stand-in lacks is marked in its file, and must not cost the others.
        if !job.incomplete && stand_in.is_none() {
            check_complete(&selection, range)?;
        }
        let plan = match selection.plan(&footage, false) {
            Err(ExportError::Nothing) => return Ok(None),
            plan => plan?,
        };
        // All that the recipient of a case reads is in one time zone.
        let began = LocalTimes::of(job).in_file_name(plan.from).filter(|_| job.case.is_some());
        let name = began.map_or_else(|| plan.file_name(), |began| plan.file_name_with(&began));
        // Two clips may begin at the same keyframe.
        let name = clip.map(|index| format!("{:02}_{name}", index + 1)).unwrap_or(name);
        let (incomplete, codec) = (plan.is_incomplete(), plan.codec());
        let to_convert = match job.masking {
            Some(_) => Some(plan.duration().unwrap_or_default()),
            None => plan.duration().filter(|_| viewing_copy::is_needed(job, codec)),
        };
        let share = if to_convert.is_some() { ORIGINAL_SHARE } else { 1.0 };
        let (gaps, stopped) = (plan.gaps(), plan.stop.as_ref().map(|stop| stop.why.to_owned()));
        let sources = plan.sources.iter().map(|period| check::source_period(period).source);
        let sources = Vec::from_iter(BTreeSet::from_iter(sources));
        let time_error_us =
            plan.sources.iter().filter_map(|period| period.time_error_us).max().map(u64::from);
        let path = folder.join(&name);
        let written = self.write_export(job, plan, &path, &|done| progress(done * share));
        if written.is_err() {
            // It may have filled the disk, and nobody can download it.
            let _ = fs::remove_file(&path);
        }
        let Some(WrittenFile { bytes, checked: Checked { report, sha256 }, times }) = written? else {
            return Ok(None);
        };
        let file = ExportedFile {
            name,
            camera: stream.camera().to_owned(),
            stand_in,
            bytes,
            // The plan counts only those between the first and the last picture.
            gaps: gaps.max(report.gaps.len()),
            stopped,
            incomplete,
            sources,
            time_error_us,
            sha256: Some(sha256),
            check: Some(file_check(&report, &LocalTimes::of(job))),
            codec: codec.map(|codec| codec.name().to_owned()),
            from_us: report.ok.then_some(UnixMicros(report.from_us)),
            to_us: report.ok.then_some(UnixMicros(report.to_us)),
            times: if times.len() <= check::LISTED_MAX { times } else { Vec::new() },
            viewing_copy: None,
            no_viewing_copy: None,
            clip,
            events: clip.map(|_| story::events_of(self, job, part)),
        };
        Ok(Some(ExportedStream { reported: ReportedFile { file, report }, to_convert }))
    }

    /// `None` if the job was deleted meanwhile.
    pub(super) fn write_export(
        &self,
        job: &Job,
        plan: ExportPlan,
        path: &Path,
        progress: &dyn Fn(f64) -> bool,
    ) -> Result<Option<WrittenFile>, ApiError> {
        let (archive, tails) = (&self.served.archive, &*self.served.tails);
        let fragments = plan.fragments().max(1) as f64;
        let author = ExportAuthor {
            user: Some(job.exported_by.as_ref().unwrap_or(&job.by).clone()),
            case: job.case.clone().map(|Case { number, reason }| DeclaredCase { number, reason }),
        };
        let mut file = ExportFile::create(archive.footage_keys(), path).map_err(ApiError::internal)?;
        let mut writer = SeekableWriter::begin(&mut file).map_err(ApiError::internal)?;
        let (mut bytes, mut checked) = (0, 0);
        let mut export = Export::begin(archive, tails, plan).by(author);
        for (number, piece) in (&mut export).enumerate() {
            let piece = piece?;
            writer.write_all(&piece).map_err(ApiError::internal)?;
            bytes += piece.len() as u64;
            if bytes - checked >= CHECK_BYTES || checked == 0 {
                checked = bytes.max(1);
                self.check_space(job, bytes)?;
                if !progress((number as f64 / fragments).min(1.0)) {
                    return Ok(None);
                }
            }
        }
        let bytes = writer.finish().map_err(ApiError::internal)?;
        file.finish().map_err(ApiError::internal)?;
        let checked = check::read_back(archive.footage_keys(), path, archive.signer().authority())
            .map_err(ApiError::internal)?;
        Ok(Some(WrittenFile { bytes, checked, times: export.summary().times }))
    }

    /// `bytes` are those of the file that is being written.
    pub(super) fn check_space(&self, job: &Job, bytes: u64) -> Result<(), ApiError> {
        let free = self.served.archive.disk_status().first().and_then(|disk| disk.free_bytes);
        let mut kept = self.exports.bytes();
        kept.extend(self.cases.iter().flat_map(|hub| hub.bytes_made_here()));
        let detail = match check_room(&job.by, bytes, &kept, free) {
            Ok(()) => return Ok(()),
            Err(why) => format!(
                "there is no room for this export, since {why}: delete earlier ones, or export less at once"
            ),
        };
        Err(ApiError::new(crate::ErrorKind::TooLarge, detail))
    }
}

/// On a small disk, callers share what it has room for.
fn check_room(caller: &str, bytes: u64, kept: &[(String, u64)], free: Option<u64>) -> Result<(), String> {
    let Some(spare) = free.unwrap_or(u64::MAX).checked_sub(FREE_BYTES_MIN) else {
        return Err(format!("the disk has less than {} free", human::bytes(FREE_BYTES_MIN)));
    };
    let room = spare.saturating_add(bytes + kept.iter().map(|(_, bytes)| bytes).sum::<u64>()).min(BYTES_MAX);
    let used = kept.iter().map(|(by, bytes)| (by, *bytes));
    SharedLimit::new("bytes", room).admit(caller, bytes, used).map_err(|refusal| match refusal.is_own() {
        true => format!("{caller} has used up one caller's share of the {} for exports", human::bytes(room)),
        false => format!("the {} for exports are used up", human::bytes(room)),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_callers_exports_leave_room_for_anothers_also_on_a_small_disk() {
        const GB: u64 = 1_000_000_000;
        for (room, free) in [(50 * GB, None), (50 * GB, Some(900 * GB)), (10 * GB, Some(3 * GB))] {
            let kept = [("vera".to_owned(), room / 10 * 9 - 1)];
            assert_eq!(check_room("vera", 1, &kept, free), Ok(()));
            let refusal = check_room("vera", GB / 2, &kept, free).unwrap_err();
            assert!(refusal.contains("vera has used up"));
            assert_eq!(check_room("otto", GB / 2, &kept, free), Ok(()));
        }
        assert!(check_room("otto", 1, &[], Some(GB)).is_err());
    }
}
