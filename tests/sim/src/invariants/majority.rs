//! Invariant 2: no activation without a recorded majority.
//!
//! A takeover backed by less than a majority of the *configured* voters could be contradicted by the rest. This is an
//! independent implementation of the rule, based only on the log: the round and its verdict are in the same term, a
//! majority of every voter set voted Silent in that round, and no voter voted Heard.

use std::collections::BTreeSet;

use decide::control::{AuthorityDecision, AuthorityReason, ControlCommand};
use decide::{NodeId, SiteId};

use crate::stage::Stage;
use crate::state::control::Entry;
use crate::state::watched::{Observations, Round};
use crate::violation::Invariant;

/// Tracks rounds and membership. Called when the first node applies an entry.
pub fn follow(
    watched: &mut Observations,
    index: usize,
    entry: &Entry,
    command: &ControlCommand,
    accepted: bool,
) {
    match command {
        ControlCommand::Membership(membership) => {
            watched.voted.extend(membership.voters());
            watched.membership = membership.clone();
        }
        ControlCommand::OpenRound { site, .. } if accepted => {
            let round = Round {
                index: index as u64 + 1,
                term: entry.term,
                silent: BTreeSet::new(),
                heard: false,
                open: true,
            };
            watched.rounds.insert(site.clone(), round);
        }
        ControlCommand::VoteSilent { site, round, voter, .. } => {
            let open = watched.rounds.get_mut(site).filter(|open| open.index == round.0);
            if let Some(open) = open {
                open.silent.insert(*voter);
            }
        }
        // Votes from removed voters are ignored.
        ControlCommand::VoteHeard { voter, .. }
            if watched.voted.contains(voter) && !watched.membership.contains(*voter) => {}
        ControlCommand::VoteHeard { site, round, .. } => {
            let open = watched.rounds.get_mut(site).filter(|open| open.index == round.0);
            if let Some(open) = open {
                open.heard |= open.open;
                open.open = false;
            }
        }
        _ => {}
    }
}

/// Checks that a takeover of a silent recorder is backed by a majority.
pub fn check(stage: &mut Stage, watched: &Observations, term: u64, site: &SiteId, why: &AuthorityDecision) {
    let AuthorityReason::RecorderSilent(silence) = &why.reason else { return };
    let broken = match watched.rounds.get(site) {
        None => Some("no round was ever opened".to_owned()),
        Some(round) if round.index != silence.round.0 => {
            Some(format!("it rests on round {}, the last one is {}", silence.round.0, round.index))
        }
        Some(round) if round.term != term => {
            Some(format!("the round is of term {}, the verdict of term {term}", round.term))
        }
        Some(round) if round.heard => Some("a voter heard the recorder in this round".to_owned()),
        Some(round) => too_few(watched, &round.silent),
    };
    if let Some(broken) = broken {
        stage.violate(Invariant::Majority, format!("{site} was taken over: {broken}"));
    }
}

fn too_few(watched: &Observations, silent: &BTreeSet<NodeId>) -> Option<String> {
    let sets = &watched.membership.sets;
    let short = sets.iter().find(|set| set.intersection(silent).count() * 2 <= set.len());
    let short = short.map(|set| format!("of the voters {set:?} only {silent:?} voted Silent"));
    if sets.is_empty() { Some("there are no voters".to_owned()) } else { short }
}
