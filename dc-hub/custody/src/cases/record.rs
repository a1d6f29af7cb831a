//! An export as a record of the control log, and back. Pure.

use std::collections::BTreeMap;

use access::SecretHash;
use anyhow::{Context, bail};
use api::footage::{CaseLink, Job, JobState, REPORT_FILE};
use decide::NodeId;
use decide::control::cases::{CaseFile, CaseRecord, DESCRIPTION_BYTES_MAX, LinkRecord};
use serve::OwnCase;
use wire::TimeRange;

const MORE_IN_REPORT: &str = "and more, which are in the report";

pub(super) fn of_case(case: &OwnCase, me: NodeId) -> anyhow::Result<CaseRecord> {
    let OwnCase { job, secrets, kept_from } = case;
    let videos = job.files.iter().map(|file| {
        let sha256 = file.sha256.clone().with_context(|| format!("{} has no fingerprint", file.name))?;
        Ok(CaseFile { name: file.name.clone(), bytes: file.bytes, sha256 })
    });
    let report = job.report.iter().map(|report| {
        Ok(CaseFile { name: REPORT_FILE.to_owned(), bytes: report.bytes, sha256: report.sha256.clone() })
    });
    let copies = job
        .viewing_copies()
        .map(|copy| Ok(CaseFile { name: copy.name.clone(), bytes: copy.bytes, sha256: copy.sha256.clone() }));
    let others = job
        .still_files()
        .chain(job.cut_copy_files())
        .map(|file| Ok(CaseFile { name: file.name.clone(), bytes: file.bytes, sha256: file.sha256.clone() }));
    let links = job.links.iter().filter_map(|link| {
        let secret = secrets.iter().find(|secret| secret.link == link.number)?;
        Some(LinkRecord { has_ended: secret.has_ended, ..of_link(link, secret.hash, me) })
    });
    Ok(CaseRecord {
        description: description(job)?.into(),
        files: videos.chain(report).chain(copies).chain(others).collect::<anyhow::Result<_>>()?,
        links: links.collect(),
        kept_from: *kept_from,
        is_new: job.state != JobState::Done,
        ..CaseRecord::new(job.site.clone(), me, [me].into())
    })
}

pub(super) fn of_link(link: &CaseLink, hash: SecretHash, me: NodeId) -> LinkRecord {
    LinkRecord {
        number: link.number,
        hash,
        recipient: link.recipient.clone(),
        by: link.by.clone(),
        by_created: link.by_created_us,
        created: link.created_us,
        until: link.until_us,
        withdrawn: link.withdrawn_us,
        keeps_case: false,
        has_ended: false,
        uses: BTreeMap::from_iter((link.uses > 0).then_some((me, link.uses))),
        last_used: link.last_used_us,
    }
}

/// Shortens the lists of each file's check until it fits. The report has them whole.
fn description(job: &Job) -> anyhow::Result<String> {
    let mut job = Job { state: JobState::Done, progress: 1.0, links: Vec::new(), ..job.clone() };
    for listed in [usize::MAX, 32, 8, 2, 0] {
        for events in job.files.iter_mut().filter_map(|file| file.events.as_mut()) {
            events.complete &= events.listed.len() <= listed;
            events.listed.truncate(listed);
        }
        job.left_out.truncate(listed);
        // A part of them would give the rest of the video wrong times.
        job.files.iter_mut().filter(|file| file.times.len() > listed).for_each(|file| file.times.clear());
        for check in job.files.iter_mut().filter_map(|file| file.check.as_mut()) {
            check.gaps.truncate(listed);
            check.spans.truncate(listed);
            check.sources.truncate(listed);
            for lines in
                [&mut check.signers, &mut check.remarks].into_iter().filter(|lines| lines.len() > listed)
            {
                lines.truncate(listed);
                lines.push(MORE_IN_REPORT.to_owned());
            }
        }
        let text = serde_json::to_string(&job)?;
        if text.len() <= DESCRIPTION_BYTES_MAX {
            return Ok(text);
        }
    }
    bail!("its description has more than 64 KiB")
}

/// Without its copies.
pub(super) fn to_job(case: &CaseRecord) -> Option<Job> {
    let job: Job = serde_json::from_str(&case.description).ok()?;
    let kept_until_us = case.kept_until().unwrap_or(job.kept_until_us);
    Some(Job {
        links: case.links.iter().map(to_link).collect(),
        kept_until_us,
        deletion_waits: case.is_deleted,
        shared: case.is_shared.unwrap_or(job.shared),
        ..job
    })
}

/// The camera and the time of each video that is whole.
pub(super) fn footage(case: &CaseRecord) -> Vec<(String, TimeRange)> {
    let Some(job) = to_job(case) else { return Vec::new() };
    let whole = job.files.into_iter().filter(|file| !file.incomplete && file.stopped.is_none());
    whole
        .map(|file| {
            (
                file.camera,
                TimeRange::new(file.from_us.unwrap_or(job.from_us), file.to_us.unwrap_or(job.to_us)),
            )
        })
        .collect()
}

/// Who asked for the export.
pub(super) fn owner(case: &CaseRecord) -> String {
    #[derive(serde::Deserialize)]
    struct Owner {
        by: String,
    }
    serde_json::from_str(&case.description).map(|Owner { by }| by).unwrap_or_default()
}

pub(super) fn to_link(link: &LinkRecord) -> CaseLink {
    CaseLink {
        number: link.number,
        recipient: link.recipient.clone(),
        by: link.by.clone(),
        by_created_us: link.by_created,
        created_us: link.created,
        until_us: link.until,
        withdrawn_us: link.withdrawn,
        uses: link.uses.values().fold(0, |sum, uses| sum.saturating_add(*uses)),
        last_used_us: link.last_used,
    }
}

#[cfg(test)]
mod tests {
    use decide::control::cases::FILES_MAX;
    use serde_json::json;
    use serve::LinkSecret;
    use wire::UnixMicros;

    use super::*;

    fn case(cameras: usize, gaps: usize) -> OwnCase {
        let gap = json!({ "from_us": 1, "to_us": 2, "why": "the camera didn't answer" });
        let check = json!({
            "verdict": "verified", "signers": vec!["recorded: by shop-1"; gaps], "remarks": [], "gaps": vec![gap; gaps],
            "spans": [], "sources": [],
        });
        let file = json!({
            "name": "a.mp4", "camera": "a", "bytes": 5, "gaps": gaps, "sha256": "9c", "check": check,
            "times": vec![json!({ "position_ms": 0, "at_us": 0 }); gaps],
            "viewing_copy": { "name": "a_viewing-copy.mp4", "bytes": 4, "sha256": "7b" },
        });
        let link = json!({
            "number": 1, "recipient": "police", "by": "vera", "created_us": 8, "until_us": 700_000_000_000_i64,
            "uses": 3, "last_used_us": 9,
        });
        let job = json!({
            "id": "ab", "site": "shop-1", "streams": ["a/main"], "from_us": 0, "to_us": 1, "by": "vera", "created_us": 7,
            "state": "done", "detail": "", "progress": 1.0, "files": vec![file; cameras], "links": [link],
            "case": { "number": "7", "reason": "theft" }, "report": { "bytes": 2, "sha256": "aa" },
            "kept_until_us": 700_000_000_000_i64,
        });
        let secret =
            LinkSecret { hash: SecretHash::of("x"), job: "ab".to_owned(), link: 1, has_ended: false };
        OwnCase {
            job: serde_json::from_value(job).unwrap(),
            secrets: vec![secret],
            kept_from: Some(UnixMicros(7)),
        }
    }

    #[test]
    fn a_case_comes_back_from_its_record_as_it_was() {
        let case = case(2, 100);
        let record = of_case(&case, NodeId(1)).unwrap();
        assert_eq!(json!(to_job(&record)), json!(case.job));
        assert_eq!((record.files.len(), record.bytes(), record.is_new), (5, 20, false));
    }

    #[test]
    fn the_largest_case_fits_and_still_counts_its_gaps() {
        let record = of_case(&case(32, 100), NodeId(1)).unwrap();
        assert!(record.description.len() <= DESCRIPTION_BYTES_MAX && record.files.len() <= FILES_MAX);
        let file = to_job(&record).unwrap().files.pop().unwrap();
        assert!(file.times.is_empty());
        assert_eq!((file.gaps, file.check.unwrap().signers.pop().unwrap().as_str()), (100, MORE_IN_REPORT));
    }
}
