//! Exports that go on by themselves. A daemon also stores each [`Job`] in this form.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::{SiteId, StreamId, UnixMicros};

use super::source::FootageSource;

/// What to export.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct NewExport {
    /// Ids of cameras: 1 to 32.
    pub cameras: Vec<String>,
    /// By default `main`.
    pub stream: Option<String>,
    /// At most 24 hours.
    #[schema(value_type = i64)]
    pub from_us: UnixMicros,
    #[schema(value_type = i64)]
    pub to_us: UnixMicros,
    /// Leave out what is on a hub node that is down, instead of refusing. The files are marked as incomplete.
    #[serde(default)]
    pub incomplete: bool,
    /// Only say what would be exported.
    #[serde(default)]
    pub dry_run: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct CreatedExport {
    /// `null` for a dry run.
    pub export: Option<Job>,
    pub message: String,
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
    #[schema(value_type = i64)]
    pub from_us: UnixMicros,
    #[schema(value_type = i64)]
    pub to_us: UnixMicros,
    pub by: String,
    #[schema(value_type = i64)]
    pub created_us: UnixMicros,
    pub state: JobState,
    /// Why it failed.
    pub detail: String,
    /// From 0 to 1.
    pub progress: f64,
    pub files: Vec<ExportedFile>,
    /// Whether it may leave out what is on a hub node that is down.
    #[serde(default)]
    pub incomplete: bool,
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
    pub bytes: u64,
    /// Parts of the range that are not in it.
    pub gaps: usize,
    /// Why it ends early, if so.
    pub stopped: Option<String>,
    /// Whether it lacks a time that is on a hub node that was down.
    #[serde(default)]
    pub incomplete: bool,
    /// Where parts of it come from, apart from the site's recorder and standbys. Its proof says which parts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sources: Vec<FootageSource>,
    /// By how much the times of its parts from a card may be wrong, either way.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_error_us: Option<u64>,
}
