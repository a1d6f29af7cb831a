//! Which records count as an action.
//!
//! A record names the operation of the API, and one thing can be done through several. They are put together when the log is
//! searched, since stored records never change.

use crate::record::{Outcome, Record};

/// An operation, and the other ways of doing the same.
const OTHER_WAYS: [(&str, &[&str]); 4] = [
    (
        "export",
        &[
            "createExport",
            "createMaskedCopy",
            "downloadExport",
            "downloadFromCaseLink",
            "playFromCaseLink",
            "saveStill",
            "saveStillFromCaseLink",
        ],
    ),
    ("openCaseLink", &["unlockCaseLink"]),
    ("play", &["getSegment", "playFromCaseLink"]),
    ("signIn", &["finishOpenid", "useAdminLink"]),
];

pub(crate) fn matches(action: &str, record: &Record) -> bool {
    let is_other_way =
        |(name, others): &(&str, &[&str])| *name == action && others.contains(&&*record.action);
    record.action == action || (OTHER_WAYS.iter().any(is_other_way) && !is_dry_run(record))
}

/// Every page with pictures adds some, so they outnumber all other records.
pub(crate) fn is_shown_still(record: &Record) -> bool {
    record.action == "getStill" && record.outcome == Outcome::Done
}

/// The export page sends one for every change of its form.
pub(crate) fn is_dry_run(record: &Record) -> bool {
    record.outcome == Outcome::Done && record.detail.starts_with("dry run: ")
}
