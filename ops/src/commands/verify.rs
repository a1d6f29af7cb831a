//! `holdfast verify`: verifies an exported file. It needs no hub or site.

use std::fmt::Write;
use std::fs::File;
use std::io::BufReader;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use api::footage::FootageSource;
use media::proof::{
    DeclaredConflict, DeclaredGap, Finding, OtherSource, Report, ShowTime, SourcedPeriod, Trust, Verdict,
    next_steps, statements, verdict_line, verify_export_with,
};
use serde_json::{Value, json};
use wire::UnixMicros;
use wire::signing::{Fingerprint, RecorderPublicKey};
use wire::time::ClockOffset;
use wire::time::rfc3339;

use super::coverage::{frames_lost, recorded_twice, source_description, span_description};
use super::table::{Table, cell, number};
use super::target::TargetArgs;
use super::time::Clock;
use super::token::is_here;
use super::{authority, bar, human, print, print_json};
use crate::client::{Client, clean};

/// Lines of findings. `--json` has all.
const FINDINGS_MAX: usize = 50;

/// Arguments of `holdfast verify`.
#[derive(clap::Args, Clone, Debug)]
#[command(after_help = "\
Checks that the file is as it was recorded, and says who recorded, received and exported it.
It succeeds only if the installation's authority vouches for the signers, and each part has a hub's receipt or a key
from --recorder-key. Give the authority with --ca or --fingerprint; a machine of the installation uses its own.")]
pub struct Args {
    /// The exported file
    export: PathBuf,
    /// The installation's authority; a fresh copy from the hub also lists revoked keys
    #[arg(long, value_name = "FILE")]
    ca: Option<PathBuf>,
    /// The SHA-256 fingerprint of the installation's authority; may be repeated
    #[arg(long, value_name = "HEX")]
    fingerprint: Vec<Fingerprint>,
    /// A recorder's key: unless it is revoked, its footage needs no receipt; all other footage fails; may be repeated
    #[arg(long, value_name = "HEX")]
    recorder_key: Vec<RecorderPublicKey>,
    /// Vouch that those recorders were only replaced or removed, so that their keys count although they are revoked
    #[arg(long, requires = "recorder_key")]
    never_stolen: bool,
    /// Accept a masked copy, which otherwise fails because it isn't the original
    #[arg(long)]
    masked: bool,
    /// Print the result as JSON, on the last line of output
    #[arg(long)]
    json: bool,
}

/// `holdfast verify`. Returns whether the file is proven to be genuine.
pub fn run(args: &Args) -> anyhow::Result<bool> {
    let authority = match &args.ca {
        Some(file) => Some(authority::read(file).context("--ca")?),
        None if args.fingerprint.is_empty() => authority::of_this_machine(),
        None => None,
    };
    let trust = Trust {
        authority,
        fingerprints: args.fingerprint.clone(),
        recorder_keys: args.recorder_key.clone(),
        is_never_stolen: args.never_stolen,
        is_own_file: false,
    };
    let (report, bytes) = check_with(&args.export, &trust)?;
    let passes = report.verdict == Verdict::Verified || (args.masked && report.is_proven_copy());
    let differing = differing_fingerprints(&report, &trust);
    if args.json {
        let mut json = to_json(&report, &args.export, bytes);
        json["ok"] = passes.into();
        json["masked"] = json!(report.masked);
        json["fingerprint_differs"] = differing.is_some().into();
        print_json(&json)?;
    } else {
        print(&(differing.unwrap_or_default() + &describe(&report, &args.export, bytes, &Clock::system())))?;
        if report.verdict == Verdict::Masked && !args.masked {
            print("NOT ok    a masked copy is accepted only with --masked\n")?;
        }
    }
    Ok(passes)
}

/// The first lines, if the file names another authority than one that was typed: a typing mistake looks like a forgery.
fn differing_fingerprints(report: &Report, trust: &Trust) -> Option<String> {
    let typed =
        trust.fingerprints.iter().map(ToString::to_string).filter(|one| !report.authorities.contains(one));
    let typed = String::from_iter(typed.map(|one| format!("  typed    {one}\n")));
    let named =
        String::from_iter(report.untrusted_authorities.iter().map(|one| format!("  in file  {one}\n")));
    (!typed.is_empty() && !named.is_empty()).then(|| {
        format!(
            "The fingerprint that you typed differs from the file's, so the check fails.\n{typed}{named}\
             Look for a typing mistake, or ask the sender again. If you typed it correctly, the file is not from that sender.\n\n"
        )
    })
}

/// Verifies a file that `daemon` has just sent, with its installation's authority. Also returns its length.
///
/// A daemon on this machine is believed, and so is a hub. A site elsewhere is checked with what this machine knows, since it may be
/// in a thief's hands and state any authority.
pub(super) fn check_download(
    path: &Path,
    daemon: &Client,
    options: &TargetArgs,
) -> anyhow::Result<(Report, u64)> {
    let trusting = |authority| check_with(path, &Trust { authority, ..Trust::default() });
    if is_here(daemon.base()) {
        return check_with(path, &Trust { is_own_file: true, ..Trust::default() });
    }
    if let Some(authority) = authority::of_hub(daemon) {
        return trusting(Some(authority));
    }
    let given = options.given_authority().and_then(|file| authority::read(&file).ok());
    let (report, bytes) = trusting(given.or_else(authority::of_this_machine))?;
    // That authority may be meant for HTTPS alone, so a file that isn't under it is unchecked rather than forged.
    let is_unrelated = report.exported.as_ref().is_some_and(|exported| exported.signer.authority.is_none());
    if is_unrelated && report.authority_checked { trusting(None) } else { Ok((report, bytes)) }
}

fn check_with(path: &Path, trust: &Trust) -> anyhow::Result<(Report, u64)> {
    let verb = || format!("read {}", path.display());
    let file = File::open(path).with_context(verb)?;
    let metadata = file.metadata().with_context(verb)?;
    if metadata.is_dir() {
        bail!("{} is a folder: `site-agent verify` and `dc-hub verify` check archives", path.display());
    }
    let bar = bar(metadata.len(), "verifying {bar:32} {decimal_bytes}/{decimal_total_bytes}");
    let report = verify_export_with(BufReader::with_capacity(1 << 20, bar.wrap_read(file)), trust);
    bar.finish_and_clear();
    Ok((report, metadata.len()))
}

pub(super) fn to_json(report: &Report, file: &Path, bytes: u64) -> Value {
    let gap = |gap: &DeclaredGap| {
        json!({
            "from": rfc3339(UnixMicros(gap.from_us)),
            "to": rfc3339(UnixMicros(gap.to_us)),
            "state": gap.state,
            "cause": gap.cause,
            "detail": gap.detail,
        })
    };
    let conflict = |conflict: &DeclaredConflict| {
        json!({
            "from": rfc3339(UnixMicros(conflict.from_us)),
            "to": rfc3339(UnixMicros(conflict.to_us)),
            "first": conflict.first,
            "later": conflict.later,
        })
    };
    let sourced = |part: &SourcedPeriod| {
        json!({
            "from": rfc3339(UnixMicros(part.from_us)),
            "to": rfc3339(UnixMicros(part.to_us)),
            "source": part.source,
            "time_error_us": part.time_error_us,
        })
    };
    let time = |(from, to): &(UnixMicros, UnixMicros)| json!({ "from": rfc3339(*from), "to": rfc3339(*to) });
    let known = !report.stream.is_empty();
    json!({
        "ok": report.ok,
        "verified": report.verdict == Verdict::Verified,
        "intact": report.intact,
        "incomplete": left_out(report).is_some(),
        "file": file.display().to_string(),
        "bytes": bytes,
        "format": report.format,
        "stream": report.stream,
        "from": known.then(|| rfc3339(UnixMicros(report.from_us))),
        "to": known.then(|| rfc3339(UnixMicros(report.to_us))),
        "frames": report.frames,
        "fragments": report.fragments,
        "proven": report.proven,
        "segments": report.segments,
        "gaps": report.gaps.iter().map(gap).collect::<Vec<_>>(),
        "sources": report.sources.iter().map(sourced).collect::<Vec<_>>(),
        "clock_offset_us": report.clock_offset_us,
        "other_devices": with_times(json!(report.other_devices)),
        "clock": with_times(json!(report.clock)),
        "heads": report.heads,
        "unproven": report.unproven,
        "conflicts": report.conflicts.iter().map(conflict).collect::<Vec<_>>(),
        "frames_lost": report.frames_lost.iter().map(time).collect::<Vec<_>>(),
        "problems": report.problems,
        "problems_more": report.problems_more,
        "verdict": report.verdict,
        "findings": with_times(json!(report.findings)),
        "authority_checked": report.authority_checked,
        "keys_checked": report.keys_checked,
        "next_steps": next_steps(report),
        "authorities": report.authorities,
        "untrusted_authorities": report.untrusted_authorities,
        "exported": with_times(json!(report.exported)),
        "footage": with_times(json!(report.footage)),
        "gap_signers": report.gap_signers,
        "recorders": with_times(json!(report.recorders)),
        "chosen_recorder": report.chosen_recorder,
        "seekable": report.seekable,
    })
}

/// Turns keys such as `from_us` into `from`, in RFC 3339.
fn with_times(value: Value) -> Value {
    let field = |(key, value): (String, Value)| match key.strip_suffix("_us") {
        Some(name) => (name.to_owned(), json!(value.as_i64().map(|at| rfc3339(UnixMicros(at))))),
        None => (key, with_times(value)),
    };
    match value {
        Value::Array(items) => items.into_iter().map(with_times).collect(),
        Value::Object(fields) => Value::Object(fields.into_iter().map(field).collect()),
        other => other,
    }
}

impl ShowTime for Clock {
    fn at(&self, at: UnixMicros) -> String {
        self.full(at)
    }

    fn range(&self, from: UnixMicros, to: UnixMicros) -> String {
        self.show_range(from, to)
    }
}

pub(super) fn describe(report: &Report, file: &Path, bytes: u64, clock: &Clock) -> String {
    let mut facts = Table::new("");
    let mut fact = |name: &str, value: String| facts.row([cell(format!("{name:<8}")), cell(value)]);
    fact("file", format!("{}, {}", file.display(), human::bytes(bytes)));
    if !report.stream.is_empty() {
        fact("stream", report.stream.clone());
        let range = clock.show_range(UnixMicros(report.from_us), UnixMicros(report.to_us));
        fact("covers", format!("{range} ({})", clock.zone()));
    }
    let fragments = human::count(report.fragments, "fragment");
    let segments = human::count(report.segments, "segment");
    if report.masked.is_none() {
        fact("frames", format!("{} in {fragments} of {segments}", report.frames));
    }
    if let Some(offset) = report.clock_offset_us.map(ClockOffset).filter(|offset| offset.0 != 0) {
        fact("clock", format!("the recorder's clock was {offset}; times are the hub's"));
    }
    for head in &report.heads {
        fact("head", format!("{} after entry {} of {}", head.head, head.seq, head.origin));
    }
    for statement in statements(report, clock) {
        fact(statement.label, statement.text);
    }
    let mut text = facts.render(false);
    if !report.sources.is_empty() {
        text += "\nIn the file, but not from the site's recorder or a standby:\n";
        text += &sources(&report.sources, clock).render(false);
    }
    if !report.gaps.is_empty() {
        text += "\nRequested, but not in the file:\n";
        text += &gaps(report, clock).render(super::colours());
    }
    text.push('\n');
    let twice = report.conflicts.iter().map(|one| (UnixMicros(one.from_us), UnixMicros(one.to_us)));
    text += &recorded_twice(twice, clock);
    text += &frames_lost(&report.frames_lost, clock);
    // Writing to a string can't fail.
    for what in &report.unproven {
        let _ = writeln!(text, "unproven  {}", clean(what));
    }
    let findings: Vec<_> = report.findings.iter().take(FINDINGS_MAX).map(Finding::to_string).collect();
    for problem in report.problems.iter().filter(|problem| !findings.contains(problem)) {
        let _ = writeln!(text, "WRONG     {}", clean(problem));
    }
    if report.problems_more > 0 {
        let _ = writeln!(text, "          and {} more", report.problems_more);
    }
    for finding in report.findings.iter().take(FINDINGS_MAX) {
        let label = if !report.ok && finding.kind.fails(true) { "WRONG" } else { "note" };
        let range = clock.show_range(UnixMicros(finding.from_us), UnixMicros(finding.to_us));
        let _ = writeln!(text, "{label:<9} {range} {}", finding.kind.text());
    }
    if report.findings.len() > FINDINGS_MAX {
        let _ = writeln!(text, "          and {} more", report.findings.len() - FINDINGS_MAX);
    }
    for step in next_steps(report) {
        let _ = writeln!(text, "next      {step}");
    }
    text + &verdict_line(report) + "\n" + &left_out(report).unwrap_or_default()
}

/// The last line for an export that was made without a hub node.
fn left_out(report: &Report) -> Option<String> {
    let parts: Vec<_> = report.gaps.iter().filter(|gap| gap.state == "elsewhere").collect();
    let length = parts.iter().map(|gap| UnixMicros(gap.to_us).since(UnixMicros(gap.from_us))).sum();
    let place = clean(&parts.first()?.detail);
    Some(format!("INCOMPLETE  {} of the range couldn't be exported: {place}\n", human::duration(length)))
}

fn sources(parts: &[SourcedPeriod], clock: &Clock) -> Table {
    let mut table = Table::new("  ");
    for part in parts {
        let (from, to) = (UnixMicros(part.from_us), UnixMicros(part.to_us));
        let source = match part.source {
            OtherSource::Card => FootageSource::Card,
            OtherSource::Partner => FootageSource::Partner,
        };
        let what = source_description(source, part.time_error_us.map(u64::from));
        table.row([cell(clock.show_range(from, to)), number(human::duration(to.since(from))), cell(what)]);
    }
    table
}

fn gaps(report: &Report, clock: &Clock) -> Table {
    let gaps = &report.gaps;
    let mut table = Table::new("  ");
    let ends = gaps.first().zip(gaps.last());
    let one_day =
        ends.is_some_and(|(first, last)| clock.same_day(UnixMicros(first.from_us), UnixMicros(last.to_us)));
    for (gap, signer) in gaps.iter().zip(&report.gap_signers) {
        let (from, to) = (UnixMicros(gap.from_us), UnixMicros(gap.to_us));
        let show = |at| if one_day { clock.time(at) } else { clock.full(at) };
        let length = number(human::duration(to.since(from)));
        let what =
            gap.why_not_exported().map_or_else(|| span_description(&gap.state, gap.cause.as_deref()), cell);
        let word = match (signer, &report.exported) {
            (Some(signer), _) => format!(" (signed by {})", signer.name),
            (None, Some(_)) => " (the exporter's word)".to_owned(),
            (None, None) => String::new(),
        };
        let detail = format!("{}{word}", gap.detail);
        table.row([cell(show(from)), cell(show(to)), length, what, cell(detail.trim_start())]);
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_from_a_card_are_named_with_their_time_error() {
        let file = Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("../site-agent/serve/tests/released/1928378e/h264-aac.export.mp4");
        let (mut report, bytes) = check_with(&file, &Trust::default()).unwrap();
        assert!(!describe(&report, &file, bytes, &Clock::system()).contains("not from the site's"));
        report.sources.extend(SourcedPeriod::of(wire::OriginKind::Card, (0, 42_000_000), 500_000));
        let text = describe(&report, &file, bytes, &Clock::system());
        assert!(text.contains("42 s  from the camera's card, times within 0.5 s\n"), "{text}");
        let part = &to_json(&report, &file, bytes)["sources"][0];
        assert_eq!((&part["source"], &part["time_error_us"]), (&json!("card"), &json!(500_000)));
    }

    #[test]
    fn only_an_older_format_is_named_in_the_verdict() {
        for (release, format) in [("2be55a4", 1), ("1928378e", 2)] {
            let samples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../site-agent/serve/tests/released");
            let file = samples.join(release).join("h264-aac.export.mp4");
            let (report, bytes) = check_with(&file, &Trust::default()).unwrap();
            let (json, text) =
                (to_json(&report, &file, bytes), describe(&report, &file, bytes, &Clock::system()));
            assert_eq!((&json["intact"], &json["format"]), (&json!(true), &json!(format)));
            assert_eq!(json["verified"], false);
            let verdict = text.lines().last().unwrap();
            assert!(
                verdict.starts_with("intact, unsigned") && verdict.contains("format 1") == (format == 1),
                "{text}"
            );
        }
    }
}
