//! Exports that go on by themselves. A daemon also stores each [`Job`] in this form.

use std::collections::BTreeMap;

use access::Sight;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::{SiteId, StreamId, TimeRange, UnixMicros};

use super::Masking;
use super::bars::{BarSpan, SourcePeriod};
use super::cases::{Case, CaseCopies, CaseLink, ExportHold};
use super::clips::{CaseStill, Clip, ClipEvents, CutCopy, StillFile, StillMoment};
use super::left_out::LeftOut;
use super::source::FootageSource;
use crate::names::SiteNames;

/// What to export.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct NewExport {
    /// Ids of cameras: 1 to 32, unless there are `clips`.
    #[serde(default)]
    pub cameras: Vec<String>,
    /// By default `main`.
    pub stream: Option<String>,
    /// Where that stream lacks footage that another stream of the camera has, add a file of the other one. A case does so by
    /// default, unless it names a `stream`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub other_streams: Option<bool>,
    /// The range of `cameras`: at most 24 hours. A case waits for an end that is up to an hour ahead.
    #[serde(default)]
    #[schema(value_type = i64)]
    pub from_us: UnixMicros,
    #[serde(default)]
    #[schema(value_type = i64)]
    pub to_us: UnixMicros,
    /// Instead of `cameras` and their range: up to 24, within 31 days. Each gets a file, with its events.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub clips: Vec<Clip>,
    /// With `clips`: up to 16 frames that are added as pictures.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub stills: Vec<StillMoment>,
    /// Leave out what is on a hub node that is down, instead of refusing. The files are marked as incomplete.
    #[serde(default)]
    pub incomplete: bool,
    /// The `id` of one of the `recorders` that a dry run lists. By default, what was received first is taken.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recorder: Option<String>,
    /// Makes it a case, which can be shared through links.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub case: Option<Case>,
    /// Hold the footage until this time. It needs a case, a hub, and the right to operate. If the hold is refused, nothing is
    /// exported. Without it, a case holds its footage for a week if it can.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<i64>)]
    pub hold_until_us: Option<UnixMicros>,
    /// Don't place that hold of a week.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false)]
    pub no_hold: bool,
    /// For the report if the site's own zone isn't known, for example `Europe/Berlin`. By default UTC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
    /// The operator's name. Only whoever has the daemon's own token may choose it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub by: String,
    /// Only say what would be exported.
    #[serde(default)]
    pub dry_run: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct CreatedExport {
    /// `null` for a dry run.
    pub export: Option<Job>,
    pub message: String,
    /// Who recorded these cameras in this range.
    #[serde(default)]
    pub recorders: Vec<ExportRecorder>,
}

/// A recorder that has footage of an export's range.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ExportRecorder {
    /// Chooses it, as `recorder`.
    pub id: String,
    /// For people.
    pub description: String,
    /// The start and the end of what it has.
    #[schema(value_type = i64)]
    pub from_us: UnixMicros,
    #[schema(value_type = i64)]
    pub to_us: UnixMicros,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ExportList {
    /// The newest first.
    pub exports: Vec<Job>,
    /// Hub nodes that can't be asked for their exports.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes_down: Vec<String>,
}

/// An export that goes on by itself.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Job {
    pub id: String,
    #[schema(value_type = String)]
    pub site: SiteId,
    /// Cameras with their streams, for example `till-1/main`.
    #[schema(value_type = Vec<String>)]
    pub streams: Vec<StreamId>,
    /// Whether other streams of these cameras may stand in for footage that they lack.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false)]
    pub other_streams: bool,
    #[schema(value_type = i64)]
    pub from_us: UnixMicros,
    #[schema(value_type = i64)]
    pub to_us: UnixMicros,
    pub by: String,
    /// When the account or token `by` was created, which tells it from others of that name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<i64>)]
    pub by_created_us: Option<UnixMicros>,
    #[schema(value_type = i64)]
    pub created_us: UnixMicros,
    pub state: JobState,
    /// Why it failed, or what it is waiting for.
    pub detail: String,
    /// From 0 to 1.
    pub progress: f64,
    pub files: Vec<ExportedFile>,
    /// Whether its files have every moment of its period that was recorded, and passed their check. `done` alone only says that
    /// they are ready. Absent until they are written, and in exports of earlier releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub complete: Option<bool>,
    /// What its files lack. A long list is cut short; the report has all of it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub left_out: Vec<LeftOut>,
    /// Whether it may leave out what is on a hub node that is down.
    #[serde(default)]
    pub incomplete: bool,
    /// The recorder that was chosen.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recorder: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub case: Option<Case>,
    /// The hold that was placed with it. It may have been released since.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hold: Option<ExportHold>,
    /// Also those that have ended, the oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub links: Vec<CaseLink>,
    /// When its files are deleted: after a week, or when its last link ends.
    #[serde(default)]
    #[schema(value_type = i64, required = true)]
    pub kept_until_us: UnixMicros,
    /// Of the times in its report.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
    /// `by`, with the name that the owner of the daemon's token gave.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exported_by: Option<String>,
    /// The fingerprints of the authorities under which its files are signed, for `holdfast verify --fingerprint`: one, unless
    /// the authority is being replaced. None until it is done, and if nothing is signed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub authorities: Vec<String>,
    /// The printable report. Absent until it is done, and in exports of earlier releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub report: Option<ExportReport>,
    /// Where its files are, if it is a case that belongs to the hub. Otherwise only the daemon that made it has them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copies: Option<CaseCopies>,
    /// Somebody has deleted this case. It stays until `kept_until_us`, and its links don't work, unless that is cancelled.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false)]
    pub deletion_waits: bool,
    /// Of its site and its cameras, when it was ordered.
    #[serde(default, skip_serializing_if = "SiteNames::is_empty")]
    #[schema(required = false)]
    pub names: SiteNames,
    /// In order of time. If there are any, `streams` and the range only say what they cover together.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub clips: Vec<Clip>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub stills: Vec<CaseStill>,
    /// The times that its maker could export, of each camera for which that wasn't all. It has no frame outside them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(required = false, value_type = Object)]
    pub sights: BTreeMap<String, Sight>,
    /// At most one for each camera or clip. They aren't among `files`, since `holdfast verify` accepts them only with `--masked`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub cut_copies: Vec<CutCopy>,
    /// It is a masked copy, and has no other video. Its check says `unsigned`, since no recorder has signed those pictures.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub masking: Option<Masking>,
    /// All who could have made it themselves can open it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false)]
    pub shared: bool,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize, ToSchema)]
pub struct ExportSharing {
    pub shared: bool,
}

/// What one video of an export is made of: a clip, or a camera with the export's range.
#[derive(Clone, Copy, Debug)]
pub struct JobPart<'a> {
    pub stream: &'a StreamId,
    pub range: TimeRange,
    /// Its place among the clips.
    pub clip: Option<usize>,
    pub note: &'a str,
}

impl JobPart<'_> {
    pub fn has(&self, file: &ExportedFile) -> bool {
        file.camera == self.stream.camera() && file.clip == self.clip
    }
}

impl Job {
    fn asked(&self) -> TimeRange {
        TimeRange::new(self.from_us, self.to_us)
    }

    /// Whether it is known to lack recorded footage, or to have a file that failed its check.
    pub fn is_incomplete(&self) -> bool {
        let is_flawed = |file: &ExportedFile| file.incomplete || file.stopped.is_some() || file.has_failed();
        self.complete.map_or_else(|| self.files.iter().any(is_flawed), |complete| !complete)
    }

    pub fn parts(&self) -> impl Iterator<Item = JobPart<'_>> {
        let range = self.asked();
        let cameras = self.streams.iter().filter(|_| self.clips.is_empty());
        let clips = self.clips.iter().enumerate().filter_map(|(index, clip)| {
            let stream = self.streams.iter().find(|stream| stream.camera() == clip.camera)?;
            Some(JobPart {
                stream,
                range: TimeRange::new(clip.from_us, clip.to_us),
                clip: Some(index),
                note: &clip.note,
            })
        });
        cameras.map(move |stream| JobPart { stream, range, clip: None, note: "" }).chain(clips)
    }

    /// The camera and the times of each video and still.
    pub fn footage(&self) -> Vec<(String, TimeRange)> {
        let stills = self.stills.iter().map(|CaseStill { moment, .. }| {
            (moment.camera.clone(), TimeRange::new(moment.at_us, moment.at_us))
        });
        let videos = self.parts().map(|part| {
            let files = self.files.iter().filter(|file| part.has(file)).map(|file| self.footage_of(file));
            (part.stream.camera().to_owned(), files.fold(part.range, TimeRange::hull))
        });
        videos.chain(stills).collect()
    }

    /// The range around all of [`Self::footage`].
    pub fn footage_range(&self) -> TimeRange {
        self.footage().into_iter().map(|(_, range)| range).fold(self.asked(), TimeRange::hull)
    }

    /// The time that was asked for, and whatever the file shows before and after it.
    pub fn footage_of(&self, file: &ExportedFile) -> TimeRange {
        let asked = self.range_of(file);
        if self.masking.is_some() {
            return asked;
        }
        let from = file.from_us.or(file.times.first().map(|time| time.at_us));
        asked.hull(TimeRange::new(from.unwrap_or(asked.start), file.to_us.unwrap_or(asked.end)))
    }

    pub fn sight(&self, camera: &str) -> Sight {
        self.sights.get(camera).cloned().unwrap_or_else(Sight::unlimited)
    }

    #[must_use]
    pub fn without_events(mut self) -> Self {
        self.files.iter_mut().for_each(|file| file.events = None);
        self
    }

    /// As it was asked for.
    pub fn range_of(&self, file: &ExportedFile) -> TimeRange {
        self.parts().find(|part| part.has(file)).map_or(self.asked(), |part| part.range)
    }

    pub fn part_title(&self, part: &JobPart<'_>) -> String {
        let number = part.clip.map(|index| format!("Clip {}, ", index + 1)).unwrap_or_default();
        number + &self.camera_title(part.stream.camera())
    }

    pub fn still_files(&self) -> impl Iterator<Item = &StillFile> {
        self.stills.iter().filter_map(|still| still.file.as_ref())
    }

    /// For people, with the id that files and proofs use: `Harbour Road (shop-1)`.
    pub fn site_title(&self) -> String {
        self.names.with_id(self.site.as_str())
    }

    /// Likewise.
    pub fn camera_title(&self, camera: &str) -> String {
        self.names.cameras.get(camera).map_or_else(|| camera.to_owned(), |name| format!("{name} ({camera})"))
    }

    pub fn viewing_copies(&self) -> impl Iterator<Item = &ViewingCopy> {
        self.files.iter().filter_map(|file| file.viewing_copy.as_ref())
    }

    pub fn cut_copy_of(&self, part: &JobPart<'_>) -> Option<&CutCopy> {
        self.cut_copies.iter().find(|copy| copy.camera == part.stream.camera() && copy.clip == part.clip)
    }

    pub fn cut_copy_files(&self) -> impl Iterator<Item = &StillFile> {
        self.cut_copies.iter().filter_map(|copy| copy.file.as_ref())
    }

    /// Of its videos, their copies and its stills.
    pub fn video_bytes(&self) -> u64 {
        self.files
            .iter()
            .map(|file| file.bytes)
            .chain(self.viewing_copies().map(|copy| copy.bytes))
            .chain(self.still_files().chain(self.cut_copy_files()).map(|file| file.bytes))
            .sum()
    }

    /// For a camera that has no file although the job is done. Such a camera may have been recorded all the same.
    pub fn why_no_file(&self, part: &JobPart<'_>) -> &'static str {
        if self.cut_copy_of(part).is_some() {
            return "an original can't be cut to this time without footage that the exporter may not see";
        }
        match (self.recorder.is_some(), self.incomplete) {
            (false, false) => "the exporter had no footage of it",
            (true, false) => {
                "the exporter had no footage of it from the chosen recorder; another may have some"
            }
            (false, true) => "the hub nodes that were up had no footage of it",
            (true, true) => "the hub nodes that were up had no footage of it from the chosen recorder",
        }
    }
}

/// Names among the files of every export that is done.
pub const REPORT_FILE: &str = "report.html";
/// The videos, their viewing copies, the report and `verify.html` in one download.
pub const BUNDLE_FILE: &str = "all.zip";

/// The file `report.html` of an export.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ExportReport {
    pub bytes: u64,
    /// In hex.
    pub sha256: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum JobState {
    Waiting,
    Running,
    Done,
    Failed,
}

/// A file of an export.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ExportedFile {
    pub name: String,
    pub camera: String,
    /// The name of its stream, if it was added because the requested stream lacks some or all of the time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stand_in: Option<String>,
    pub bytes: u64,
    /// Parts of the range that are not in it.
    pub gaps: usize,
    /// Why it ends early, if so.
    pub stopped: Option<String>,
    /// Whether it lacks a time that is on a hub node that was down, or that is among the export's `left_out`.
    #[serde(default)]
    pub incomplete: bool,
    /// Where parts of it come from, apart from the site's recorder and standbys. Its proof says which parts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sources: Vec<FootageSource>,
    /// By how much the times of its parts from a card may be wrong, either way.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_error_us: Option<u64>,
    /// Its fingerprint: of the whole file, in hex. Absent in exports of earlier releases, as is `check`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sha256: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check: Option<FileCheck>,
    /// `H.264`, `H.265` or `MJPEG`. Absent in exports of earlier releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub codec: Option<String>,
    /// When its pictures were recorded: an entry for its start, and for each jump, as after a gap. Empty if they are too many.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub times: Vec<VideoTime>,
    /// The end of its last picture, which can be later than was asked for. Absent in exports of earlier releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<i64>)]
    pub to_us: Option<UnixMicros>,
    /// The start of its first picture, which is a keyframe and so can be earlier. Likewise.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<i64>)]
    pub from_us: Option<UnixMicros>,
    /// A case has one of each video that isn't H.264.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub viewing_copy: Option<ViewingCopy>,
    /// Why it has none although it needs one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub no_viewing_copy: Option<String>,
    /// Its place among the export's `clips`, from 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clip: Option<usize>,
    /// Only of a clip.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub events: Option<ClipEvents>,
}

impl ExportedFile {
    pub fn has_failed(&self) -> bool {
        self.check.as_ref().is_some_and(|check| check.verdict == FileVerdict::Failed)
    }

    /// What its reader has to be told if it isn't of the requested stream.
    pub fn stand_in_note(&self) -> Option<String> {
        let stream = self.stand_in.as_ref()?;
        Some(format!(
            "This video is the camera's stream \"{stream}\", which may have a lower quality. It has footage that the \
             requested stream lacked."
        ))
    }
}

/// The picture at a position of a video was recorded at this time. From there on, both advance together, within a second.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct VideoTime {
    pub position_ms: u64,
    #[schema(value_type = i64)]
    pub at_us: UnixMicros,
}

/// A video converted to H.264, at most 1280 pixels wide, so that every browser plays it. It has no proof, and is not evidence.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ViewingCopy {
    pub name: String,
    pub bytes: u64,
    /// In hex.
    pub sha256: String,
}

/// What the daemon found when it verified a file that it had written.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct FileCheck {
    pub verdict: FileVerdict,
    /// Who recorded, received and exported it: a sentence each.
    pub signers: Vec<String>,
    /// What is wrong with it, or isn't proven: a sentence each.
    pub remarks: Vec<String>,
    /// The first 100 gaps. The report has all.
    pub gaps: Vec<FileGap>,
    /// The first 100 times that a standby has signed.
    pub spans: Vec<BarSpan>,
    /// The first 100 times from the camera's card or the partner.
    pub sources: Vec<SourcePeriod>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum FileVerdict {
    /// Intact, signed by machines of this installation, and received by its hub.
    Verified,
    /// Intact and signed by machines of this installation, but all or a part of it has no receipt of the hub, as while a site's
    /// line is down.
    Unconfirmed,
    /// Intact, but all or a part of it has no signature.
    Unsigned,
    Failed,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct FileGap {
    #[schema(value_type = i64)]
    pub from_us: UnixMicros,
    #[schema(value_type = i64)]
    pub to_us: UnixMicros,
    /// For people.
    pub why: String,
}
