//! Verifies a file as it is on the disk, so that job and report say only what a recipient will find.

use std::io::{self, BufReader, Read};
use std::path::Path;

use api::footage::{BarSpan, BarState, FileCheck, FileGap, FileVerdict, FootageSource, SourcePeriod};
use api::status::human;
use archive::footage_files::{ExportFile, FootageKeys};
use media::proof::{
    DeclaredGap, FootageRole, OtherSource, Report, ShowTime, SourcedPeriod, Trust, Verdict, caveats,
    next_steps, statements, verify_export_with,
};
use playback::export::WITHHELD;
use ring::digest::{Context, SHA256, digest};
use wire::UnixMicros;
use wire::signing::Authority;

const BUFFER_BYTES: usize = 1 << 20;
/// Of each list in a job, which is stored and sent as a whole whenever it changes.
pub(super) const LISTED_MAX: usize = 100;
const SIGNER_LABELS: [&str; 4] = ["recorded", "received", "key", "exported"];

pub(super) struct Checked {
    pub(super) report: Report,
    pub(super) sha256: String,
}

/// SHA-256 rather than BLAKE3, because every operating system can compute it.
pub(super) fn sha256(bytes: &[u8]) -> String {
    hex::encode(digest(&SHA256, bytes))
}

struct Hashing {
    file: ExportFile,
    context: Context,
}

impl Read for Hashing {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read(buffer)?;
        self.context.update(&buffer[..count]);
        Ok(count)
    }
}

pub(super) fn sha256_of_file(keys: &FootageKeys, path: &Path) -> io::Result<String> {
    let mut hashing = Hashing { file: ExportFile::open(keys, path)?, context: Context::new(&SHA256) };
    io::copy(&mut hashing, &mut io::sink())?;
    Ok(hex::encode(hashing.context.finish()))
}

pub(super) fn read_back(keys: &FootageKeys, path: &Path, authority: Authority) -> io::Result<Checked> {
    let mut hashing = Hashing { file: ExportFile::open(keys, path)?, context: Context::new(&SHA256) };
    let trust = Trust { authority: (!authority.roots.is_empty()).then_some(authority), ..Trust::default() };
    let report = verify_export_with(BufReader::with_capacity(BUFFER_BYTES, &mut hashing), &trust);
    // A check that fails may not read to the end.
    io::copy(&mut hashing, &mut io::sink())?;
    Ok(Checked { report, sha256: hex::encode(hashing.context.finish()) })
}

pub(super) fn file_check(report: &Report, times: &impl ShowTime) -> FileCheck {
    let (mut signers, mut remarks) =
        (Vec::new(), Vec::from_iter(caveats(report).into_iter().map(str::to_owned)));
    remarks.extend(faults(report, times));
    remarks.extend(next_steps(report).into_iter().map(str::to_owned));
    for statement in statements(report, times) {
        match statement.label {
            "note" | "masked" => remarks.push(statement.text),
            label if SIGNER_LABELS.contains(&label) => signers.push(format!("{label}: {}", statement.text)),
            _ => {}
        }
    }
    let gap = |gap: &DeclaredGap| FileGap {
        from_us: UnixMicros(gap.from_us),
        to_us: UnixMicros(gap.to_us),
        why: describe_gap(gap),
    };
    let standby = report.footage.iter().filter(|part| part.role == FootageRole::Standby).map(|part| {
        BarSpan { from_us: UnixMicros(part.from_us), to_us: UnixMicros(part.to_us), state: BarState::Standby }
    });
    FileCheck {
        verdict: match report.verdict {
            Verdict::Verified => FileVerdict::Verified,
            Verdict::Unconfirmed => FileVerdict::Unconfirmed,
            Verdict::Unsigned | Verdict::Unchecked | Verdict::Masked => FileVerdict::Unsigned,
            Verdict::Failed => FileVerdict::Failed,
        },
        signers: shortened(signers),
        remarks: shortened(remarks),
        gaps: report.gaps.iter().take(LISTED_MAX).map(gap).collect(),
        spans: standby.take(LISTED_MAX).collect(),
        sources: report.sources.iter().take(LISTED_MAX).map(source_period).collect(),
    }
}

pub(super) fn source_period(period: &SourcedPeriod) -> SourcePeriod {
    SourcePeriod {
        from_us: UnixMicros(period.from_us),
        to_us: UnixMicros(period.to_us),
        source: match period.source {
            OtherSource::Card => FootageSource::Card,
            OtherSource::Partner => FootageSource::Partner,
        },
        time_error_us: period.time_error_us.map(u64::from),
    }
}

fn shortened(mut lines: Vec<String>) -> Vec<String> {
    if lines.len() > LISTED_MAX {
        let more = lines.split_off(LISTED_MAX).len();
        lines.push(format!("and {more} more, which are in the report"));
    }
    lines
}

/// What is wrong, which times that and lesser findings concern, and what isn't proven.
pub(super) fn faults(report: &Report, times: &impl ShowTime) -> Vec<String> {
    let found = report.findings.iter().map(|finding| {
        format!(
            "{}: {}",
            times.range(UnixMicros(finding.from_us), UnixMicros(finding.to_us)),
            finding.kind.text()
        )
    });
    let wrong = report.problems.iter().map(|problem| format!("wrong: {problem}"));
    let more = (report.problems_more > 0).then(|| format!("wrong: {} more", report.problems_more));
    wrong
        .chain(more)
        .chain(found)
        .chain(report.unproven.iter().map(|what| format!("not proven: {what}")))
        .collect()
}

pub(super) fn describe_gap(gap: &DeclaredGap) -> String {
    if gap.state == WITHHELD {
        return "recorded, but stored together with footage that the exporter may not see".to_owned();
    }
    let cause = gap.cause.as_deref().map(human::describe_cause);
    let what = match (gap.state.as_str(), cause) {
        ("gap", cause) => cause.unwrap_or_else(|| human::describe_cause("unspecified")),
        ("at_site", _) => "recorded, but only at the site".to_owned(),
        ("elsewhere", _) => "on a hub node that was down".to_owned(),
        (state, Some(cause)) => format!("{}: {cause}", state.replace('_', " ")),
        (state, None) => state.replace('_', " "),
    };
    let what = gap.why_not_exported().map_or(what, str::to_owned);
    if gap.detail.is_empty() { what } else { format!("{what} ({})", gap.detail) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fingerprint_is_of_the_whole_file_even_if_the_check_stops_early() {
        let (file, content) = (tempfile::NamedTempFile::new().unwrap(), vec![0; 3 * BUFFER_BYTES]);
        std::fs::write(file.path(), &content).unwrap();
        let checked = read_back(&FootageKeys::default(), file.path(), Authority::default()).unwrap();
        assert_eq!((checked.report.verdict, checked.sha256), (Verdict::Failed, sha256(&content)));
        assert!(sha256(b"abc").starts_with("ba7816bf8f01cfea"));
    }
}
