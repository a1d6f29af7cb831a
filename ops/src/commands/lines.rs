//! The sentences about the sites' lines, for `holdfast status` and `holdfast plan`.

use std::collections::BTreeMap;

use api::status::SiteLine;

use super::table::{Table, cell};

/// Returns a paragraph with its leading empty line, or nothing if there are no sites.
pub(super) fn describe(lines: &BTreeMap<String, SiteLine>, colours: bool) -> String {
    if lines.is_empty() {
        return String::new();
    }
    let mut table = Table::with_heading(&["SITE", "LINE"]);
    for (site, line) in lines {
        table.row([cell(site), cell(&line.description)]);
    }
    format!("\n{}", table.render(colours))
}
