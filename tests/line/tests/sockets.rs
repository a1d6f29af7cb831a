//! Tests of congestion control and queue measurement on real sockets over the emulated WAN. Requires root.

#![allow(clippy::unwrap_used)] // a test's helpers panic like the test itself

use line::{Options, Outcome};

/// Above this, the emulated line stalls for as long as its round trip, and the result describes the hypervisor.
const STOLEN_CORES_MAX: f64 = 0.15;
const MEASUREMENTS_MAX: usize = 12;

/// Measures again if the hypervisor took the CPU away, whatever the result was. The last measurement always counts.
fn run(words: &str) -> Outcome {
    let measure = || line::run(&Options::parse(words.split_whitespace()).unwrap()).unwrap();
    let mut measurements = std::iter::repeat_with(measure).take(MEASUREMENTS_MAX - 1);
    let outcome =
        measurements.find(|outcome| outcome.stolen_cores <= STOLEN_CORES_MAX).unwrap_or_else(measure);
    assert!(outcome.void.is_empty(), "{:?}", outcome.void);
    outcome
}

#[test]
fn holdfast_fills_a_lossy_line_and_keeps_its_queue_short() {
    let outcome = run("--congestion holdfast --mbit 20 --rtt-ms 50 --loss-percent 1 --for 11 --from 4");
    assert!(outcome.share >= 0.85, "{outcome:?}");
    assert!(outcome.queue_ms.mean < 25.0, "{outcome:?}");
    assert!((0.005..0.015).contains(&outcome.path_loss), "{outcome:?}");
    assert!(outcome.retransmitted_share <= outcome.path_loss + 0.03, "{outcome:?}");
}

#[test]
fn cubic_and_tcp_share_a_clean_line_and_keep_its_queue_long() {
    let words = "--congestion cubic --beside cubic --live-kbit 400 --mbit 20 --rtt-ms 20 --for 9 --from 3";
    let outcome = run(words);
    let all = outcome.goodput_mbit + outcome.beside_mbit[0];
    assert!((0.9..0.97).contains(&(all / outcome.line_mbit)), "{outcome:?}");
    let ours = outcome.ours_of_both.unwrap();
    assert!((0.1..0.9).contains(&ours), "{outcome:?}");
    assert!(outcome.queue_ms.mean > 40.0 && outcome.queue_ms.max <= 100.0, "{outcome:?}");
    // Live data waits in the link's queue, but not behind the sender's bulk data.
    let live = outcome.live.unwrap();
    assert!(live.pieces >= 4 && live.ms.p50 < 400.0, "{live:?}");
}
