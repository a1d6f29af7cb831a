//! `holdfast pair list`: which cameras both machines of each pair record.

use std::collections::BTreeMap;

use anyhow::bail;
use api::pairs::{Pair, PairList, PairState, PairedCameraState};
use catalog::settings::PartnerStream;

use super::common::CommonArgs;
use super::table::{Cell, Table, Tone, cell, number};
use crate::client::clean;

/// Arguments of `holdfast pair list`.
#[derive(clap::Args, Clone, Debug)]
#[command(after_help = "The exit status is 0 only if both machines record every camera of the listed pairs.")]
pub struct Args {
    /// Only the pairs of this site, with all their cameras [default: all pairs, and the cameras that need attention]
    site: Option<String>,
    #[command(flatten)]
    common: CommonArgs,
}

/// `holdfast pair list`. Returns whether every pair protects all its cameras.
pub fn run(args: &Args) -> anyhow::Result<bool> {
    let mut list = args.common.open()?.get_typed::<PairList>("list of pairs", "/pairs")?.value;
    if let Some(site) = &args.site {
        list.pairs.retain(|pair| pair.site == *site || pair.partner == *site);
        if list.pairs.is_empty() {
            bail!("site {} is in no pair", clean(site));
        }
    }
    let ok = list.pairs.iter().all(|pair| pair.state == PairState::Protected);
    args.common.show(ok, &list, &describe(&list.pairs, args.site.is_some(), super::colours()))
}

fn describe(pairs: &[Pair], lists_all_cameras: bool, colours: bool) -> String {
    if pairs.is_empty() {
        return "There are no pairs. `holdfast pair add SITE PARTNER` makes one.\n".to_owned();
    }
    let mut text = table(pairs).render(colours);
    let mut cameras = Table::with_heading(&["CAMERA", "AT THE SITE", "AT THE PARTNER", "STATE", "DETAIL"]);
    let (mut advice, mut is_any_listed) = (BTreeMap::new(), false);
    for pair in pairs {
        for camera in &pair.cameras {
            let is_protected = camera.state == PairedCameraState::Protected;
            if is_protected && !lists_all_cameras {
                continue;
            }
            is_any_listed = true;
            cameras.row([
                cell(format!("{}/{}", pair.site, camera.id)),
                side(camera.at_site),
                side(camera.at_partner),
                cell(camera.state.description()).tone(Tone::of(is_protected)),
                cell(&camera.detail),
            ]);
            advice.extend(camera.advice.as_ref().map(|text| ((&pair.site, camera.state), text)));
        }
    }
    if is_any_listed {
        text += &format!("\n{}", cameras.render(colours));
    }
    if !advice.is_empty() {
        text.push('\n');
    }
    for ((site, state), advice) in advice {
        text += &clean(&format!("{site}, {}: {advice}", state.description()));
        text.push('\n');
    }
    text
}

fn side(is_recorded: Option<bool>) -> Cell {
    match is_recorded {
        Some(true) => cell("recorded"),
        Some(false) => cell("NOT recorded").tone(Tone::Bad),
        None => cell("not known").tone(Tone::Dim),
    }
}

/// One line for each pair.
pub(super) fn table(pairs: &[Pair]) -> Table {
    let mut table =
        Table::with_heading(&["SITE", "PARTNER", ">CAMERAS", "STREAM", "KEPT", "PASSWORDS", "STATE"]);
    for pair in pairs {
        let limits = [
            pair.keep_days_max.map(|days| format!("{days} d")),
            pair.keep_gb_max.map(|gb| format!("{gb} GB")),
        ];
        let kept = Vec::from_iter(limits.into_iter().flatten()).join(", ");
        table.row([
            cell(&pair.site),
            cell(&pair.partner),
            number(pair.cameras.len()),
            cell(if pair.stream == Some(PartnerStream::Sub) { "sub" } else { "main" }),
            cell(if kept.is_empty() { "as its own" } else { &kept }),
            cell(match pair.consent {
                Some(true) => "shared",
                Some(false) => "not shared",
                None => "not known",
            }),
            cell(&pair.description).tone(match pair.state {
                PairState::Unknown => Tone::Plain,
                state => Tone::of(state == PairState::Protected),
            }),
        ]);
    }
    table
}

#[cfg(test)]
mod tests {
    use api::pairs::PairedCamera;

    use super::*;

    #[test]
    fn cameras_that_need_attention_are_listed_and_their_advice_is_given_once() {
        let camera = |id: &str, state| PairedCamera {
            id: id.to_owned(),
            state,
            at_site: Some(true),
            at_partner: Some(state == PairedCameraState::Protected),
            detail: String::new(),
            advice: (state != PairedCameraState::Protected).then(|| "Share\u{1b} it.".to_owned()),
        };
        let pairs = [Pair {
            troubles: Vec::new(),
            site: "shop-a".to_owned(),
            partner: "shop-b".to_owned(),
            state: PairState::Incomplete,
            description: "two are missing".to_owned(),
            consent: Some(false),
            chosen: None,
            stream: Some(PartnerStream::Sub),
            keep_days_max: 3.0.try_into().ok(),
            keep_gb_max: None,
            cameras: vec![
                camera("door", PairedCameraState::Protected),
                camera("till", PairedCameraState::Unmatched),
                camera("yard", PairedCameraState::Unmatched),
            ],
        }];
        let expected = "\
SITE    PARTNER  CAMERAS  STREAM  KEPT  PASSWORDS   STATE
shop-a  shop-b         3  sub     3 d   not shared  two are missing

CAMERA       AT THE SITE  AT THE PARTNER  STATE      DETAIL
shop-a/till  recorded     NOT recorded    unmatched
shop-a/yard  recorded     NOT recorded    unmatched

shop-a, unmatched: Share  it.
";
        assert_eq!(describe(&pairs, false, false), expected);
        assert!(describe(&pairs, true, false).contains("shop-a/door  recorded     recorded "));
    }
}
