//! Problems with approvals: requests that wait, approvals that nobody can give, and tokens that need none.

use access::ApprovalRequired;

use crate::status::approvals::{ApprovalStatus, ReplayingTokens, WaitingRequest};
use crate::status::hub::HubStatus;
use crate::status::human;
use crate::status::problem::{Problem, ProblemKind as Kind};

/// Of sites or of obstacles, in one message.
const LISTED_MAX: usize = 5;

pub(super) fn all(hub: &HubStatus) -> Vec<Problem> {
    let mut problems = Vec::from_iter(hub.approvals.waiting.iter().map(waiting));
    if hub.approvals.required_for != ApprovalRequired::Nothing {
        problems.extend(no_approver(&hub.approvals));
    }
    // No watch token can export.
    if hub.approvals.required_for == ApprovalRequired::Recordings {
        let told =
            hub.sites.iter().filter_map(|(site, link)| Some((site, link.outlook.replaying_tokens.as_ref()?)));
        problems.extend(told.filter_map(|(site, tokens)| replaying(site, tokens)));
    }
    problems
}

fn waiting(request: &WaitingRequest) -> Problem {
    let WaitingRequest { id, site, since_us, has_approver } = request;
    let what = format!("request {id} to see recordings of {site}");
    let problem = match has_approver {
        true => Problem::new(Kind::ApprovalWaits, id, format!("{what} waits for an approver"), ""),
        false => {
            let why = "nobody but its author is a confirmed approver with a role there";
            Problem::new(Kind::NoApprover, id, format!("nobody can approve {what}"), why)
        }
    };
    problem.at_site(site).since(*since_us)
}

fn no_approver(status: &ApprovalStatus) -> Option<Problem> {
    if let Some(obstacles) = &status.obstacles {
        let why = listed(obstacles, obstacles.len(), "; ");
        return Some(Problem::new(
            Kind::NoApprover,
            "",
            "approvals are required, but nobody can give one",
            &why,
        ));
    }
    let sites = &status.sites_without_approver;
    let what = format!("nobody can approve requests about {}", human::count(sites.len(), "site"));
    let why = format!("no approver has a role at {}", listed(sites, sites.len(), ", "));
    (!sites.is_empty()).then(|| Problem::new(Kind::NoApprover, "sites", what, &why))
}

fn replaying(site: &str, tokens: &ReplayingTokens) -> Option<Problem> {
    let names = listed(&tokens.names, tokens.count as usize, ", ");
    let what = match tokens.count {
        0 => return None,
        1 => format!("the watch token {names} of {site} replays recordings without an approval"),
        _ => format!("the watch tokens {names} of {site} replay recordings without an approval"),
    };
    Some(Problem::about(Kind::WatchTokenUnlimited, site, what, ""))
}

/// `items` are the first of `total`.
fn listed(items: &[String], total: usize, separator: &str) -> String {
    let shown = &items[..items.len().min(LISTED_MAX)];
    match total.saturating_sub(shown.len()) {
        0 => shown.join(separator),
        more => format!("{} and {more} more", shown.join(separator)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::status::hub::{SiteLink, SiteOutlook};
    use crate::status::problem::Severity;

    fn found(required_for: ApprovalRequired, tokens: Option<(u32, &[&str])>) -> Vec<(Severity, String)> {
        let replaying_tokens = tokens.map(|(count, names)| ReplayingTokens {
            count,
            names: names.iter().map(|name| (*name).to_owned()).collect(),
        });
        let outlook = SiteOutlook { backlog_bytes: Some(0), replaying_tokens, ..SiteOutlook::default() };
        let sites = [
            ("shop-1".to_owned(), SiteLink { outlook, ..SiteLink::default() }),
            ("not-heard-yet".to_owned(), SiteLink::default()),
        ];
        let approvals = ApprovalStatus { required_for, ..ApprovalStatus::default() };
        let hub = HubStatus { approvals, sites: sites.into(), ..HubStatus::default() };
        all(&hub).into_iter().map(|problem| (problem.severity, problem.summary)).collect()
    }

    #[test]
    fn tokens_that_replay_are_named_only_where_recordings_need_an_approval() {
        let several = Some((3, &["wall", "vms"][..]));
        let named = "the watch tokens wall, vms and 1 more of shop-1 replay recordings without an approval";
        assert_eq!(found(ApprovalRequired::Recordings, several), [(Severity::Warning, named.to_owned())]);
        assert_eq!(found(ApprovalRequired::Recordings, Some((0, &[]))), []);
        for required_for in [ApprovalRequired::Nothing, ApprovalRequired::Exports] {
            assert_eq!(found(required_for, several), []);
            assert_eq!(found(required_for, None), []);
        }
    }
}
