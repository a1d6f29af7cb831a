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
        if line.needs_attention {
            table.row([cell(""), cell(format!("to accept this: `holdfast site accept-line {site}`"))]);
        }
    }
    format!("\n{}", table.render(colours))
}
