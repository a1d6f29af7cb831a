//! Runs one target under libFuzzer. See `ops/fuzz.sh`.

#![no_main]
#![allow(unsafe_code, reason = "libFuzzer's entry points are C")]

use std::path::Path;
use std::sync::OnceLock;

use fuzz::{Target, seeds, target};

static TARGET: OnceLock<&Target> = OnceLock::new();

libfuzzer_sys::fuzz_target!(
    init: {
        let wanted = |name| std::env::var(name).unwrap_or_else(|_| panic!("{name} is not set: use ops/fuzz.sh"));
        let name = wanted("HOLDFAST_FUZZ_TARGET");
        let found = target(&name).unwrap_or_else(|| panic!("there is no target {name}"));
        TARGET.get_or_init(|| found);
        // libFuzzer's hook aborts even on panics that are caught. Uncaught panics still abort without it.
        drop(std::panic::take_hook());
        for (seed, bytes) in seeds(&name) {
            let file = Path::new(&wanted("HOLDFAST_FUZZ_CORPUS")).join(format!("seed-{seed}"));
            std::fs::write(&file, bytes).unwrap_or_else(|error| panic!("write {}: {error}", file.display()));
        }
    },
    |input: &[u8]| {
        if let Some(target) = TARGET.get() {
            (target.run)(input);
        }
    }
);
