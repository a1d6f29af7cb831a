//! A short simulation run: a fixed set of seeds, plus a few random ones.

use sim::mutant::Mutant;
use sim::reach::State;
use sim::run::{self, Outcome, Suite, Summary};

const THREADS: usize = 2;

fn play(suite: Suite, from: u64, count: u64) -> Summary {
    let report = |outcome: &Outcome| {
        let option = suite.option();
        for violation in &outcome.violations {
            eprintln!("seed {}: {violation}", outcome.seed);
            eprintln!("  replay: holdfast-sim --seed {} --trace{option}", outcome.seed);
        }
    };
    let summary = run::many(suite, from, count, None, THREADS, &report);
    assert!(summary.failures.is_empty(), "{} of {count} seeds failed", summary.failures.len());
    summary
}

#[test]
fn fixed_seeds_break_nothing() {
    play(Suite::Everything, 0, 300);
}

#[test]
fn fresh_seeds_break_nothing() {
    let from = wire::clock::seed() >> 16;
    println!("fresh seeds {from} to {}", from + 60);
    play(Suite::Everything, from, 60);
}

#[test]
fn flapping_links_activate_nothing() {
    play(Suite::Flapping, 0, 12);
}

#[test]
fn gateway_faults_violate_no_invariant() {
    let summary = play(Suite::Gateways, 0, 40);
    assert!(summary.takeovers.len() >= 30, "only {} takeovers were timed", summary.takeovers.len());
    assert_eq!(summary.slow_takeovers(), None);
}

#[test]
fn overloaded_nodes_take_over_no_running_recorder() {
    let summary = play(Suite::Crowds, 0, 12);
    assert!(summary.takeovers.len() >= 20, "only {} takeovers were timed", summary.takeovers.len());
    assert_eq!(summary.slow_takeovers(), None);
}

#[test]
fn late_nodes_record_what_a_dead_recorders_thin_line_carries() {
    assert_eq!(play(Suite::Strain, 0, 24).activations, 48);
}

#[test]
fn the_jobs_of_a_hub_with_a_store_break_nothing() {
    let summary = play(Suite::Store, 0, 8);
    for state in [State::WipedBeforeUpload, State::SitesMoved, State::IndexObjectWaited, State::LateHold] {
        assert!(summary.reach.count(state) > 0, "never reached: {state}");
    }
}

#[test]
#[ignore = "long: some minutes; `ops/test.sh --long`"]
fn a_hub_with_a_store_reaches_its_rare_states_and_breaks_nothing() {
    let summary = play(Suite::Store, 1000, 100);
    let missing: Vec<_> =
        summary.reach.missing().filter(|state| *state >= State::ConnectedBeforeUpload).collect();
    assert!(missing.is_empty(), "never reached: {missing:?}");
}

/// A camera's reported status is never wrong for more than 10 s.
#[test]
fn camera_status_is_accurate_under_faults() {
    check_status(60);
}

#[test]
#[ignore = "long: some minutes; `ops/test.sh --long`"]
fn camera_status_is_accurate_for_a_thousand_seeds() {
    check_status(1_000);
}

fn check_status(seeds: u64) {
    let answers = play(Suite::Status, 0, seeds).answers;
    println!("{answers:?}");
    let rarest = [answers.by_site, answers.by_standby, answers.no, answers.unknown].into_iter().min();
    assert!(rarest > Some(1_000), "a status was reported too rarely to be tested: {answers:?}");
}

#[test]
fn runs_are_deterministic() {
    for seed in [3, 77] {
        let [one, other] = [(); 2].map(|()| run::one(Suite::Everything, seed, None, true).trace);
        assert_eq!(one, other);
        assert!(one.len() > 50);
    }
}

/// A seed that has detected the mutant before. It only shortens the search.
fn likely_seed(mutant: Mutant) -> u64 {
    match mutant {
        Mutant::AckBeforeSync => 218,
        Mutant::Majority | Mutant::ProposerCounts => 23,
        Mutant::StaleRound => 28,
        Mutant::ClockCountsTwice => 1,
        _ => 0,
    }
}

#[test]
fn every_mutant_is_detected() {
    for (name, mutant) in Mutant::ALL {
        let found = (likely_seed(mutant)..1000)
            .chain(0..likely_seed(mutant))
            .find(|seed| !run::one(mutant.suite(), *seed, Some(mutant), false).violations.is_empty());
        println!("{name}: seed {found:?}");
        assert!(found.is_some(), "{name} is not found in 1,000 seeds");
    }
}
