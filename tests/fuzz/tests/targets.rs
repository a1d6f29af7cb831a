//! Every target takes its seeds, and whatever can be made of them in a while. For longer: `ops/test.sh --long`; for hours,
//! and with more sense: `ops/fuzz.sh`.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic")]

use std::time::Duration;

use fuzz::{Mutator, TARGETS, seeds, target};

/// Where a target's number of inputs takes longer, on a slow machine say, it gets fewer.
const LENGTH_MAX: Duration = Duration::from_secs(5);

/// Feeds a target with its seeds, and then with changed ones as long as `more` says. A panic names the input.
fn feed(name: &str, number: u64, mut more: impl FnMut(u32) -> bool) {
    let target = target(name).unwrap();
    let seeds = seeds(name);
    for (seed, bytes) in &seeds {
        let known = (target.run)(bytes);
        assert!(known || seed.starts_with("broke-"), "{name} can do nothing with its seed {seed}");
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
        fn none_is_missing_here() {
            assert_eq!(TARGETS.iter().map(|target| target.name).collect::<Vec<_>>(), [$(stringify!($name)),*]);
        }

        $(#[test]
        fn $name() {
            let inputs = target(stringify!($name)).unwrap().inputs;
            let began = wire::clock::now();
            feed(stringify!($name), 1, |fed| fed < inputs && began.elapsed() < LENGTH_MAX);
        })*

        /// A minute each, with other inputs every time.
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
    frames entries site_messages hub_messages configurations heartbeats journal segments exports rtsp onvif
    camera_messages site_toml hub_toml
}
