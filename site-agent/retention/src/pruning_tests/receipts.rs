//! Pruning in a vault that signs.

use std::time::Duration;

use archive::VaultArchive;
use archive::fixtures::{expire_first_segment, ledger, open_ledger, receipts, record_each_kind};
use wire::Seq;
use wire::clock::TrustedTime;
use wire::signing::testing::Installation;

use crate::plan::DeletionRules;
use crate::{OwedLedgers, PruningRules, prune};

#[test]
fn a_receipt_is_pruned_with_its_entry_and_others_survive_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let archive = VaultArchive::open(dir.path()).unwrap();
    archive.set_signer(Installation::new().node("hub-1").signer);
    open_ledger(&archive, &ledger(1));
    record_each_kind(&archive);
    expire_first_segment(&archive);
    let before = receipts(&archive);
    let pruning = Some(PruningRules { margin: Duration::ZERO, owed: OwedLedgers::None });
    let rules = DeletionRules { pruning, ..DeletionRules::default() };
    prune(&archive, &rules, TrustedTime::assumed(wire::clock::wall())).unwrap();
    drop(archive);
    let archive = VaultArchive::open(dir.path()).unwrap();
    assert!(archive.ledger(&ledger(1)).unwrap().is_pruned(Seq(0)));
    assert_eq!(archive.receipt(&ledger(1), Seq(0)).unwrap(), None);
    assert_eq!(archive.receipt(&ledger(1), Seq(3)).unwrap().as_ref(), Some(&before[3]));
}
