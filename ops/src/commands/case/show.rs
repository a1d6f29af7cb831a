//! Cases as text.

use api::footage::{CaseLink, CutCopy, ExportList, ExportedFile, FileVerdict, Job, JobState, REPORT_FILE};

use crate::client::clean;
use crate::commands::table::{Cell, Table, Tone, cell, number};
use crate::commands::time::Clock;
use crate::commands::{colours, human, left_out};

pub(super) fn list(cases: &ExportList, clock: &Clock) -> String {
    let mut table = Table::with_heading(&["case", "export", "site", "footage", "by", "state", ">open links"]);
    for job in &cases.exports {
        table.row([
            cell(job.case.as_ref().map_or("", |case| case.number.as_str())),
            cell(&job.id),
            cell(job.site_title()),
            cell(clock.show_range(job.from_us, job.to_us)),
            cell(&job.by),
            state(job),
            number(
                job.links
                    .iter()
                    .filter(|link| link.withdrawn_us.is_none() && link.until_us > clock.now)
                    .count(),
            ),
        ]);
    }
    let text = if cases.exports.is_empty() { "no cases\n".to_owned() } else { table.render(colours()) };
    let down = cases.nodes_down.iter().map(|node| format!("{} can't be asked for its cases\n", clean(node)));
    text + &down.collect::<String>()
}

fn state(job: &Job) -> Cell {
    match job.state {
        _ if job.deletion_waits => cell("deleted; see `holdfast deletions`").tone(Tone::Bad),
        JobState::Waiting if job.detail.is_empty() => cell("waiting"),
        JobState::Waiting => cell(format!("waiting: {}", job.detail)),
        JobState::Running => cell(format!("running, {:.0} %", job.progress * 100.0)),
        JobState::Done if job.files.iter().any(ExportedFile::has_failed) => {
            cell("done, but a file is NOT ok").tone(Tone::Bad)
        }
        JobState::Done if job.is_incomplete() => cell("INCOMPLETE").tone(Tone::Bad),
        JobState::Done => cell("done"),
        JobState::Failed => cell(format!("failed: {}", job.detail)).tone(Tone::Bad),
    }
}

pub(super) fn case(job: &Job, clock: &Clock) -> String {
    let mut facts = Table::new("");
    let mut fact = |name: &str, value: Cell| facts.row([cell(name), value]);
    if let Some(case) = &job.case {
        fact("case", cell(format!("{}: {}", case.number, case.reason)));
    }
    fact("export", cell(format!("{}, by {}", job.id, job.exported_by.as_ref().unwrap_or(&job.by))));
    fact("footage", cell(format!("{}, {}", job.site_title(), clock.show_range(job.from_us, job.to_us))));
    fact("state", state(job));
    fact("kept", cell(format!("until {}", clock.minute(job.kept_until_us))));
    if let Some(copies) = &job.copies {
        let store = copies.store.then_some("the object store");
        let places: Vec<_> = store.into_iter().chain(copies.nodes.iter().map(String::as_str)).collect();
        fact(
            "copies",
            if places.is_empty() { cell("NONE").tone(Tone::Bad) } else { cell(places.join(", ")) },
        );
    }
    let hold = match &job.hold {
        Some(hold) => format!("{}, placed until {}", hold.numbers(), clock.minute(hold.until_us)),
        None => "none was placed with it, so the recordings may expire".to_owned(),
    };
    fact("hold", cell(hold));
    job.authorities.iter().for_each(|fingerprint| fact("authority", cell(fingerprint)));
    let mut text = facts.render(colours());
    if !job.left_out.is_empty() {
        text += &format!("\n{}", left_out::describe(&job.left_out, clock));
    }
    for part in job.parts() {
        let mut own = job.files.iter().filter(|file| part.has(file)).peekable();
        if own.peek().is_none() && job.state == JobState::Done {
            text += &format!("\n{} has no file: {}\n", clean(&job.part_title(&part)), job.why_no_file(&part));
        }
        text.extend(own.map(|one| file(job, one, clock)));
        text.extend(job.cut_copy_of(&part).map(|copy| cut_copy(copy, clock)));
    }
    for still in job.still_files() {
        text += &format!("\n{}\n  SHA-256  {}\n", clean(&still.name), clean(&still.sha256));
    }
    if let Some(report) = &job.report {
        text += &format!("\n{REPORT_FILE}\n  SHA-256  {}\n", clean(&report.sha256));
    }
    if !job.links.is_empty() {
        text += &format!("\n{}", links(&job.links, clock).render(colours()));
    }
    text
}

/// Returns whether the case is complete.
pub(super) fn tell_if_incomplete(job: &Job) -> bool {
    if job.is_incomplete() {
        eprintln!(
            "holdfast: the case is incomplete; `holdfast case show {}` says what it lacks",
            clean(&job.id)
        );
    } else if job.files.iter().any(|file| file.stand_in.is_some()) {
        eprintln!(
            "note: some of it is only in another stream than the main one; if the site has that and can send it later, make the \
             case again then"
        );
    }
    !job.is_incomplete()
}

fn cut_copy(copy: &CutCopy, clock: &Clock) -> String {
    let period = clock.show_range(copy.from_us, copy.to_us);
    let Some(file) = &copy.file else {
        let why = clean(copy.no_file.as_deref().unwrap_or_default());
        return format!("\nno cut copy of {}, {period}, could be made: {why}\n", clean(&copy.camera));
    };
    let mut facts = Table::new("  ");
    facts.row([cell("cut copy"), cell(period)]);
    facts.row([cell("SHA-256"), cell(&file.sha256)]);
    facts.row([cell("note"), cell(CutCopy::NOTE)]);
    format!("\n{}, {}\n{}", clean(&file.name), human::bytes(file.bytes), facts.render(colours()))
}

fn file(job: &Job, file: &ExportedFile, clock: &Clock) -> String {
    let mut facts = Table::new("  ");
    let mut fact = |name: &str, value: Cell| facts.row([cell(name), value]);
    fact("camera", cell(job.camera_title(&file.camera)));
    if let Some(clip) = file.clip.and_then(|index| job.clips.get(index)) {
        fact("clip", cell(format!("{} {}", clock.show_range(clip.from_us, clip.to_us), clip.note)));
    }
    file.stand_in_note().iter().for_each(|note| fact("stream", cell(note)));
    file.sha256.iter().for_each(|sha256| fact("SHA-256", cell(sha256)));
    if let Some(check) = &file.check {
        let verdict = match check.verdict {
            FileVerdict::Verified => cell("verified").tone(Tone::Good),
            FileVerdict::Unconfirmed => cell("intact, not confirmed by a hub"),
            FileVerdict::Unsigned if job.masking.is_some() => cell("masked copy, not the original"),
            FileVerdict::Unsigned => cell("intact, unsigned"),
            FileVerdict::Failed => cell("NOT ok").tone(Tone::Bad),
        };
        fact("check", verdict);
        fact("gaps", cell(check.gaps.len().max(file.gaps).to_string()));
        check.remarks.iter().for_each(|remark| fact("note", cell(remark)));
    }
    if let Some(copy) = &file.viewing_copy {
        fact("viewing copy", cell(format!("{}, {}; not evidence", copy.name, human::bytes(copy.bytes))));
    }
    file.no_viewing_copy.iter().for_each(|why| fact("viewing copy", cell(format!("none: {why}"))));
    file.stopped.iter().for_each(|why| fact("note", cell(format!("it ends early: {why}"))));
    if file.incomplete {
        fact("note", cell("INCOMPLETE").tone(Tone::Bad));
    }
    format!("\n{}, {}\n{}", clean(&file.name), human::bytes(file.bytes), facts.render(colours()))
}

fn links(links: &[CaseLink], clock: &Clock) -> Table {
    let mut table = Table::with_heading(&[">link", "for", "by", "state", ">uses", "last used"]);
    for link in links {
        let state = match link.withdrawn_us {
            Some(at) => format!("withdrawn {}", clock.minute(at)),
            None if link.until_us <= clock.now => format!("ended {}", clock.minute(link.until_us)),
            None => format!("until {}", clock.minute(link.until_us)),
        };
        let used = link.last_used_us.map(|at| clock.minute(at)).unwrap_or_default();
        table.row([
            number(link.number),
            cell(&link.recipient),
            cell(&link.by),
            cell(state),
            number(link.uses),
            cell(used),
        ]);
    }
    table
}
