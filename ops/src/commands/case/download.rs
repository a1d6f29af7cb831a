//! Saves the ZIP file of a case.

use std::io::{ErrorKind, Read, Write};
use std::path::Path;

use anyhow::Context;
use api::footage::{BUNDLE_FILE, Job};

use crate::client::Client;
use crate::commands::part_file::PartFile;
use crate::commands::{human, progress, target};

const PIECE_BYTES: usize = 256 << 10;

/// Returns a line that says what was written.
pub(super) fn save(daemon: &Client, job: &Job, mut part: PartFile, output: &Path) -> anyhow::Result<String> {
    let (_, body) = daemon.download(&format!("/exports/{}/files/{BUNDLE_FILE}", job.id))?;
    let bar = progress().with_message("downloading");
    bar.set_length(job.files.iter().map(|file| file.bytes).sum());
    let copied = copy(daemon, bar.wrap_read(body), &mut part);
    bar.finish_and_clear();
    let bytes = copied?;
    part.finish()?;
    Ok(format!("wrote {}, {}\n", output.display(), human::bytes(bytes)))
}

fn copy(daemon: &Client, mut body: impl Read, part: &mut PartFile) -> anyhow::Result<u64> {
    let (mut piece, mut got) = (vec![0; PIECE_BYTES], 0);
    loop {
        match body.read(&mut piece) {
            Ok(0) => return Ok(got),
            Ok(count) => {
                part.write_all(&piece[..count])
                    .with_context(|| format!("write {}", part.path().display()))?;
                got += count as u64;
            }
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(target::interrupted_download(daemon.base(), got, &error)),
        }
    }
}
