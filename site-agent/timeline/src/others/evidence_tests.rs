//! Receipts and signed gaps from another real archive.

use archive::VaultArchive;
use archive::fixtures::{expire_first_segment, ledger, open_ledger, receipts, record_each_kind, send, site};
use archive::unfinished::NoUnfinishedSegments;
use bytes::Bytes;
use tempfile::TempDir;
use wire::signing::Signer;
use wire::signing::testing::Installation;
use wire::{Seq, TimeRange};

use super::{ArchiveLink, OtherArchive, OtherArchives, answer};

const ALWAYS: TimeRange = TimeRange::from_micros(0, 100_000_000);

fn archive_of(signer: &Signer) -> (VaultArchive, TempDir) {
    let dir = tempfile::tempdir().unwrap();
    let archive = VaultArchive::open(dir.path()).unwrap();
    archive.set_signer(signer.clone());
    open_ledger(&archive, &ledger(1));
    (archive, dir)
}

struct Direct {
    archive: VaultArchive,
}

impl ArchiveLink for Direct {
    fn ask(&self, question: &[u8]) -> Result<Bytes, String> {
        answer(&self.archive, &NoUnfinishedSegments, question).map_err(|error| error.to_string())
    }
}

#[test]
fn an_export_gets_receipts_and_signed_gaps_from_other_nodes() {
    let installation = Installation::new();
    let (former, _former_dir) = archive_of(&installation.node("hub-1").signer);
    record_each_kind(&former);
    expire_first_segment(&former);
    let others = || {
        let link = Box::new(Direct { archive: former.clone() });
        OtherArchives::new(
            &site(),
            [OtherArchive { node: "hub-1".into(), period: ALWAYS, uploads_stalled: None, link }],
        )
    };
    let (own, _dir) = archive_of(&Signer::default());
    let gaps =
        |others: &OtherArchives| others.gap_entries(&own, (&site(), &ledger(1).stream), ALWAYS).unwrap();
    let entry = former.entry(&ledger(1), Seq(3)).unwrap().unwrap();
    let expected = receipts(&former);
    assert_eq!(others().receipt(&own, &ledger(1), Seq(3), &entry).unwrap().as_ref(), Some(&expected[3]));

    let found = gaps(&others());
    assert_eq!(found.iter().map(|gap| gap.seq.0).collect::<Vec<_>>(), [4, 2], "the deletion comes first");
    assert_eq!(found[1].receipt.as_ref(), Some(&expected[2]));
    assert_eq!(Some(found[1].head_before), former.head_before(&ledger(1), Seq(2)).unwrap());
    send(&former, &own, Vec::new());
    assert_eq!(gaps(&others()), found, "each once, with its receipt");
}
