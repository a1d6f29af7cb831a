//! The report as CSV.

use jiff::Timestamp;
use wire::UnixMicros;

use super::{RecordingReport, ReportedSite};
use crate::spreadsheet::{self, Separator};

/// Scripts rely on them: add only at the end.
const COLUMNS: [&str; 17] = [
    "site",
    "name",
    "from_utc",
    "to_utc",
    "cameras",
    "recorded_percent",
    "recorded_s",
    "missing_s",
    "unknown_s",
    "gaps",
    "causes",
    "takeovers",
    "takeovers_s",
    "drills",
    "drills_failed",
    "storage_days",
    "note",
];

impl RecordingReport {
    /// One row for each site.
    pub fn to_csv(&self, separator: Separator) -> std::io::Result<Vec<u8>> {
        let note = if self.drills_incomplete { "drills may be missing" } else { "" };
        let checked = self.sites.iter().map(|site| self.row(site, note, separator));
        let revoked = self.revoked.iter().map(|site| {
            COLUMNS.map(|column| match column {
                "site" => site.to_string(),
                "note" => "revoked and not checked".to_owned(),
                _ => String::new(),
            })
        });
        spreadsheet::write([COLUMNS.map(str::to_owned)].into_iter().chain(checked).chain(revoked), separator)
    }

    fn row(&self, site: &ReportedSite, note: &str, separator: Separator) -> [String; COLUMNS.len()] {
        let if_known = |value: Option<f64>| value.map(|value| separator.number(value, 2)).unwrap_or_default();
        [
            site.site.to_string(),
            site.name.clone().unwrap_or_default(),
            time(self.range.from_us),
            time(self.range.to_us),
            site.cameras.to_string(),
            if_known(site.recorded_percent()),
            separator.number(site.recorded_s, 1),
            separator.number(site.missing_s, 1),
            separator.number(site.unknown_s, 1),
            site.gap_count().to_string(),
            // Scripts read these words, so they stay close to the API's names.
            site.list_causes(|cause| cause.replace("unspecified", "unexplained").replace('_', " ")),
            site.takeover_count().to_string(),
            separator.number(site.takeovers_s, 1),
            site.drills.len().to_string(),
            site.failed_drills().to_string(),
            if_known(site.storage_days),
            note.to_owned(),
        ]
    }
}

/// Spreadsheets read this form as a time, and RFC 3339 as text.
fn time(at: UnixMicros) -> String {
    Timestamp::from_microsecond(at.0).unwrap_or_default().strftime("%Y-%m-%d %H:%M:%S").to_string()
}
