//! `holdfast-bench signing`: the share of a recorder's CPU time that signatures take.
//!
//! Two runs of an agent differ by more than that share. So the agent is measured as it is, and this process repeats what the
//! agent does for each segment: it signs the entry with both keys, and checks the hub's receipt.

use anyhow::{Context, ensure};
use bytes::Bytes;
use serde_json::json;
use testbed::rig::Settings;
use wire::chain::ChainHead;
use wire::entry::Entry;
use wire::signing::testing::Installation;
use wire::signing::{EntryPlace, verify_entry, verify_receipt};
use wire::{LedgerId, OriginId, Seq, SiteId, proto};

use crate::cpu::Snapshot;
use crate::record::{self, Args};

const ADDED_MAX: f64 = 0.03;
/// Enough for ticks of 10 ms.
const ROUNDS: u32 = 20_000;

/// CPU time for each segment.
struct SegmentCost {
    signing_ms: f64,
    checking_ms: f64,
}

/// Returns whether signatures add less than 3 %.
pub(crate) fn run(args: &Args) -> anyhow::Result<bool> {
    let settings = Settings::default();
    let agent_ms = record::agent_cpu_ms(args)? * settings.segment_s as f64;
    let SegmentCost { signing_ms, checking_ms } = segment_cost(&settings)?;
    let signatures_ms = signing_ms + checking_ms;
    let added = signatures_ms / (agent_ms - signatures_ms);
    let ok = (0.0..ADDED_MAX).contains(&added);
    eprintln!(
        "for each segment of {} s: the agent {agent_ms:.1} CPU-ms, of which signing {signing_ms:.3} and checking the receipt \
         {checking_ms:.3}; they add {:.2} %, and the limit is {:.0} %",
        settings.segment_s,
        added * 100.0,
        ADDED_MAX * 100.0
    );
    if args.json {
        let line = json!({
            "agent_cpu_ms": agent_ms, "signing_cpu_ms": signing_ms, "checking_cpu_ms": checking_ms, "added": added, "ok": ok,
        });
        println!("{line}");
    }
    Ok(ok)
}

fn segment_cost(settings: &Settings) -> anyhow::Result<SegmentCost> {
    let installation = Installation::new();
    let (recorder, node) = (installation.site("shop-1").signer, installation.node("hub-1").signer);
    let (site, ledger) =
        (SiteId::new("shop-1")?, LedgerId { origin: OriginId([1; 16]), stream: "yard/main".parse()? });
    let place =
        EntryPlace { site: &site, ledger: &ledger, seq: Seq(0), head_before: ChainHead::genesis(&ledger) };
    let unsigned = segment_entry(settings);
    let signed = recorder.sign_entry(place, unsigned.clone());
    let signatory = verify_entry(place, &signed)?.context("the entry is unsigned")?;
    ensure!(signatory.recorder_key.is_some(), "the recorder's own key hasn't signed");
    let receipt =
        node.sign_receipt(place, &signed, wire::clock::wall()).context("the node gave no receipt")?;
    Ok(SegmentCost {
        signing_ms: cpu_ms(|| !recorder.sign_entry(place, unsigned.clone()).signature().is_empty())?,
        checking_ms: cpu_ms(|| {
            let node = verify_receipt(place, &signed, &receipt);
            recorder.holder().is_some() && node.is_ok_and(|node| recorder.vouches_for(&node))
        })?,
    })
}

fn segment_entry(settings: &Settings) -> Entry {
    let (now, hash) = (wire::clock::wall(), Bytes::from_static(&[7; 32]));
    let fragment = proto::Fragment {
        bytes: 500_000,
        start_us: now.0,
        frames_hash: hash.clone(),
        hash: hash.clone(),
        ..Default::default()
    };
    let fragments = vec![fragment; (settings.segment_s * 1000 / settings.fragment_ms) as usize];
    let segment = proto::Segment { fragments, hash: hash.clone(), header_hash: hash, ..Default::default() };
    Entry::new(now, proto::entry::Kind::Segment(segment))
}

fn cpu_ms(succeeds: impl Fn() -> bool) -> anyhow::Result<f64> {
    let before = Snapshot::take(std::process::id());
    ensure!((0..ROUNDS).all(|_| succeeds()), "a signature has failed");
    Ok(Snapshot::take(std::process::id()).seconds_since(&before) * 1000.0 / f64::from(ROUNDS))
}
