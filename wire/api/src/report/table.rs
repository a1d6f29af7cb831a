//! The report as CSV.

use jiff::Timestamp;
use wire::UnixMicros;

use super::{RecordingReport, ReportedSite};
use crate::spreadsheet::{self, Separator};

/// Scripts rely on them: add only at the end.
const COLUMNS: [&str; 20] = [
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
    "counted_percent",
    "off_site_percent",
    "oldest_utc",
];

impl RecordingReport {
    /// One row for each site.
    pub fn to_csv(&self, separator: Separator) -> std::io::Result<Vec<u8>> {
        let rows = self.sites.iter().map(|site| self.row(site, separator));
        spreadsheet::write([COLUMNS.map(str::to_owned)].into_iter().chain(rows), separator)
    }

    fn row(&self, site: &ReportedSite, separator: Separator) -> [String; COLUMNS.len()] {
        let notes = [
            self.revoked.contains(&site.site).then_some("revoked"),
            site.out_of_service.then_some("not in service"),
            self.drills_incomplete.then_some("drills may be missing"),
        ];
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
            Vec::from_iter(notes.into_iter().flatten()).join("; "),
            if_known(site.counted_percent()),
            if_known(site.off_site_percent()),
            site.oldest_us.map(time).unwrap_or_default(),
        ]
    }
}

/// Spreadsheets read this form as a time, and RFC 3339 as text.
fn time(at: UnixMicros) -> String {
    Timestamp::from_microsecond(at.0).unwrap_or_default().strftime("%Y-%m-%d %H:%M:%S").to_string()
}
