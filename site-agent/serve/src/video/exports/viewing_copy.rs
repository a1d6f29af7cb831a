//! Converts the videos of a case that browsers and phones can't play.
//!
//! It takes none of the viewers' transcoders, which a wall of live pictures keeps for days. Its `ffmpeg`
//! inherits the thread's low priority.

use std::fs;
use std::io::{self, BufReader};
use std::path::Path;
use std::time::Duration;

use api::footage::{ExportedFile, Job, ViewingCopy};
use api::status::human;
use archive::footage_files::{ExportFile, FootageKeys};
use media::pictures::Pictures;
use media::{VIDEO_TIMESCALE, VideoCodec};
use playback::transcoder::convert;

use super::check;

/// Of all viewing copies of a case. It bounds how long the case takes.
const LENGTH_MAX: Duration = Duration::from_secs(2 * 3600);

pub(super) fn is_needed(job: &Job, codec: Option<VideoCodec>) -> bool {
    job.case.is_some() && codec.is_some_and(|codec| codec != VideoCodec::H264)
}

/// Makes the viewing copies of one case.
pub(super) struct ViewingCopies<'a> {
    keys: &'a FootageKeys,
    folder: &'a Path,
    left: Duration,
}

impl<'a> ViewingCopies<'a> {
    pub(super) fn in_folder(keys: &'a FootageKeys, folder: &'a Path) -> Self {
        Self { keys, folder, left: LENGTH_MAX }
    }

    /// `length` is that of the original. `go_on` is told the share that is done and the bytes so far, and can end the work.
    pub(super) fn make(
        &mut self,
        original: &ExportedFile,
        length: Duration,
        go_on: &dyn Fn(f64, u64) -> io::Result<()>,
    ) -> io::Result<ViewingCopy> {
        self.left = self.left.checked_sub(length).ok_or_else(|| {
            let limit = human::duration(LENGTH_MAX);
            io::Error::other(format!("at most {limit} of a case's video are converted, all cameras together"))
        })?;
        let name = format!("{}_viewing-copy.mp4", original.name.trim_end_matches(".mp4"));
        let path = self.folder.join(&name);
        let written = write(self.keys, &self.folder.join(&original.name), &path, length, go_on);
        if written.is_err() {
            let _ = fs::remove_file(&path); // it may have filled the disk
        }
        Ok(ViewingCopy { bytes: written?, sha256: check::sha256_of_file(self.keys, &path)?, name })
    }
}

fn write(
    keys: &FootageKeys,
    original: &Path,
    path: &Path,
    length: Duration,
    go_on: &dyn Fn(f64, u64) -> io::Result<()>,
) -> io::Result<u64> {
    // The daemon's runtime may end while this thread still works.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let (original, mut copy) =
        (BufReader::new(ExportFile::open(keys, original)?), ExportFile::create(keys, path)?);
    media::viewing_copy::write(original, &mut copy, |pictures: &Pictures| {
        let (start_90k, _) = pictures.span_90k();
        let done = start_90k as f64 / f64::from(VIDEO_TIMESCALE) / length.as_secs_f64().max(1.0);
        go_on(done.min(1.0), fs::metadata(path)?.len())?;
        runtime.block_on(convert(pictures, start_90k))
    })?;
    copy.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cameras_of_a_case_share_the_limit_and_a_failure_leaves_no_file() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("a.mp4"), "no video").unwrap();
        let original = serde_json::json!({ "name": "a.mp4", "camera": "a", "bytes": 8, "gaps": 0 });
        let original: ExportedFile = serde_json::from_value(original).unwrap();
        let keys = FootageKeys::default();
        let mut copies = ViewingCopies::in_folder(&keys, folder.path());
        let mut is_over_limit = |minutes: u64| {
            let made = copies.make(&original, Duration::from_secs(60 * minutes), &|_, _| Ok(()));
            made.unwrap_err().to_string().contains("all cameras together")
        };
        assert_eq!([121, 90, 31, 30].map(&mut is_over_limit), [true, false, true, false]);
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
    }
}
