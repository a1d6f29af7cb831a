//! Seeded tamperings: both verifiers have to name exactly the seconds that were tampered with.

use std::collections::BTreeSet;
use std::ops::Range;

use media::proof::{FindingKind, Verdict};
use media::seekable::wrap;
use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt, SeedableRng};

use super::ways::{Forger, Tampering, WAYS};
use super::workshop::Workshop;
use crate::scene::at;
use crate::verifiers::verify_export_with;

/// The nearest one: a run's last fragment ends with the arrival of its last frame.
fn whole_second(at_us: i64) -> i64 {
    (at_us - at(0.0).0 + 500_000).div_euclid(1_000_000)
}

async fn tamper(seeds: Range<usize>) {
    let shop = Workshop::open().await;
    for seed in seeds {
        let (name, way) = WAYS[seed % WAYS.len()];
        println!("seed {seed}: {name}");
        let mut forger =
            Forger { shop: &shop, random: Xoshiro256PlusPlus::seed_from_u64(u64::try_from(seed).unwrap()) };
        let Tampering { file, trust, expected } = way(&mut forger);
        let file = file.bytes();
        // A file with a broken table can't be indexed.
        let seekable = forger.random.random_bool(0.3).then(|| wrap(&file).ok()).flatten();
        let report = verify_export_with(seekable.unwrap_or(file).as_slice(), &trust);
        let named = report.findings.iter().flat_map(|finding| {
            (whole_second(finding.from_us)..whole_second(finding.to_us)).map(|second| (finding.kind, second))
        });
        assert_eq!(named.collect::<BTreeSet<_>>(), expected.iter().copied().collect(), "{report:#?}");
        let verdict = match expected[0].0 {
            FindingKind::LeftOut if trust.authority.is_some() || !trust.fingerprints.is_empty() => {
                Verdict::Verified
            }
            FindingKind::LeftOut => Verdict::Unchecked,
            FindingKind::Unsigned => Verdict::Unsigned,
            _ => Verdict::Failed,
        };
        assert_eq!(report.verdict, verdict, "{report:#?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_way_of_tampering_is_found_to_the_second() {
    tamper(0..3 * WAYS.len()).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a thousand files; ops/test.sh --long"]
async fn a_thousand_tamperings_are_found_to_the_second() {
    tamper(0..1000).await;
}

/// Most of a file is footage, so the bits are chosen from its header, its proof and its indexes.
#[tokio::test(flavor = "multi_thread")]
async fn no_bit_around_the_footage_can_be_flipped() {
    let shop = Workshop::open().await;
    let exported = shop.genuine().export(&shop.ours.node);
    let (genuine, mut random) = (wrap(&exported.bytes()).unwrap(), Xoshiro256PlusPlus::seed_from_u64(1));
    let find = |kind: &[u8]| genuine.windows(4).rposition(|found| found == kind).unwrap() - 4;
    let header = genuine.windows(4).position(|found| found == b"uuid").unwrap() - 4;
    let (proof, keyframes, index) =
        (header + exported.fragments.concat().len(), find(b"mfra"), find(b"moov"));
    for part in [0..44, 44..header, proof..keyframes, keyframes..index, index..genuine.len()] {
        for _ in 0..6 {
            let (mut file, at) = (genuine.clone(), random.random_range(part.clone()));
            file[at] ^= 1 << random.random_range(0..8);
            println!("byte {at} of {part:?}");
            assert_eq!(verify_export_with(file.as_slice(), &shop.ours.by_ca()).verdict, Verdict::Failed);
        }
    }
    for file in [&genuine[..index], &genuine[..genuine.len() - 1], &[&genuine[..], &[0]].concat()] {
        assert_eq!(verify_export_with(file, &shop.ours.by_ca()).verdict, Verdict::Failed);
    }
}
