//! Cameras that a pair doesn't protect.

use std::collections::BTreeMap;

use crate::pairs::{Pair, PairState, PairTrouble, PairedCamera, PairedCameraState as State};
use crate::status::agent::HostedSite;
use crate::status::problem::{Problem, ProblemKind as Kind};

const CAMERAS_SHOWN: usize = 5;

pub(super) fn at_hub(pair: &Pair) -> Vec<Problem> {
    let mut problems = at_site(pair);
    let is_unheard = pair.cameras.iter().any(|camera| camera.at_partner.is_none());
    if is_unheard && pair.state != PairState::Refused {
        let Pair { site, partner, .. } = pair;
        let what = format!("partner {partner} isn't known to record the cameras of site {site}");
        problems.push(problem(pair, State::Unknown, what, "it doesn't report on them"));
    }
    problems.extend(pair.troubles.iter().map(|trouble| of_trouble(pair, *trouble)));
    problems
}

fn of_trouble(pair: &Pair, trouble: PairTrouble) -> Problem {
    let Pair { site, partner, .. } = pair;
    let (subject, advice) = match trouble {
        PairTrouble::CopyDoesNotArrive => {
            ("delivery", format!("`holdfast status` at {partner} says why it can't send."))
        }
        PairTrouble::HoldsUnconfirmed => ("holds", format!("Check that {partner} can write to its archive.")),
        PairTrouble::Unknown => ("other", "Update this program.".to_owned()),
    };
    let what = format!("partner {partner} doesn't fully protect site {site}");
    let problem =
        Problem::new(Kind::PairDoesNotProtect, &format!("{site} {subject}"), what, &pair.describe(trouble));
    Problem { advice, ..problem.at_site(site) }
}

/// One for each cause. A site never hears its partner, so there that is no problem.
pub(super) fn at_site(pair: &Pair) -> Vec<Problem> {
    let Pair { site, partner, .. } = pair;
    if pair.state == PairState::Refused {
        let what = format!("site {site} tells its partner {partner} nothing");
        let refused = Problem::new(Kind::PairDoesNotProtect, site, what, &pair.description).at_site(site);
        let advice = format!("Remove the cause at {site}; see [pair] in its site.toml.");
        return vec![Problem { advice, ..refused }];
    }
    let mut by_cause: BTreeMap<State, Vec<&PairedCamera>> = BTreeMap::new();
    for camera in &pair.cameras {
        // What the site itself doesn't record is a problem already.
        if !matches!(
            camera.state,
            State::Protected | State::Unknown | State::DisconnectedAtSite | State::DisconnectedAtBoth
        ) {
            by_cause.entry(camera.state).or_default().push(camera);
        }
    }
    let of_cause = |(state, cameras): (State, Vec<&PairedCamera>)| {
        let what = format!("partner {partner} doesn't record {} of site {site}", names(&cameras));
        let why = match cameras.iter().find(|camera| !camera.detail.is_empty()) {
            Some(camera) => format!("{} ({})", state.description(), camera.detail),
            None => state.description().to_owned(),
        };
        problem(pair, state, what, &why)
    };
    by_cause.into_iter().map(of_cause).collect()
}

pub(super) fn trouble(hosted: &HostedSite) -> Option<Problem> {
    let what = format!("this partner doesn't protect site {}", hosted.site);
    Some(Problem::new(
        Kind::PairDoesNotProtect,
        &format!("{} here", hosted.site),
        what,
        hosted.trouble.as_ref()?,
    ))
}

/// No footage goes missing of a camera that the partner records.
pub(super) fn reassess(problems: &mut [Problem], pairs: &[Pair]) {
    for found in problems.iter_mut().filter(|found| matches!(found.kind, Kind::NotRecorded | Kind::Unknown)) {
        let (Some(site), Some(id)) = (&found.site, &found.camera) else { continue };
        let Some(pair) = pairs.iter().find(|pair| pair.site == *site) else { continue };
        if pair.cameras.iter().any(|camera| camera.id == *id && camera.at_partner == Some(true)) {
            let name = format!("{site}/{id}");
            let what = format!("only partner {} is known to record camera {name}", pair.partner);
            let why = found.message.strip_prefix(&found.summary).unwrap_or_default().trim_start_matches(": ");
            *found = Problem {
                since_us: found.since_us,
                ..Problem::about(Kind::OnlyPartnerRecords, &name, what, why)
            };
        }
    }
}

fn problem(pair: &Pair, state: State, what: String, why: &str) -> Problem {
    let subject = format!("{} {}", pair.site, state.description());
    let problem = Problem::new(Kind::PairDoesNotProtect, &subject, what, why).at_site(&pair.site);
    Problem { advice: pair.advice(state).unwrap_or_default(), ..problem }
}

fn names(cameras: &[&PairedCamera]) -> String {
    let shown =
        Vec::from_iter(cameras.iter().take(CAMERAS_SHOWN).map(|camera| camera.id.as_str())).join(", ");
    match cameras.len() {
        1 => format!("camera {shown}"),
        ..=CAMERAS_SHOWN => format!("cameras {shown}"),
        all => format!("cameras {shown} and {} more", all - CAMERAS_SHOWN),
    }
}
