//! Saves the ZIP file of a case.

use std::path::Path;

use api::footage::{BUNDLE_FILE, Job};

use crate::client::Client;
use crate::commands::part_file::PartFile;
use crate::commands::{human, progress, target};

/// Returns a line that says what was written.
pub(super) fn save(daemon: &Client, job: &Job, mut part: PartFile, output: &Path) -> anyhow::Result<String> {
    let (_, body) = daemon.download(&format!("/exports/{}/files/{BUNDLE_FILE}", job.id))?;
    let bar = progress().with_message("downloading");
    bar.set_length(job.video_bytes());
    let writing = format!("write {}", part.path().display());
    let bytes = target::copy(daemon, body, &bar, &mut part, &writing)?;
    part.finish()?;
    Ok(format!("wrote {}, {}\n", output.display(), human::bytes(bytes)))
}
