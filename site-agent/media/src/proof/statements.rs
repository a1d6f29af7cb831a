//! What a report says about signers, in words. The texts contain what users and the file's author wrote, unescaped.

use wire::UnixMicros;

use super::boxes::VIEWING_COPY;
use super::report::{FindingKind, FootageRole, Report, Signatory, SignatoryKind, SignedFootage, Verdict};
use super::{ClockFinding, DeclaredRecorder, Masked, ProofDocument, RecorderKind};

/// Writes times, with their zone.
pub trait ShowTime {
    fn at(&self, at: UnixMicros) -> String;
    fn range(&self, from: UnixMicros, to: UnixMicros) -> String;
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Statement {
    /// `masked`, `original`, `device`, `clock`, `recorded`, `received`, `key`, `recorder`, `exported`, `case`, `authority` or `note`.
    pub label: &'static str,
    pub text: String,
}

/// Who recorded, received and exported the footage. Findings are not among them.
pub fn statements(report: &Report, times: &impl ShowTime) -> Vec<Statement> {
    let mut all = Vec::new();
    let mut say = |label, text| all.push(Statement { label, text });
    let range = |from, to| times.range(UnixMicros(from), UnixMicros(to));
    if let Some(Masked { masking, original_check }) = &report.masked {
        let what = if masking["mode"] == "hide" {
            "what is inside its boxes"
        } else {
            "all but what is inside its boxes"
        };
        say(
            "masked",
            format!("it hides {what}, of which it has {}", masking["masks"].as_array().map_or(0, Vec::len)),
        );
        say("original", format!("by its maker's check, {original_check}"));
    }
    for part in &report.other_devices {
        let (when, found, expected) = (range(part.from_us, part.to_us), &part.found, &part.expected);
        say(
            "device",
            format!("{when}: from ANOTHER DEVICE, with the serial number {found} instead of {expected}"),
        );
    }
    for part in &report.clock {
        say("clock", format!("{}: {}", range(part.from_us, part.to_us), part.describe(|at| times.at(at))));
    }
    for footage in &report.footage {
        say("recorded", format!("{}: {}", range(footage.from_us, footage.to_us), recorded_by(footage)));
        say("received", received_by(footage, times));
    }
    let mut keys = Vec::new();
    // The key in any other file may be a thief's, and whoever copied it to --recorder-key would prove that file with itself.
    let proven = report.footage.iter().filter(|_| report.verdict == Verdict::Verified);
    for signer in proven.filter_map(|footage| footage.signer.as_ref()) {
        if let Some(key) = signer.key.as_ref().filter(|key| !keys.contains(key)) {
            say("key", format!("{key} of {}", signer.name));
            keys.push(key);
        }
    }
    if report.recorders.len() > 1 || report.chosen_recorder.is_some() {
        for recorder in &report.recorders {
            say("recorder", format!("{}: {}", range(recorder.from_us, recorder.to_us), run(recorder)));
        }
    }
    if let Some(exported) = &report.exported {
        let at = exported.at_us.map(|at| format!("{} ", times.at(UnixMicros(at)))).unwrap_or_default();
        let user = exported.user.as_ref().map(|user| format!("by {user} ")).unwrap_or_default();
        say("exported", format!("{at}{user}at {}", machine(&exported.signer)));
        if let Some(case) = &exported.case {
            say("case", format!("{}: {}", case.number, case.reason));
        }
        if exported.signer.revoked {
            say(
                "note",
                "the exporter's key has been revoked, so who exported it and when is not proven".to_owned(),
            );
        }
    }
    for root in &report.authorities {
        say("authority", root.clone());
    }
    for root in &report.untrusted_authorities {
        let advice = "ask the operator for the fingerprint again; giving this one instead proves nothing";
        say("note", format!("the file names the authority {root}, which isn't what was given: {advice}"));
    }
    if !report.authority_checked && !report.authorities.is_empty() {
        let note = "the names above are only what the file says until each fingerprint is compared with the installation's";
        say("note", note.to_owned());
    }
    all
}

/// The result in one line. It begins with `verified`, `intact, not confirmed by a hub`, `intact, authority not checked`,
/// `intact, signer not checked`, `intact, unsigned`, `masked copy` or `NOT ok`.
pub fn verdict_line(report: &Report) -> String {
    let older_format = report.format.filter(|format| *format < ProofDocument::FORMAT);
    let line = match (report.verdict, older_format) {
        (Verdict::Failed, _) => return failure(report),
        (Verdict::Masked, _) => {
            let maker = if report.is_proven_copy() {
                "a machine of this installation"
            } else if report.authority_checked {
                "a site's machine, which no hub vouches for,"
            } else {
                "its maker, who wasn't checked,"
            };
            format!("masked copy, not the original: it is unchanged since {maker} signed it")
        }
        (_, Some(format)) => format!(
            "intact, unsigned: pictures and sound match their recorded checksums; the older format {format} proves no more"
        ),
        (Verdict::Unsigned, None) => {
            let part = if report.exported.is_some() { "some or all of it" } else { "it" };
            format!(
                "intact, unsigned: every fragment matches its recorded checksum, but nothing proves who recorded {part}"
            )
        }
        (Verdict::Unchecked, None) if report.keys_checked => {
            "intact, authority not checked: every fragment is as the recorder's key signed it, but the names are unproven"
                .to_owned()
        }
        (Verdict::Unchecked, None) => {
            "intact, signer not checked: every fragment matches its recorded checksum".to_owned()
        }
        (Verdict::Unconfirmed, None) => {
            "intact, not confirmed by a hub: every fragment is as a present or former machine of this installation signed it"
                .to_owned()
        }
        (Verdict::Verified, None) if report.keys_checked => {
            "verified  every fragment is as the recorder's key signed it".to_owned()
        }
        (Verdict::Verified, None) => {
            "verified  every fragment is as a machine of this installation signed it and its hub received it".to_owned()
        }
    };
    caveats(report).into_iter().fold(line, |line, caveat| line + "; " + caveat)
}

/// How to prove what the verdict leaves open.
pub fn next_steps(report: &Report) -> Vec<&'static str> {
    let is_signed = report.ok && report.verdict != Verdict::Unsigned;
    let lacks_hub = is_signed && !report.is_confirmed();
    let steps = [
        (
            report.verdict == Verdict::Unsigned,
            "nothing can add a signature afterwards: export the same range at the site and at the hub, and compare the heads",
        ),
        (
            is_signed && !report.authority_checked,
            "to prove who signed it, give --ca or --fingerprint; the operator gets both from `holdfast ca`",
        ),
        (
            lacks_hub && report.masked.is_none(),
            "to get the hub's receipts, export it again once the site has reached its hub",
        ),
        (lacks_hub && report.masked.is_some(), "to get the hub's signature, make the copy at the hub"),
        (
            lacks_hub,
            "or ask the operator for a fresh ca.pem and the key of the site's own recorder, and give both, with --ca and --recorder-key",
        ),
        (
            report.intact && report.has(FindingKind::Revoked),
            "only the operator knows whether the revoked machine was stolen or replaced; see \"After a replacement\" in the manual",
        ),
    ];
    steps.into_iter().filter_map(|(applies, step)| applies.then_some(step)).collect()
}

/// What a reader has to know about a file that hasn't failed.
pub fn caveats(report: &Report) -> Vec<&'static str> {
    let any = |is: fn(&SignedFootage) -> bool| report.footage.iter().any(is);
    let clock_was = |state| report.clock.iter().any(|part| part.state == state);
    let caveats = [
        (!report.other_devices.is_empty(), "some or all of it is from another device than the camera"),
        (clock_was(ClockFinding::Measured), "some or all of it is dated by a wrong clock"),
        (clock_was(ClockFinding::Unknown), "the true time of some or all of it is unknown"),
        (report.has(FindingKind::Revoked), "a revoked key signed a part"),
        (report.has(FindingKind::Foreign), "a part is signed under another authority"),
        (any(|part| part.role == FootageRole::OtherSite), "another site signed a part"),
        (
            report.verdict != Verdict::Unconfirmed && any(|part| part.received.is_none()),
            "no hub confirms some or all of it",
        ),
        (
            report.keys_checked
                && any(|part| part.received.is_none() && part.signer.as_ref().is_some_and(|one| one.revoked)),
            "a REVOKED key signed a part, which counts only on your word that its machine was never stolen",
        ),
        (
            any(|part| part.received.as_ref().is_some_and(|one| one.late)),
            "some or all of it reached the hub late",
        ),
        (
            any(|part| part.received.as_ref().is_some_and(|one| one.early)),
            "some or all of it is dated after it reached the hub",
        ),
        (report.has(FindingKind::LeftOut), "recorded footage is left out"),
        (report.has(FindingKind::Repeated), "some footage is in the file twice"),
    ];
    caveats.into_iter().filter_map(|(applies, caveat)| applies.then_some(caveat)).collect()
}

fn failure(report: &Report) -> String {
    if report.problems.first().is_some_and(|problem| problem == VIEWING_COPY) {
        return format!("NOT ok    {VIEWING_COPY}");
    }
    let count = report.problems.len() + report.problems_more;
    let hint = if report.stream.is_empty() { "; was this file made by `holdfast export`?" } else { "" };
    format!("NOT ok    {count} problem{}{hint}", if count == 1 { "" } else { "s" })
}

fn recorded_by(footage: &SignedFootage) -> String {
    let signer = footage.signer.as_ref().map(machine).unwrap_or_default();
    match footage.role {
        role if footage.recovered && role != FootageRole::Unsigned => {
            format!("entered later by {signer}, from a file that it found on its disk")
        }
        FootageRole::Recorder => format!("by the recorder of {signer}"),
        FootageRole::Standby => format!("by the standby on {signer}"),
        FootageRole::Salvage => {
            format!("received by the hub, not signed by the recorder; signed by {signer}")
        }
        FootageRole::OtherSite => {
            format!("by {signer}, as a partner or host, not by the site's own recorder")
        }
        FootageRole::Unsigned => "unsigned".to_owned(),
    }
}

fn received_by(footage: &SignedFootage, times: &impl ShowTime) -> String {
    let Some(received) = &footage.received else { return "not confirmed by a hub".to_owned() };
    let (first, last) = (UnixMicros(received.first_us), UnixMicros(received.last_us));
    let when = match footage.role {
        // It waits for the recorder before it signs.
        FootageRole::Salvage => format!("no later than {}", times.at(last)),
        _ if first == last => times.at(first),
        _ => times.range(first, last),
    };
    let is_revoked = footage.signer.as_ref().is_some_and(|signer| signer.revoked);
    let before = if is_revoked { ", before it knew of the key's revocation" } else { "" };
    let late = if received.late { ", LATE: more than 2 minutes after it was recorded" } else { "" };
    let early = if received.early { ", EARLY: more than 2 minutes before its own date" } else { "" };
    format!("{when}: by {}{before}{late}{early}", machine(&received.by))
}

fn machine(signer: &Signatory) -> String {
    let kind = match signer.kind {
        SignatoryKind::Site => "site",
        SignatoryKind::Node => "hub node",
    };
    let doubt = match (&signer.authority, signer.revoked) {
        (None, _) => " (so it claims: the authority doesn't know it)",
        (Some(_), true) => " (key revoked)",
        (Some(_), false) => "",
    };
    format!("{kind} {}{doubt}", signer.name)
}

fn run(recorder: &DeclaredRecorder) -> String {
    let kind = match recorder.kind {
        RecorderKind::Site => "site",
        RecorderKind::Standby => "standby",
        RecorderKind::Partner => "partner",
        RecorderKind::Card => "card",
    };
    let machine = recorder.machine.as_ref().map(|machine| format!(" {machine}")).unwrap_or_default();
    format!("{kind}{machine}, run {}{}", recorder.origin, if recorder.chosen { ", chosen" } else { "" })
}
