//! Runs every target briefly on its seeds and on mutations of them. Use `ops/test.sh --long` for longer runs, and
//! `ops/fuzz.sh` for coverage-guided fuzzing.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic")]

use std::time::Duration;

use fuzz::{Mutator, TARGETS, seeds, target};

/// Time limit per target, which cuts the run short on slow machines.
const LENGTH_MAX: Duration = Duration::from_secs(5);

/// Runs a target on its seeds, then on mutations while `more` returns true. Saves any input that panics.
fn feed(name: &str, number: u64, mut more: impl FnMut(u32) -> bool) {
    let target = target(name).unwrap();
    let seeds = seeds(name);
    for (seed, bytes) in &seeds {
        let known = (target.run)(bytes);
        assert!(known || seed.starts_with("broke-"), "{name} rejects its seed {seed}");
    }
    let mut mutator = Mutator::new(seeds.into_iter().map(|(_, bytes)| bytes).collect(), number);
    let mut fed = 0;
    while more(fed) {
        let input = mutator.input();
        if let Err(panic) = std::panic::catch_unwind(|| (target.run)(&input)) {
            let file = std::env::temp_dir().join(format!("broke-{name}-{number}-{fed}"));
            std::fs::write(&file, &input).unwrap();
            eprintln!("{name} breaks on {}: keep it in tests/fuzz/seeds/{name}", file.display());
            std::panic::resume_unwind(panic);
        }
        fed += 1;
    }
    println!("{name}: {fed} inputs");
}

macro_rules! targets {
    ($($name:ident)*) => {
        #[test]
        fn every_target_has_a_test() {
            assert_eq!(TARGETS.iter().map(|target| target.name).collect::<Vec<_>>(), [$(stringify!($name)),*]);
        }

        $(#[test]
        fn $name() {
            let inputs = target(stringify!($name)).unwrap().inputs;
            let began = wire::clock::now();
            feed(stringify!($name), 1, |fed| fed < inputs && began.elapsed() < LENGTH_MAX);
        })*

        /// One minute per target, with a random seed.
        mod long {
            use super::*;
            $(#[test]
            #[ignore = "a minute"]
            fn $name() {
                let began = wire::clock::now();
                feed(stringify!($name), wire::clock::seed(), |_| began.elapsed() < Duration::from_secs(60));
            })*
        }
    };
}

targets! {
    frames tunnel entries pruned event_records site_messages hub_messages module_reports configurations heartbeats joining package_signatures journal index_objects index_contents database_log segments encrypted_files previews feed_messages exports seekable_exports encoded_pictures signed_exports signatures authorities motion_state motion_video rtsp replay tracks multicast_groups onvif onvif_events
    camera_dialogues camera_messages fleet_toml fleet_csv till_journals gateway_requests gateway_messages rtsp_requests rtp_packets module_lines times posted_events request_bodies addresses proxies saved_files site_toml hub_toml
}
