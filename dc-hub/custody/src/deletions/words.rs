//! Describes a change that waits. Pure.

use api::status::human;
use decide::SiteId;
use decide::control::ControlState;
use decide::control::waits::{Spared, Wait};

/// Its site, if it is about a single one, and what somebody did.
pub(super) fn change<'a>(state: &'a ControlState, wait: &'a Wait) -> (Option<&'a SiteId>, String) {
    match &wait.spared {
        Spared::Retention(earlier) if wait.by.is_empty() && !earlier.files.is_empty() => {
            (None, "removed the node whose file had the longest retention".to_owned())
        }
        Spared::Retention(earlier) if earlier.is_hub_wide => {
            (None, "shortened the hub's default retention".to_owned())
        }
        Spared::Retention(earlier) => match Vec::from_iter(earlier.rules.sites.keys())[..] {
            [site] => (Some(site), format!("shortened the retention of {site}")),
            ref sites => (None, format!("changed the retention of {}", human::count(sites.len(), "site"))),
        },
        Spared::AtSites(earlier) => {
            let changes = earlier
                .sites
                .iter()
                .filter_map(|(site, was)| Some((was, &state.fleet().site(site)?.plan.resolved)));
            let narrows = changes.clone().any(|(was, now)| was.records_more_than(now));
            let deed = match (narrows, changes.clone().any(|(was, now)| was.keeps_longer_than(now))) {
                (false, _) => "shortened the retention",
                (true, false) => "narrowed the hours of recording",
                (true, true) => "shortened the retention and the hours of recording",
            };
            match Vec::from_iter(earlier.sites.keys())[..] {
                [site] => (Some(site), format!("{deed} at the site {site}")),
                ref sites => (None, format!("{deed} at {}", human::count(sites.len(), "site"))),
            }
        }
        Spared::Hold { site, id } => {
            let hold = state.site(site).and_then(|site| site.spared_holds.get(id));
            let reason = hold.map(|hold| format!(" (\"{}\")", hold.order.reason)).unwrap_or_default();
            (Some(site), format!("released hold {id} of {site}{reason}"))
        }
        // Not everybody who sees this may see the case's number.
        Spared::Case { id, link } => {
            let deed = link.map_or("deleted".to_owned(), |link| format!("withdrew link {link} of"));
            (state.cases().get(id).map(|case| &case.site), format!("{deed} the case of export {id}"))
        }
        Spared::AllFootage => (None, "resumed deletion after a restore".to_owned()),
    }
}
