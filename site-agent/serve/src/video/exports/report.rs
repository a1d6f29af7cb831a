//! The printable report of an export. Pure.

use std::time::Duration;

use api::footage::{CaseStill, CutCopy, ExportedFile, Job, LeftOut, ViewingCopy};
use api::status::human;
use media::proof::{Report, ShowTime, Verdict, caveats, next_steps, statements, verdict_line};
use wire::UnixMicros;
use wire::time::ClockOffset;

use super::check::{describe_gap, faults, source_period};
use super::markup::{MORE_EVENTS, Page, title};
use super::times::LocalTimes;
use crate::http::html;

const HOW_TO_CHECK: &str = "\
<h2>How to check it</h2>
<ol>
<li>Ask the sender for the fingerprint of the authority in another way than you got these files, for example by telephone.
Whoever could replace the files could replace this page too.</li>
<li>Open <code>verify.html</code> in a browser, and give it a video and that fingerprint. It needs no network. Or run
<code>holdfast verify FILE --fingerprint FINGERPRINT</code>. With a fresh <code>ca.pem</code> from the sender instead of the
fingerprint, the check also knows which machines have been revoked since. Only the result “verified” proves the source.</li>
<li>To see that a copy is the file that was handed over, compare its SHA-256 with the one above, which is also in the sender's
audit log: <code>certutil -hashfile FILE SHA256</code> on Windows, <code>shasum -a 256 FILE</code> elsewhere.</li>
</ol>
<p>A signature shows which machine recorded these pictures, and that they have not been changed since. It does not show that the
camera saw what was really there, or that a clock was right.</p>
";

pub(super) const INCOMPLETE: &str =
    "Incomplete: it lacks footage of the requested time that was recorded, or may have been.";

/// A line for each time that a job's files lack.
fn left_out(job: &Job, times: &LocalTimes) -> Vec<String> {
    let line = |one: &LeftOut| {
        format!("{}, {}: {}", job.camera_title(&one.camera), times.range(one.from_us, one.to_us), one.why)
    };
    job.left_out.iter().map(line).collect()
}

pub(super) struct ReportedFile {
    pub(super) file: ExportedFile,
    pub(super) report: Report,
}

pub(super) fn report(job: &Job, files: &[ReportedFile], authorities: &[String]) -> String {
    let (mut page, times) = (Page::default(), LocalTimes::of(job));
    page.markup("<table>\n");
    summary(&mut page, job, &times);
    page.fact("Exported by", job.exported_by.as_ref().unwrap_or(&job.by));
    page.fact("Ordered at", &times.at(job.created_us));
    if let Some(recorder) = &job.recorder {
        page.fact("Chosen recorder", recorder);
    }
    if let Some(hold) = &job.hold {
        page.fact(
            "Hold",
            &format!("number {} was placed, until {}", hold.numbers(), times.at(hold.until_us)),
        );
    }
    page.code_fact("Export", &job.id);
    authorities.iter().for_each(|fingerprint| page.authority(fingerprint));
    page.markup("</table>\n");
    if !job.left_out.is_empty() {
        page.warning(INCOMPLETE);
        page.list("Left out", &left_out(job, &times));
    }
    for part in job.parts() {
        let camera = job.part_title(&part);
        let mut own = files.iter().filter(|one| part.has(&one.file)).peekable();
        if own.peek().is_none() {
            page.warning(&format!("{camera} has no file: {}.", job.why_no_file(&part)));
        }
        own.flat_map(|one| warnings(&camera, one)).for_each(|text| page.warning(&text));
        if let Some(why) = job.cut_copy_of(&part).and_then(|copy| copy.no_file.as_ref()) {
            page.warning(&format!("{camera} has no cut copy with the time that an original lacks: {why}."));
        }
    }
    files.iter().for_each(|one| file_section(&mut page, job, one, &times));
    job.cut_copies.iter().for_each(|copy| cut_copy_section(&mut page, job, copy, &times));
    let still = |still: &CaseStill| {
        let what = match &still.file {
            Some(file) => format!("{}, SHA-256 {}", file.name, file.sha256),
            None => format!("none could be made: {}", still.no_file.as_deref().unwrap_or_default()),
        };
        format!("{}, {}: {what}", job.camera_title(&still.moment.camera), times.at(still.moment.at_us))
    };
    page.list("Stills, which have no proof", &Vec::from_iter(job.stills.iter().map(still)));
    page.markup(HOW_TO_CHECK);
    if job.masking.is_some() {
        page.element("p", "For this masked copy, add --masked to the command. Its signature shows who masked it, not who recorded it.");
    }
    html::document(&format!("{}: report", title(job)), page.html())
}

fn summary(page: &mut Page, job: &Job, times: &LocalTimes) {
    if let Some(case) = &job.case {
        page.fact("Reason", &case.reason);
    }
    page.fact("Site", &job.site_title());
    page.fact(
        "Cameras",
        &job.streams.iter().map(|stream| job.camera_title(stream.camera())).collect::<Vec<_>>().join(", "),
    );
    page.fact("Requested", &times.range(job.from_us, job.to_us));
    page.fact("Time zone", times.zone_name());
}

/// The line for terminals aligns its first words with spaces, which HTML folds.
fn verdict(report: &Report) -> String {
    let line = verdict_line(report);
    line.split_once("  ")
        .map_or_else(|| line.clone(), |(first, rest)| format!("{first}: {}", rest.trim_start()))
}

/// What a reader must not overlook.
fn warnings(camera: &str, ReportedFile { file, report }: &ReportedFile) -> Vec<String> {
    let verdict = (report.verdict != Verdict::Verified || !caveats(report).is_empty())
        .then(|| format!("{camera}: {}", self::verdict(report)));
    let incomplete = file.incomplete.then(|| format!("{camera}, {}: incomplete.", file.name));
    let stopped = file.stopped.as_ref().map(|why| format!("{camera}: the file ends early: {why}."));
    let stand_in = file.stand_in_note().map(|note| format!("{camera}, {}: {note}", file.name));
    [stand_in, verdict, incomplete, stopped].into_iter().flatten().collect()
}

fn cut_copy_section(page: &mut Page, job: &Job, copy: &CutCopy, times: &LocalTimes) {
    let Some(file) = &copy.file else { return };
    page.markup("<table>\n<thead><tr><th colspan=\"2\">");
    page.element("h2", &format!("Cut copy of camera {}", job.camera_title(&copy.camera)));
    page.markup("</th></tr></thead>\n");
    page.code_fact("File", &file.name);
    page.code_fact("SHA-256", &file.sha256);
    page.fact("Period", &times.range(copy.from_us, copy.to_us));
    page.fact("Note", &format!("{} To check it, add --masked to the command.", CutCopy::NOTE));
    page.markup("</table>\n");
}

fn file_section(
    page: &mut Page,
    job: &Job,
    ReportedFile { file, report }: &ReportedFile,
    times: &LocalTimes,
) {
    let range = |from, to| times.range(UnixMicros(from), UnixMicros(to));
    let period = |from, to| {
        format!("{}, {}", range(from, to), human::duration(UnixMicros(to).since(UnixMicros(from))))
    };
    // In the table's head, so that it is repeated on each printed page.
    page.markup("<table>\n<thead><tr><th colspan=\"2\">");
    let clip = job.parts().find(|part| part.clip.is_some() && part.has(file));
    page.element(
        "h2",
        &clip.map_or_else(
            || format!("Camera {}", job.camera_title(&file.camera)),
            |clip| job.part_title(&clip),
        ),
    );
    page.markup("</th></tr></thead>\n");
    if let Some(clip) = clip {
        page.fact("Requested", &times.range(clip.range.start, clip.range.end));
        if !clip.note.is_empty() {
            page.fact("Sender's note", clip.note);
        }
    }
    page.code_fact("File", &file.name);
    page.fact("Size", &format!("{} ({} bytes)", human::bytes(file.bytes), file.bytes));
    page.code_fact("SHA-256", file.sha256.as_deref().unwrap_or_default());
    if !report.stream.is_empty() {
        page.fact("Covers", &period(report.from_us, report.to_us));
        page.fact("Frames", &report.frames.to_string());
        page.fact(
            "Gaps",
            &if report.gaps.is_empty() { "none".to_owned() } else { report.gaps.len().to_string() },
        );
    }
    if let Some(offset) = report.clock_offset_us.map(ClockOffset).filter(|offset| offset.0 != 0) {
        page.fact("Clock", &format!("the recorder's clock was {offset}; times are the hub's"));
    }
    // The case and the authority are at the top.
    for statement in statements(report, times).iter().filter(|one| !matches!(one.label, "case" | "authority"))
    {
        let (initial, rest) = statement.label.split_at_checked(1).unwrap_or_default();
        page.fact(&(initial.to_ascii_uppercase() + rest), &statement.text);
    }
    page.fact("Sender's check", &verdict(report));
    next_steps(report).into_iter().for_each(|step| page.fact("Next step", step));
    if let Some(copy) = &file.viewing_copy {
        let ViewingCopy { name, sha256, .. } = copy;
        page.fact(
            "Viewing copy",
            &format!("{name}, SHA-256 {sha256}. It is converted to H.264 for watching, and is not evidence."),
        );
    }
    file.no_viewing_copy.iter().for_each(|why| page.fact("Viewing copy", &format!("none: {why}")));
    page.markup("</table>\n");
    let gaps = report.gaps.iter().enumerate().map(|(index, gap)| {
        let word = match report.gap_signers.get(index).and_then(Option::as_ref) {
            Some(signer) => format!("signed by {}", signer.name),
            None => "stated by the exporter".to_owned(),
        };
        format!("{}: {}; {word}", period(gap.from_us, gap.to_us), describe_gap(gap))
    });
    page.list("Requested, but not in the file", &Vec::from_iter(gaps));
    let sources = report.sources.iter().map(source_period).map(|part| {
        let error = part.time_error_us.map(|us| human::duration(Duration::from_micros(us)));
        let error = error.map(|error| format!(", times within {error}")).unwrap_or_default();
        format!("{}: {}{error}", period(part.from_us.0, part.to_us.0), part.source.description())
    });
    page.list("Not from the site's recorder or a standby", &Vec::from_iter(sources));
    page.list(
        "Recorded twice",
        &Vec::from_iter(report.conflicts.iter().map(|one| period(one.from_us, one.to_us))),
    );
    let lost = report.frames_lost.iter().map(|(from, to)| period(from.0, to.0));
    page.list("Frames of the camera were lost; the picture may be damaged", &Vec::from_iter(lost));
    page.list("Findings", &faults(report, times));
    if let Some(events) = &file.events {
        let listed = events.listed.iter().map(|event| format!("{}: {}", times.at(event.at_us), event.text));
        let more = (!events.complete).then(|| MORE_EVENTS.to_owned());
        page.list("Events, which have no proof", &Vec::from_iter(listed.chain(more)));
    }
}

#[cfg(test)]
mod tests {
    use media::proof::DeclaredGap;
    use serde_json::json;

    use super::*;

    #[test]
    fn a_report_says_what_is_missing_or_wrong_and_typed_text_stays_text() {
        let noon = 1_795_086_000_000_000_i64;
        let file = json!({ "name": "a.mp4", "camera": "till-1", "bytes": 5, "gaps": 1, "sha256": "9c41" });
        let job: Job = serde_json::from_value(json!({
            "id": "ab", "site": "shop-1", "streams": ["till-1/main", "yard/main"], "from_us": noon,
            "to_us": noon + 60_000_000, "by": "<b>vera", "created_us": noon, "state": "done", "detail": "",
            "progress": 1.0, "files": [file], "time_zone": "Europe/Berlin",
            "names": { "site": "Köln <Süd>", "cameras": { "till-1": "Kasse" } },
            "case": { "number": "</title><script>", "reason": "a & \"b\" <img>" },
        }))
        .unwrap();
        let gap = DeclaredGap {
            from_us: noon + 7_000_000,
            to_us: noon + 9_000_000,
            state: "gap".to_owned(),
            cause: Some("camera_down".to_owned()),
            detail: "<i>".to_owned(),
        };
        let failed =
            Report { gaps: vec![gap], problems: vec!["a frame differs".to_owned()], ..Report::default() };
        let page = report(&job, &[ReportedFile { file: job.files[0].clone(), report: failed }], &[]);
        for part in [
            "2026-11-19 12:00:07.000 to 12:00:09.000 CET (UTC+01:00), 2.0 s: camera down (&lt;i&gt;); stated by the exporter",
            "<p class=\"warning\">Kasse (till-1): NOT ok",
            "Köln &lt;Süd&gt; (shop-1)",
            "<p class=\"warning\">yard has no file: the exporter had no footage",
            "wrong: a frame differs",
            "<code>9c41</code>",
            "a &amp; &quot;b&quot; &lt;img&gt;",
        ] {
            assert!(page.contains(part), "{part} isn't in {page}");
        }
        assert!(!page.contains("<script") && !page.contains("<b>vera"), "{page}");
    }
}
