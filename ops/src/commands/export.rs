//! `holdfast export`: downloads footage as one MP4 and verifies it.

use std::io::{Read, Write};
use std::path::PathBuf;

use anyhow::{Context, ensure};
use api::footage::{FileFacts, LeftOut};
use indicatif::ProgressBar;
use media::proof::Report;
use media::seekable::SeekableWriter;
use serde::Serialize;
use ureq::http::HeaderMap;
use url::form_urlencoded::Serializer;
use wire::time::rfc3339;
use wire::{TimeRange, UnixMicros};

use super::camera::{CameraArgs, SelectedStream};
use super::common::CommonArgs;
use super::export_advice::Advice;
use super::part_file::PartFile;
use super::range::Range;
use super::target;
use super::time::{Clock, FORMS, in_query};
use super::{bar, coverage, export_wait, left_out, print, print_json, verify};
use crate::client::{ApiError, Client, Lost};

const RESTARTS_MAX: usize = 2;

/// Arguments of `holdfast export`.
#[derive(clap::Args, Clone, Debug)]
#[command(after_help = FORMS)]
pub struct Args {
    #[command(flatten)]
    camera: CameraArgs,
    /// Start time; the export begins at the preceding keyframe
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    from: String,
    /// End time, at most 24 hours after the start
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    to: String,
    /// The file to write
    #[arg(short, long = "output", value_name = "FILE")]
    output: PathBuf,
    /// Overwrite FILE if it exists
    #[arg(long)]
    force: bool,
    /// Leave out what is on a hub node that is down, instead of refusing; the exit status is 1 if anything is left out
    #[arg(long)]
    incomplete: bool,
    /// Export only what this recorder has recorded: site, standby, partner, card, the name of a machine, or the id of a run
    #[arg(long, value_name = "RECORDER")]
    recorder: Option<String>,
    /// Write an ordinary MP4 with an index, in which every player can seek; verifying it needs this release or a later one
    #[arg(long)]
    seekable: bool,
    #[command(flatten)]
    common: CommonArgs,
}

#[derive(Serialize)]
struct Output<T> {
    #[serde(flatten)]
    verified: T,
    asked_from: String,
    asked_to: String,
    /// Whether the file has all that was recorded of the range.
    complete: bool,
    left_out: Vec<LeftOut>,
}

/// `holdfast export`. Returns whether the file passes its check, and has all that was recorded of the range.
pub fn run(args: &Args) -> anyhow::Result<bool> {
    let clock = Clock::system();
    Range::ask(Some(&args.from), Some(&args.to), &clock, |range| export(args, &range, &clock))
}

fn export(args: &Args, range: &Range, clock: &Clock) -> anyhow::Result<bool> {
    let target = args.common.open()?;
    let mut part = PartFile::begin(&args.output, args.force)?;
    let camera = args.camera.choose(&target)?;
    let range = range.at_site(&camera.site, &target, clock)?;
    export_wait::until_finished(&target, &camera, range);
    let headers = download(&target, &camera, range, args, &mut part)
        .map_err(|error| explain(error, (&target, &camera), range, clock))?;

    // Only an intact file gets the requested name. If its signer isn't trusted, it is still all that there is of that time.
    let (report, bytes) = verify::check_download(part.path(), &target, &args.common.target)?;
    let mut shown = args.output.clone();
    if report.intact {
        part.finish()?;
    } else {
        part.path().clone_into(&mut shown);
        part.keep();
    }
    let left_out = left_out_of(&report, &camera, &headers);
    let complete = report.ok && left_out.is_empty();
    if args.common.json {
        let mut verified = verify::to_json(&report, &shown, bytes);
        verified["ok"] = complete.into();
        let asked_from = rfc3339(range.0);
        let asked_to = rfc3339(range.1);
        print_json(&Output { verified, asked_from, asked_to, complete, left_out: left_out.clone() })?;
    } else {
        print(&verify::describe(&report, &shown, bytes, clock))?;
    }
    if !report.ok {
        eprintln!("holdfast: verification failed; the download is kept as {}", shown.display());
        return Ok(false);
    }
    if !complete {
        eprint!("holdfast: the export is incomplete\n{}", left_out::describe(&left_out, clock));
    }
    if let Some(stopped) = report.gaps.iter().find(|gap| gap.state == "stopped") {
        eprintln!("Export the rest with --from {}", rfc3339(UnixMicros(stopped.from_us)));
    }
    if !report.gaps.is_empty() {
        let states = report.gaps.iter().map(|gap| gap.state.as_str());
        Advice::ask(&target, &camera, range, states).lines().for_each(|line| eprintln!("{line}"));
    }
    Ok(complete)
}

/// The gaps of a file in which footage was recorded, or may have been.
fn left_out_of(report: &Report, camera: &SelectedStream, headers: &HeaderMap) -> Vec<LeftOut> {
    let lacks_unseen = headers.contains_key("x-holdfast-incomplete");
    let file = FileFacts { lacks_unseen, has_misdated: !report.clock.is_empty() };
    LeftOut::joined(report.gaps.iter().filter_map(|gap| {
        let reason = file.omission(&gap.state, gap.cause.as_deref())?;
        let time = TimeRange::new(UnixMicros(gap.from_us), UnixMicros(gap.to_us));
        Some(LeftOut::new(&camera.camera, time, reason, &gap.detail))
    }))
}

/// Returns the headers of the answer.
fn download(
    target: &Client,
    camera: &SelectedStream,
    (from, to): (UnixMicros, UnixMicros),
    args: &Args,
    part: &mut PartFile,
) -> anyhow::Result<HeaderMap> {
    let mut query = Serializer::new(String::new());
    query.extend_pairs([("from", in_query(from)), ("to", in_query(to))]);
    query.extend_pairs(args.incomplete.then_some(("incomplete", "true")));
    query.extend_pairs(args.recorder.iter().map(|recorder| ("recorder", recorder)));
    let path = camera.path(&format!("export.mp4?{}", query.finish()));
    let mut restarts = 0;
    loop {
        let (headers, body) = target.download(&path)?;
        // From the beginning, since another node's file need not have the same bytes.
        match save(target, (&headers, body), part, args.seekable) {
            Err(error) if error.is::<Lost>() && restarts < RESTARTS_MAX => {
                eprintln!("note: {error}; starting again")
            }
            done => return done.map(|()| headers),
        }
        restarts += 1;
        part.start_over()?;
    }
}

fn save(
    target: &Client,
    (headers, body): (&HeaderMap, impl Read),
    part: &mut PartFile,
    seekable: bool,
) -> anyhow::Result<()> {
    let (bar, writing) = (progress(target::length(headers)), format!("write {}", part.path().display()));
    let copy = |mut file: &mut dyn Write| {
        let got = target::copy(target, body, &bar, &mut file, &writing)?;
        ensure!(got > 0, "{} sent an empty file", target.base());
        Ok(())
    };
    if !seekable {
        return copy(part);
    }
    let mut file = SeekableWriter::begin(part).with_context(|| writing.clone())?;
    copy(&mut file)?;
    file.finish().map(drop).context(writing)
}

/// If there is no footage, shows the gaps from the daemon's answer, and the ways to get it.
fn explain(
    error: anyhow::Error,
    (target, camera): (&Client, &SelectedStream),
    (from, to): (UnixMicros, UnixMicros),
    clock: &Clock,
) -> anyhow::Error {
    let coverage = error.downcast_ref::<ApiError>().and_then(|refused| refused.coverage.as_ref());
    let Some(coverage) = coverage else { return error };
    let table = coverage::table(&coverage.spans, clock).render(false);
    let advice =
        Advice::ask(target, camera, (from, to), coverage.spans.iter().map(|span| span.state.as_str()));
    let what = match coverage.elsewhere_s > 0.0 {
        true if coverage.recorded_s > 0.0 => {
            "a hub node is down; wait for it, or export the rest with --incomplete"
        }
        _ if advice.has_other_stream() => "this range is here only in another stream of the camera",
        true => "a hub node is down, and no other has footage of this range",
        false if coverage.at_site_s + coverage.arriving_s > 0.0 => {
            "the footage of this range is not here yet"
        }
        false => "there is no footage to export in this range",
    };
    let lines = Vec::from_iter([table.trim_end().to_owned()].into_iter().chain(advice.lines()));
    anyhow::anyhow!("{what}: {}\n{}", clock.heading(from, to), lines.join("\n"))
}

fn progress(length: Option<u64>) -> ProgressBar {
    match length {
        Some(length) => bar(
            length,
            "downloading {bar:32} {decimal_bytes}/{decimal_total_bytes}, {decimal_bytes_per_sec}, {eta}",
        ),
        None => bar(0, "{spinner} downloading {decimal_bytes}, {decimal_bytes_per_sec}"),
    }
}
