//! The report as a mail.

use alert::channel::{Attachment, Letter};
use api::report::{RecordingReport, ReportedSite};
use api::spreadsheet::Separator;
use jiff::tz::TimeZone;
use jiff::{Timestamp, ZonedDateTime};
use wire::UnixMicros;
use wire::text::{escape_html, is_shown};

pub(super) const CSV_TYPE: &str = "text/csv; charset=utf-8";
/// Mail programs cut long messages. The attachment has all sites.
const SITES_MAX: usize = 250;
/// Single gaps are listed for the worst sites only.
const DETAILED_SITES_MAX: usize = 20;
const GAPS_MAX: usize = 5;
const HEADINGS: [&str; 8] =
    ["Site", "Recorded", "Off site", "Oldest footage", "Gaps", "Takeovers", "Drills", "Storage left"];

pub(super) fn file_name(report: &RecordingReport, zone: &TimeZone) -> String {
    format!("holdfast-report-{}.csv", zoned(report.range.to_us, zone).date())
}

/// Its id is the same at every node and attempt, so that mail programs can drop a repetition.
pub(super) fn write(report: &RecordingReport, zone: &TimeZone) -> std::io::Result<Letter> {
    let [from, to] = [report.range.from_us, report.range.to_us].map(|at| zoned(at, zone));
    let period = format!("From {} to {}.", from.strftime("%F %R %Z"), to.strftime("%F %R %Z"));
    let left_out = report.sites.len().saturating_sub(SITES_MAX);
    let mut notes = vec![period];
    notes.extend(report.caveats());
    notes.extend(
        (left_out > 0).then(|| format!("{left_out} more sites, none of them worse, are in the attachment.")),
    );
    let row = |(place, site): (usize, &ReportedSite)| Row::of(site, place < DETAILED_SITES_MAX, zone);
    let rows: Vec<_> = report.sites.iter().take(SITES_MAX).enumerate().map(row).collect();
    let subject = format!("Holdfast report for {}: {}", to.date(), report.headline());
    // Tells the reports of two hubs apart.
    let site = report.sites.iter().map(|site| site.site.as_str()).min().unwrap_or("none");
    Ok(Letter {
        id: format!("report-{}-{site}", report.range.to_us.0),
        text: text(&subject, &notes, &rows),
        html: html(&subject, &notes, &rows),
        subject,
        attachment: Some(Attachment {
            name: file_name(report, zone),
            content_type: CSV_TYPE.into(),
            bytes: report.to_csv(Separator::Comma)?,
        }),
    })
}

struct Row {
    cells: [String; HEADINGS.len()],
    details: Vec<String>,
}

impl Row {
    fn of(site: &ReportedSite, is_detailed: bool, zone: &TimeZone) -> Self {
        let time = |at| zoned(at, zone).strftime("%a %T").to_string();
        let gaps = site.gaps.iter().take(GAPS_MAX).chain(site.unknown.first());
        let gaps = gaps.map(|gap| format!("{}, {}", time(gap.period.from_us), gap.describe(site)));
        let more = site.gap_count().saturating_sub(GAPS_MAX);
        let more = (more > 0).then(|| format!("and {more} more"));
        let takeovers = site.takeovers.iter().take(GAPS_MAX).map(|takeover| {
            format!(
                "{} to {}, a standby recorded",
                time(takeover.period.from_us),
                time(takeover.period.to_us)
            )
        });
        let details = gaps.chain(more).chain(takeovers).take_while(|_| is_detailed);
        let cells = [
            site.title(),
            site.describe_share(),
            site.describe_off_site(),
            site.oldest_us.map(|oldest| zoned(oldest, zone).date().to_string()).unwrap_or_default(),
            site.describe_causes(),
            site.describe_takeovers(),
            site.describe_drills(),
            site.describe_storage(),
        ];
        // A name can't begin a line of its own.
        let one_line = |text: String| text.replace(|one| !is_shown(one), " ");
        Self { cells: cells.map(one_line), details: details.map(one_line).collect() }
    }
}

fn text(headline: &str, notes: &[String], rows: &[Row]) -> String {
    let mut text = format!("{headline}\n{}\n", notes.join("\n"));
    for Row { cells: [title, figures @ ..], details } in rows {
        text += &format!("\n{title}\n");
        for (heading, figure) in HEADINGS[1..].iter().zip(figures).filter(|(_, figure)| !figure.is_empty()) {
            text += &format!("  {heading}: {figure}\n");
        }
        text.extend(details.iter().map(|line| format!("  - {line}\n")));
    }
    text
}

fn html(headline: &str, notes: &[String], rows: &[Row]) -> String {
    let lines = |lines: &[String]| Vec::from_iter(lines.iter().map(|line| escape_html(line))).join("<br>");
    let mut html = format!(
        "<!DOCTYPE html>\n<html lang=\"en\"><body style=\"font-family:sans-serif\">\n<h2>{}</h2>\n<p>{}</p>\n\
         <table cellpadding=\"6\" rules=\"rows\" style=\"border-collapse:collapse\">\n<tr>",
        escape_html(headline),
        lines(notes)
    );
    html.extend(HEADINGS.map(|heading| format!("<th align=\"left\">{heading}</th>")));
    html += "</tr>\n";
    for Row { cells, details } in rows {
        html += "<tr>";
        html.extend(cells.iter().map(|cell| format!("<td>{}</td>", escape_html(cell))));
        html += "</tr>\n";
        if !details.is_empty() {
            html += &format!("<tr><td></td><td colspan=\"7\"><small>{}</small></td></tr>\n", lines(details));
        }
    }
    html + "</table>\n</body></html>\n"
}

fn zoned(at: UnixMicros, zone: &TimeZone) -> ZonedDateTime {
    Timestamp::from_microsecond(at.0).unwrap_or_default().to_zoned_datetime(zone.clone())
}

#[cfg(test)]
mod tests {
    use wire::SiteId;

    use super::*;

    #[test]
    fn names_stay_text_and_only_the_attachment_has_every_site() {
        let site = |number: usize| ReportedSite {
            name: Some("<b>Tom\nJerry".to_owned()),
            ..ReportedSite::new(SiteId::new(format!("shop-{number}")).unwrap())
        };
        let report =
            RecordingReport { sites: (0..SITES_MAX + 2).map(site).collect(), ..RecordingReport::default() };
        let letter = write(&report, &TimeZone::UTC).unwrap();
        assert_eq!(letter.subject, "Holdfast report for 1970-01-01: 252 of 252 sites without footage");
        assert!(letter.html.contains("&lt;b&gt;Tom Jerry (shop-0)") && !letter.html.contains("<b>"));
        assert!(letter.text.contains("\n<b>Tom Jerry (shop-0)\n  Recorded: no footage\n"), "{}", letter.text);
        assert!(letter.text.contains("2 more sites") && !letter.text.contains("shop-251"));
        assert!(String::from_utf8(letter.attachment.unwrap().bytes).unwrap().contains("shop-251"));
    }
}
