//! Every honest export verifies, whatever has happened to the machines.
//!
//! Archives, vaults, certificates, the segmenter, recovery, salvage and the export are the product's. A history calls them
//! in place of the daemons and their sessions, and needs no more time than the disk takes. Its seed decides the events; keys
//! and times of arrival differ between runs.

mod certificates;
mod history;
mod judge;
mod recording;
mod salvage;
mod transfer;
#[path = "../../../site-agent/serve/tests/all/verifiers.rs"]
#[allow(dead_code, clippy::unwrap_used, reason = "shared with the tests of the page")]
mod verifiers;

use std::ops::Range;

use anyhow::{Context, ensure};

use history::History;
use judge::{Sight, Tally};

fn play(seeds: Range<u64>) -> anyhow::Result<Tally> {
    let (mut tally, mut failures) = (Tally::new(), Vec::new());
    for seed in seeds {
        // A difference between the two verifiers panics.
        println!("seed {seed}");
        let played = History::play(seed, &mut tally).with_context(|| format!("seed {seed}"));
        failures.extend(played.err().map(|error| format!("{error:#}")));
    }
    println!("exports with each case: {tally:?}");
    ensure!(failures.is_empty(), "{}", failures.join("\n\n"));
    Ok(tally)
}

/// Also fails if the seeds never lead to one of the cases that they are there for.
fn play_many(seeds: Range<u64>) -> anyhow::Result<()> {
    let tally = play(seeds)?;
    let unseen: Vec<_> = Sight::ALL.iter().filter(|sight| !tally.contains_key(sight)).collect();
    ensure!(unseen.is_empty(), "no export had {unseen:?}");
    Ok(())
}

mod seeds {
    use super::{play, play_many};

    #[test]
    fn every_honest_export_verifies() {
        play(0..5).unwrap();
    }

    #[test]
    #[ignore = "long"]
    fn so_it_does_in_histories_5_to_49() {
        play_many(5..50).unwrap();
    }

    #[test]
    #[ignore = "long"]
    fn so_it_does_in_histories_50_to_99() {
        play_many(50..100).unwrap();
    }

    #[test]
    #[ignore = "long"]
    fn so_it_does_in_histories_100_to_149() {
        play_many(100..150).unwrap();
    }

    #[test]
    #[ignore = "long"]
    fn so_it_does_in_histories_150_to_199() {
        play_many(150..200).unwrap();
    }
}
