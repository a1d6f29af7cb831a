//! `holdfast ca`: saves what an offline verifier has to trust.

use std::io::Write;
use std::path::PathBuf;

use anyhow::Context;
use api::joining::AuthorityFile;

use super::common::CommonArgs;
use super::part_file::PartFile;
use crate::client::clean;

/// Arguments of `holdfast ca`.
#[derive(clap::Args, Clone, Debug)]
#[command(after_help = "\
An export by a thief doesn't say that the recorder was revoked, so save this file afresh before you verify one.")]
pub struct Args {
    /// The file to write [default: only show the fingerprint]
    #[arg(short, long = "output", value_name = "FILE")]
    output: Option<PathBuf>,
    /// Overwrite FILE if it exists
    #[arg(long, requires = "output")]
    force: bool,
    #[command(flatten)]
    common: CommonArgs,
}

pub fn run(args: &Args) -> anyhow::Result<bool> {
    args.common.run(|hub| {
        let file = hub.fetch::<AuthorityFile>("/ca")?.value;
        let mut text: String = file
            .fingerprints
            .iter()
            .map(|fingerprint| format!("fingerprint  {}\n", clean(fingerprint)))
            .collect();
        if let Some(output) = &args.output {
            let mut part = PartFile::begin(output, args.force)?;
            part.write_all(file.pem.as_bytes()).with_context(|| format!("write {}", output.display()))?;
            part.finish()?;
            text += &format!("wrote {}: the root, and what is revoked now\n", output.display());
        }
        Ok((file, text))
    })
}
