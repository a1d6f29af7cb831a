//! Makes the cut copies of an export whose maker may see only some times.
//!
//! An original consists of whole fragments from a keyframe on, and has no frame outside its maker's sight. So it lacks the time up
//! to the first keyframe in sight. A cut copy has that time too: the frames before it are decoded, and never leave the daemon.

use std::fs;
use std::io;
use std::path::Path;
use std::time::Duration;

use access::Sight;
use api::footage::{CutCopy, Job, JobPart, Masking, MaskingMode, StillFile};
use archive::footage_files::ExportFile;
use playback::export::{ExportError, Selection};
use wire::TimeRange;

use super::masked_copy::MaskedCopy;
use super::{check, create};
use crate::context::app::ApiState;
use crate::http::error::ApiError;

/// From the start of its camera or clip. It bounds how long the export takes.
const LENGTH_MAX: Duration = Duration::from_secs(60);

impl ApiState {
    /// The period of the cut copy that this part needs.
    pub(super) fn period_to_cut(&self, job: &Job, part: &JobPart<'_>) -> Result<Option<TimeRange>, ApiError> {
        let footage = self.footage_of_job(job, part.stream);
        if footage.sight.is_unlimited() {
            return Ok(None);
        }
        let withheld = match Selection::make(&footage, part.range, create::recorder_choice(job)?.as_ref()) {
            Err(ExportError::NoSuchRecorder(_)) => return Ok(None),
            selection => selection?.withheld,
        };
        let end = part.range.end.min(part.range.start + LENGTH_MAX);
        Ok(withheld.first().filter(|first| first.start < end).map(|_| TimeRange::new(part.range.start, end)))
    }

    /// Blocks. `room` is how many more files the job may have. A copy that can't be made costs no other file.
    pub(super) fn make_cut_copies(&self, job: &Job, room: usize) -> Result<Vec<CutCopy>, ApiError> {
        let mut copies = Vec::new();
        for part in job.parts().filter(|part| !job.sight(part.stream.camera()).is_unlimited()) {
            let stand_in = self.stand_in_for_part(job, &part)?;
            for stream in [part.stream].into_iter().chain(&stand_in) {
                let Some(range) = self.period_to_cut(job, &JobPart { stream, ..part })? else { continue };
                let made = match copies.len() < room {
                    true => self.make_cut_copy(job, &JobPart { stream, range, ..part }),
                    false => {
                        Err(io::Error::other("the export has too many files: export fewer clips at once"))
                    }
                };
                copies.push(CutCopy {
                    camera: stream.camera().to_owned(),
                    clip: part.clip,
                    from_us: range.start,
                    to_us: range.end,
                    no_file: made.as_ref().err().map(ToString::to_string),
                    file: made.ok(),
                });
                break;
            }
        }
        Ok(copies)
    }

    fn make_cut_copy(&self, job: &Job, part: &JobPart<'_>) -> io::Result<StillFile> {
        let number = part.clip.map(|index| format!("{:02}_", index + 1)).unwrap_or_default();
        let name = format!("{number}{}_{}_cut-copy.mp4", job.site, part.stream.as_str().replace('/', "_"));
        let path = self.exports.folder(&job.id).join(&name);
        let source = path.with_extension("source");
        let written = self.write_cut_copy(job, part, &source, &path);
        let _ = fs::remove_file(&source); // it may not have been created
        let bytes = written.inspect_err(|_| drop(fs::remove_file(&path)))?;
        Ok(StillFile {
            bytes,
            sha256: check::sha256_of_file(self.served.archive.footage_keys(), &path)?,
            name,
        })
    }

    /// `source` is where the original is written from which the copy is made. It is never among the job's files.
    fn write_cut_copy(&self, job: &Job, part: &JobPart<'_>, source: &Path, path: &Path) -> io::Result<u64> {
        let is_wanted = || self.exports.set_progress(&job.id, 1.0);
        let export = || -> Result<_, ApiError> {
            let footage = self.footage(&job.site, part.stream, Sight::unlimited());
            let selection = Selection::make(&footage, part.range, create::recorder_choice(job)?.as_ref())?;
            self.write_export(job, selection.plan(&footage, false)?, source, &|_| is_wanted())
        };
        let written = export().map_err(|error| io::Error::other(error.to_string()))?;
        let mut report = written.ok_or_else(|| io::Error::other("the export was deleted"))?.checked.report;
        report.from_us = report.from_us.max(part.range.start.0);
        report.to_us = report.to_us.min(part.range.end.0);
        let keys = self.served.archive.footage_keys();
        let copy = MaskedCopy {
            job,
            masking: &Masking { mode: MaskingMode::Hide, masks: Vec::new() },
            signer: self.served.archive.signer(),
            keys,
            go_on: &|_, bytes| {
                self.check_space(job, bytes).map_err(|_| io::Error::other("the server had no room for it"))
            },
        };
        copy.write(ExportFile::open(keys, source)?, &report, part.range.start..part.range.end, path)
    }
}
