//! Whether each camera has a card from which gaps can be filled.

use api::status::{CardState, CardStatus, Status};
use wire::time::ClockOffset;

use super::super::table::{Table, Tone, cell};
use super::View;

/// With more than this, only those that fail or are empty are listed.
const LISTED_MAX: usize = 40;

/// Empty if no recorder looks for one.
pub(super) fn describe(status: &Status, view: &View<'_>) -> String {
    let mut cards = by_camera(status);
    let count = |state| cards.iter().filter(|(_, card)| card.state == state).count();
    let mut rest = String::new();
    if cards.len() > LISTED_MAX {
        let [working, none, unknown] = [CardState::Working, CardState::None, CardState::Unknown].map(count);
        rest = format!(
            "\nCameras with a working card: {working}, without one: {none}, not known yet: {unknown}; --json lists them.\n"
        );
        cards.retain(|(_, card)| matches!(card.state, CardState::Failing | CardState::Empty));
    }
    if cards.is_empty() {
        return rest;
    }
    let mut table = Table::with_heading(&["CARD OF", "STATE", "DETAIL"]);
    for (camera, card) in cards {
        let offset = Some(ClockOffset(card.clock_offset_us)).filter(|offset| offset.is_notable(false));
        let clock = offset.map(|offset| format!("the camera's clock is {offset}"));
        let detail = Some(card.detail.clone()).filter(|detail| !detail.is_empty());
        let tone = match card.state {
            CardState::Working => Tone::Good,
            CardState::Failing => Tone::Bad,
            CardState::None | CardState::Empty | CardState::Unknown => Tone::Dim,
        };
        table.row([
            cell(camera),
            cell(card.description(view.clock.now)).tone(tone),
            cell(Vec::from_iter(detail.into_iter().chain(clock)).join("; ")),
        ]);
    }
    format!("\n{}{rest}", table.render(view.colours))
}

/// By `SITE/CAMERA`. What a site has said before it went away isn't the present.
pub(super) fn by_camera(status: &Status) -> Vec<(String, &CardStatus)> {
    let streams: Vec<_> = match status {
        Status::Site(agent) => {
            agent.streams.iter().map(|(name, stream)| (&agent.site, name, &stream.findings)).collect()
        }
        Status::Hub(hub) => (hub.sites.iter().filter(|(_, link)| link.connected))
            .flat_map(|(site, link)| link.cameras.iter().map(move |one| (site, &one.stream, &one.findings)))
            .collect(),
    };
    let cards = streams.into_iter().filter_map(|(site, stream, findings)| {
        Some((format!("{site}/{}", stream.split('/').next()?), findings.card.as_ref()?))
    });
    cards.collect()
}
