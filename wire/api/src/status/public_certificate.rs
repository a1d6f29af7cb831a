//! The certificate that a hub orders from a public authority, and its problems.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

use super::human;
use super::nodes::{HubNode, HubNodeRole};
use super::problem::{Problem, ProblemKind};

const KIND: ProblemKind = ProblemKind::PublicCertificate;

/// As one node knows it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PublicCertificateStatus {
    /// The address at which browsers get it, such as `https://hub.example.com`.
    pub url: String,
    /// Null while the node has none.
    #[schema(value_type = Option<i64>)]
    pub expires_us: Option<UnixMicros>,
    /// Why the hub's last order has failed, or why it can't order.
    pub failure: Option<String>,
    /// When the hub tries again after a failed order.
    #[schema(value_type = Option<i64>)]
    pub next_attempt_us: Option<UnixMicros>,
    /// Why this node can't serve or store it.
    pub trouble: Option<String>,
}

impl PublicCertificateStatus {
    pub fn is_valid(&self, now: UnixMicros) -> bool {
        self.expires_us > Some(now)
    }

    fn problem(&self, now: UnixMicros) -> Option<Problem> {
        let url = &self.url;
        let what = match self.expires_us {
            None => format!("the hub has no public certificate for {url}"),
            Some(end) if end <= now => format!("the public certificate for {url} has expired"),
            Some(_) if self.failure.is_none() => return None,
            Some(end) => {
                let left = human::duration(end.since(now));
                format!("the public certificate for {url} can't be renewed, and expires in {left}")
            }
        };
        let mut why = self.failure.clone().unwrap_or_else(|| "it is being ordered".to_owned());
        if let Some(next) = self.next_attempt_us.filter(|next| *next > now) {
            why += &format!("; the next attempt is in {}", human::duration(next.since(now)));
        }
        Some(Problem::new(KIND, url, what, &why))
    }
}

pub(super) fn problems(nodes: &[HubNode], now: UnixMicros) -> Vec<Problem> {
    let mut by_url = BTreeMap::<&str, Vec<(&str, &PublicCertificateStatus)>>::new();
    let mut without = Vec::new();
    for (node, report) in nodes.iter().filter_map(|node| Some((node, node.report.as_ref()?))) {
        match &report.public_certificate {
            Some(status) => by_url.entry(&status.url).or_default().push((&node.name, status)),
            // Browsers aren't sent to a witness.
            None => without.extend((node.role == HubNodeRole::Full).then_some(node.name.as_str())),
        }
    }
    let mut problems = Vec::new();
    for (url, group) in &by_url {
        let statuses = group.iter().map(|(_, status)| *status);
        let best = statuses.max_by_key(|status| (status.expires_us, status.failure.is_some()));
        problems.extend(best.and_then(|best| best.problem(now)));
        for (node, status) in group {
            let is_behind = !status.is_valid(now) && best.is_some_and(|best| best.is_valid(now));
            let behind = is_behind.then_some("it hasn't got it from the other nodes yet");
            if let Some(why) = status.trouble.as_deref().or(behind) {
                let what = format!("node {node} has trouble with the public certificate for {url}");
                problems.push(Problem::new(KIND, &format!("node {node}"), what, why).of_node(node));
            }
        }
    }
    if by_url.len() + usize::from(!without.is_empty()) > 1 {
        let at = |group: &[(&str, _)]| Vec::from_iter(group.iter().map(|(node, _)| *node)).join(", ");
        let mut groups = Vec::from_iter(by_url.iter().map(|(url, group)| format!("{url} at {}", at(group))));
        groups.extend((!without.is_empty()).then(|| format!("none at {}", without.join(", "))));
        problems.push(Problem::new(KIND, "", "the nodes differ in acme.name", &groups.join("; ")));
    }
    problems
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::status::NodeReport;

    const NOW: UnixMicros = UnixMicros(1_800_000_000_000_000);

    fn status(days_left: Option<i64>, failure: Option<&str>) -> Option<PublicCertificateStatus> {
        Some(PublicCertificateStatus {
            url: "https://a.example".to_owned(),
            expires_us: days_left.map(|days| UnixMicros(NOW.0 + days * 86_400_000_000)),
            failure: failure.map(str::to_owned),
            ..PublicCertificateStatus::default()
        })
    }

    fn messages(role: HubNodeRole, statuses: [Option<PublicCertificateStatus>; 2]) -> Vec<String> {
        let nodes = ["one", "two"].into_iter().zip(statuses).map(|(name, public_certificate)| {
            let report = Some(NodeReport { public_certificate, ..NodeReport::default() });
            HubNode { name: name.to_owned(), role, report, ..HubNode::default() }
        });
        problems(&Vec::from_iter(nodes), NOW).into_iter().map(|problem| problem.message).collect()
    }

    #[test]
    fn whatever_keeps_a_browser_from_trusting_the_hub_is_one_problem() {
        let valid = || status(Some(80), None);
        let troubled =
            valid().map(|status| PublicCertificateStatus { trouble: Some("no port".into()), ..status });
        for (statuses, expected) in [
            (
                [status(None, None), status(None, None)],
                "no public certificate for https://a.example: it is being",
            ),
            ([status(None, Some("no DNS")), status(None, None)], "https://a.example: no DNS"),
            ([status(Some(20), Some("no DNS")), status(Some(20), None)], "renewed, and expires in 20 d"),
            ([status(Some(-1), Some("no DNS")), status(None, None)], "has expired: no DNS"),
            ([valid(), status(None, None)], "node two has trouble"),
            ([troubled, valid()], "https://a.example: no port"),
            ([valid(), None], "acme.name: https://a.example at one; none at two"),
        ] {
            let found = messages(HubNodeRole::Full, statuses);
            assert!(matches!(&found[..], [one] if one.contains(expected)), "{expected}: {found:?}");
        }
        assert!(messages(HubNodeRole::Full, [valid(), valid()]).is_empty());
        assert!(messages(HubNodeRole::Full, [None, None]).is_empty());
        assert!(messages(HubNodeRole::Witness, [valid(), None]).is_empty());
    }
}
