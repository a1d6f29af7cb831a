//! Makes a masked copy from an export, which is then deleted and was never among its job's files.

use std::fs;
use std::io::{self, BufReader, Seek, SeekFrom, Write};
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use api::footage::{ExportedFile, Job, Masking};
use archive::footage_files::{ExportFile, FootageKeys};
use media::VideoCodec;
use media::proof::{Report, mask_statement, verdict_line};
use playback::masking::{Canvas, Painter};
use wire::signing::Signer;
use wire::{TimeRange, UnixMicros};

use super::check::{self, Checked};
use super::report::ReportedFile;
use super::times::LocalTimes;
use crate::http::error::ApiError;

const LENGTH_MAX: Duration = Duration::from_secs(30 * 60);

pub(super) fn check(job: &Job, masking: &Masking) -> Result<(), ApiError> {
    if job.streams.len() > 1 || !job.clips.is_empty() {
        return Err(ApiError::invalid("cameras", "a masked copy is of one camera, without clips or stills"));
    }
    if job.other_streams {
        return Err(ApiError::invalid("other_streams", "masks fit only one stream: name it as `stream`"));
    }
    if job.to_us.since(job.from_us) > LENGTH_MAX {
        return Err(ApiError::invalid("to_us", "a masked copy is at most 30 minutes long"));
    }
    masking.check((job.from_us, job.to_us)).map_err(|why| ApiError::invalid("masking", why))
}

pub(super) struct MaskedCopy<'a> {
    pub(super) job: &'a Job,
    pub(super) masking: &'a Masking,
    pub(super) signer: Signer,
    pub(super) keys: &'a FootageKeys,
    /// It is told the share that is done and the bytes so far, and can end the work.
    pub(super) go_on: &'a dyn Fn(f64, u64) -> io::Result<()>,
}

impl MaskedCopy<'_> {
    pub(super) fn replace(&self, folder: &Path, original: &ReportedFile) -> io::Result<ReportedFile> {
        let name = format!("{}_masked.mp4", original.file.name.trim_end_matches(".mp4"));
        let (path, source) =
            (folder.join(&name), ExportFile::open(self.keys, &folder.join(&original.file.name))?);
        fs::remove_file(folder.join(&original.file.name))?;
        let bytes = self
            .write(source, &original.report, UnixMicros::MIN..UnixMicros::MAX, &path)
            .inspect_err(|_| drop(fs::remove_file(&path)))?;
        let Checked { report, sha256 } = check::read_back(self.keys, &path, self.signer.authority())?;
        let file = ExportedFile {
            name,
            bytes,
            sha256: Some(sha256),
            check: Some(check::file_check(&report, &LocalTimes::of(self.job))),
            codec: Some(VideoCodec::H264.name().to_owned()),
            ..original.file.clone()
        };
        Ok(ReportedFile { file, report })
    }

    /// Leaves out the frames that weren't recorded within `kept`, and returns the copy's length.
    pub(super) fn write(
        &self,
        source: ExportFile,
        original: &Report,
        kept: Range<UnixMicros>,
        path: &Path,
    ) -> io::Result<u64> {
        if !original.ok {
            return Err(io::Error::other(format!(
                "its original fails the check: {}",
                verdict_line(original)
            )));
        }
        // The daemon's runtime may end while this thread still works.
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let mut copy = ExportFile::create(self.keys, path)?;
        let times = LocalTimes::of(self.job);
        let range = TimeRange::new(self.job.from_us, self.job.to_us);
        let caption = |at| times.zoned(at).strftime("%F %T %:z").to_string();
        let (mut canvas, mut frames) = (None, 0);
        media::masked_copy::write(BufReader::new(source), &mut copy, kept, |piece| {
            (self.go_on)(frames as f64 / original.frames.max(1) as f64, fs::metadata(path)?.len())?;
            frames += piece.times.len();
            let (width, height) = piece.pictures.shown_size();
            let canvas = *canvas.get_or_insert(Canvas::for_size(width, height));
            runtime.block_on(Painter { masking: self.masking, range, canvas, caption: &caption }.paint(piece))
        })?;
        copy.rewind()?;
        let statement =
            mask_statement(&mut copy, original, serde_json::to_value(self.masking)?, &self.signer)?;
        copy.seek(SeekFrom::End(0))?;
        copy.write_all(&statement)?;
        copy.finish()
    }
}
