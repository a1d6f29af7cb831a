//! Paths that mislead: jitter, acknowledgements in lumps, policers, queues of a few packets.

use std::time::Duration;

use super::alone;
use super::path::{PathSpec, Policer};
use crate::congestion::model::PathModel;

#[test]
fn jitter_and_ack_aggregation_are_not_mistaken_for_a_queue() {
    for (mbit, rtt_ms) in [(5.0, 50.0), (100.0, 20.0), (100.0, 100.0)] {
        for (jitter, aggregation) in [(5.0, 0.0), (20.0, 0.0), (0.0, 5.0), (0.0, 20.0), (0.0, 50.0)] {
            let mut spec = PathSpec::new(mbit, rtt_ms, 100.0).loss(0.5);
            (spec.jitter, spec.aggregation) = (jitter / 1e3, aggregation / 1e3);
            let got = alone(spec, 5.0, 30.0);
            println!("| {mbit} Mbit/s, {rtt_ms} ms | jitter {jitter} ms, lumps {aggregation} ms | {got} |");
            // Beyond half a round trip it is out of reach, and the document says so.
            if jitter.max(aggregation) <= rtt_ms / 2.0 && aggregation < 50.0 {
                assert!(got.goodput >= 0.88 && got.queue_mean_ms < 45.0, "{got}");
            }
        }
    }
}

/// On a local network a busy receiver takes all that has come after 0.6 ms, but now and then it answers at once.
#[test]
fn a_receiver_that_is_slower_than_the_local_network_does_not_shrink_the_window() {
    const LINE: f64 = 125e6;
    let (mut model, mut now, mut delivered) = (PathModel::new(1452, None), Duration::ZERO, 0);
    for turn in 0..10_000 {
        let (bytes, delay_s) = if turn % 1000 == 0 { (1452, 50e-6) } else { (model.window(), 600e-6) };
        let sent = now;
        now += Duration::from_secs_f64((bytes as f64 / LINE).max(delay_s));
        model.on_sent(sent, bytes);
        model.on_ack(now, sent, bytes, false);
        model.on_end_acks(now, 0, false);
        delivered += bytes;
    }
    let share = delivered as f64 / now.as_secs_f64() / LINE;
    assert!(share > 0.9 && model.window() < 500_000, "{share} of the line, {:?}", model.estimate());
}

#[test]
fn a_policer_causes_few_retransmissions() {
    for (mbit, rtt_ms) in [(5.0, 50.0), (100.0, 20.0), (100.0, 100.0)] {
        for burst in [32e3, 128e3, 1e6] {
            let mut spec = PathSpec::new(mbit, rtt_ms, 100.0);
            spec.policer = Some(Policer { rate: mbit * 125e3 / 2.0, burst });
            let got = alone(spec, 5.0, 30.0);
            println!("| {mbit} Mbit/s, {rtt_ms} ms | policed to half, {} kB | {got} |", burst / 1e3);
            assert!(got.goodput >= 0.36, "{got}");
            assert!(got.retransmitted <= 0.08, "{got}");
        }
    }
}

#[test]
fn a_shallow_queue_causes_bounded_retransmissions() {
    for (mbit, rtt_ms) in [(5.0, 50.0), (100.0, 20.0), (100.0, 100.0)] {
        for queue_ms in [1.0, 3.0, 10.0] {
            for loss in [0.0, 1.0] {
                let got = alone(PathSpec::new(mbit, rtt_ms, queue_ms).loss(loss), 5.0, 30.0);
                println!("| {mbit} Mbit/s, {rtt_ms} ms | queue {queue_ms} ms, {loss} % | {got} |");
                assert!(got.goodput >= 0.75, "{got}");
                // quinn sends ten packets, or what fits into 2 ms, in one go: shorter queues lose some of them.
                let bursts = mbit < 50.0 && queue_ms < 10.0;
                assert!(got.retransmitted <= if bursts { 0.30 } else { 0.10 }, "{got}");
            }
        }
    }
}

#[test]
fn goodput_degrades_gracefully_under_heavy_loss() {
    for (loss, least) in [(10.0, 0.70), (15.0, 0.60), (25.0, 0.45)] {
        let got = alone(PathSpec::new(100.0, 100.0, 100.0).loss(loss), 5.0, 30.0);
        println!("| 100 Mbit/s, 100 ms | {loss} % | {got} |");
        assert!(got.goodput >= least, "{got}");
    }
}
