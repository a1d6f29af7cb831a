//! What looks for events in each camera.

use api::events::{DetectorState, DetectorStatus};
use api::status::Status;

use super::super::table::{Table, Tone, cell};
use crate::client::clean;

/// With more than this, those that work take one line together.
const LISTED_MAX: usize = 40;

struct Row<'a> {
    name: String,
    at: &'static str,
    detector: &'a DetectorStatus,
}

/// Empty if there are none.
pub(super) fn describe(status: &Status, colours: bool) -> String {
    let mut rows = rows(status);
    if rows.is_empty() {
        return String::new();
    }
    let is_well =
        |detector: &DetectorStatus| detector.state == DetectorState::Working && !detector.needs_attention();
    let all = rows.len();
    rows.retain(|row| all <= LISTED_MAX || !is_well(row.detector));
    let mut table = Table::with_heading(&["EVENTS OF", "DETECTOR", "AT", "STATE", "DETAIL"]);
    for Row { name, at, detector } in &rows {
        let tamper = detector.tamper.iter().map(|label| format!("tamper: {label}"));
        let detail = tamper.chain((!detector.detail.is_empty()).then(|| detector.detail.clone()));
        table.row([
            cell(name),
            cell(clean(&detector.source.to_string())),
            cell(*at),
            cell(detector.state.name()).tone(Tone::of(is_well(detector))),
            cell(clean(&detail.collect::<Vec<_>>().join("; "))),
        ]);
    }
    let listed = if rows.is_empty() { String::new() } else { table.render(colours) };
    let working = match all - rows.len() {
        0 => String::new(),
        working => format!("Detectors that work: {working}; --json lists them.\n"),
    };
    format!("\n{listed}{working}")
}

fn rows(status: &Status) -> Vec<Row<'_>> {
    let mut rows = Vec::new();
    match status {
        Status::Site(site) => {
            for (name, stream) in &site.streams {
                rows.extend(stream.findings.detectors.iter().map(|detector| Row {
                    name: name.clone(),
                    at: "site",
                    detector,
                }));
            }
        }
        Status::Hub(hub) => {
            // What a site has said before it went away isn't the present.
            for (site, link) in hub.sites.iter().filter(|(_, link)| link.connected) {
                for stream in &link.cameras {
                    let row =
                        |detector| Row { name: format!("{site}/{}", stream.stream), at: "site", detector };
                    rows.extend(stream.findings.detectors.iter().map(row));
                }
            }
            for (name, detectors) in &hub.standby_detectors {
                rows.extend(detectors.iter().map(|detector| Row {
                    name: name.clone(),
                    at: "standby",
                    detector,
                }));
            }
        }
    }
    rows
}
