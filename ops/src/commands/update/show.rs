//! Updates in words.

use api::updates::{SiteUpdate, SiteUpdateState, UpdateProgress, UpdateState, UpdateSummary};

use crate::commands::table::{Table, Tone, cell, number};
use crate::commands::time::Clock;
use crate::commands::{colours, line};

/// Such as `2 downloading, 1 updated`.
pub(super) fn counts(update: &UpdateSummary) -> String {
    Vec::from_iter(update.counts.iter().map(|(state, count)| format!("{count} {}", state.words()))).join(", ")
}

pub(super) fn news(site: &SiteUpdate) -> String {
    let detail = if site.detail.is_empty() { String::new() } else { format!(" ({})", site.detail) };
    format!("{}: {}{detail}", site.site, site.state.words())
}

pub(super) fn sites(sites: &[SiteUpdate]) -> String {
    let mut table = Table::with_heading(&["SITE", "STATE", "WHY"]);
    for site in sites {
        let state = match site.download {
            Some(part) => {
                cell(format!("downloading, {} %", part.received_bytes * 100 / part.total_bytes.max(1)))
            }
            None if site.state.is_under_way() => cell(site.state.words()),
            None => cell(site.state.words()).tone(Tone::of(site.state == SiteUpdateState::Updated)),
        };
        table.row([cell(&site.site), state, cell(&site.detail)]);
    }
    table.without_empty("WHY").render(colours())
}

pub(super) fn progress(progress: &UpdateProgress) -> String {
    let UpdateSummary { id, version, state, detail, .. } = &progress.update;
    let verdict = match state {
        UpdateState::Running => {
            format!(
                "goes on at the hub, and offline sites get it when they return. See `holdfast update --show {id}`"
            )
        }
        UpdateState::Stopped => format!("has stopped at {detail}"),
        UpdateState::Cancelled => format!("was {detail}"),
        other => format!("is {}: {}", other.words(), counts(&progress.update)),
    };
    sites(&progress.sites) + &line(&format!("Update {id} to version {version} {verdict}"))
}

pub(super) fn list(updates: &[UpdateSummary]) -> String {
    if updates.is_empty() {
        return "No site has been updated through this hub yet.\n".to_owned();
    }
    let (clock, mut table) =
        (Clock::system(), Table::with_heading(&["ID", "VERSION", "BEGUN", "BY", "CHOSEN", "STATE", "SITES"]));
    for update in updates {
        let UpdateSummary { id, version, begun_us, by, chosen, state, .. } = update;
        let begun = cell(clock.minute(*begun_us));
        table.row([
            number(id),
            cell(version),
            begun,
            cell(by),
            cell(chosen),
            cell(state.words()),
            cell(counts(update)),
        ]);
    }
    table.render(colours())
}
