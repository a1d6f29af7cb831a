//! Failure domains that the hub can't do without.

use std::collections::BTreeMap;

use crate::status::nodes::HubNode;
use crate::status::problem::{Problem, ProblemKind as Kind};

/// A hub in one domain has made no claim to outlive it, and a domain of one voter is only a node.
pub(super) fn all(nodes: &[HubNode]) -> Vec<Problem> {
    let voters = Vec::from_iter(nodes.iter().filter(|node| node.voter));
    let mut domains = BTreeMap::<&str, Vec<&str>>::new();
    for node in &voters {
        domains.entry(node.domain.as_ref().unwrap_or(&node.name)).or_default().push(&node.name);
    }
    domains.retain(|_, names| (2..voters.len()).contains(&names.len()) && 2 * names.len() >= voters.len());
    let problem = |(domain, names): (&str, Vec<&str>)| {
        let what = format!("the hub has no majority without domain {domain}");
        let why = format!("it has {} of the {} voters, {}", names.len(), voters.len(), names.join(" and "));
        Problem::new(Kind::DomainHasMajority, domain, what, &why)
    };
    domains.into_iter().map(problem).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A letter for the domain of each voter, or `-` if it names none.
    fn problems(letters: &str) -> usize {
        let node = |(id, letter): (usize, char)| {
            let domain = (letter != '-').then(|| letter.to_string());
            HubNode { name: format!("hub-{id}"), domain, voter: true, ..HubNode::default() }
        };
        all(&Vec::from_iter(letters.chars().enumerate().map(node))).len()
    }

    #[test]
    fn only_one_of_several_domains_with_half_of_the_voters_is_a_problem() {
        assert_eq!(["-", "--", "---", "a", "aaa", "ab", "abc", "ab-", "aabbc"].map(problems), [0; 9]);
        assert_eq!(["aab", "aa-", "aabc", "aaabb", "aabb"].map(problems), [1, 1, 1, 1, 2]);
    }
}
