//! Index objects of the store, as they are after decryption.

use archive::fixtures::{gap, ledger, segment, site};
use archive::{ArchiveError, LedgerUpdate, Pack, PackId, PackLoss, PackedSegment, VaultArchive, VaultChange};
use store::IndexObject;
use wire::chain::ChainHead;
use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::{RangeSet, UnixMicros};

/// Whatever can be read is the same after it was compressed.
pub(crate) fn unpack(input: &[u8]) -> bool {
    let Ok(object) = IndexObject::from_content(input.to_vec()) else { return false };
    assert_eq!(IndexObject::from_content(object.to_content()), Ok(object));
    true
}

/// Whatever an archive is told, what it calls stored is held, and has a pack.
#[allow(clippy::unwrap_used, reason = "a panic is what the fuzzer looks for")]
pub(crate) fn apply(input: &[u8]) -> bool {
    let Ok(object) = IndexObject::from_content(input.to_vec()) else { return false };
    let dir = tempfile::tempdir().unwrap();
    let (archive, mut is_accepted) = (VaultArchive::open(dir.path()).unwrap(), true);
    for update in object.ledgers {
        let done = archive.submit_blocking(VaultChange::Stored { site: site(), update });
        assert!(!matches!(done, Err(ArchiveError::Panicked(_))), "{done:?}");
        is_accepted &= done.is_ok();
    }
    for (ledger, record) in archive.ledgers() {
        assert_eq!(record.stored(), record.present());
        for segment in archive.stored_segments(&ledger, &record.stored(), usize::MAX).unwrap() {
            assert!(!archive.packs_of(&ledger, segment.seq).unwrap().is_empty());
        }
    }
    is_accepted
}

/// Two segments are stored; then one is lost, and the other expires.
pub(crate) fn seeds() -> Vec<(String, Vec<u8>)> {
    let kinds = [Kind::Segment(segment(&ledger(1), 0).1), gap(1, 2), Kind::Segment(segment(&ledger(1), 1).1)];
    let entries = kinds.map(|kind| Entry::new(UnixMicros(1), kind).bytes().clone()).to_vec();
    let pack = |seq| Pack {
        id: PackId::of(1, u128::from(seq)),
        segments: vec![PackedSegment { seq, offset: 12 }],
        ..Pack::default()
    };
    let head = ChainHead::genesis(&ledger(1)).to_bytes();
    let about = LedgerUpdate { ledger: Some(ledger(1).to_proto()), head, entries, ..LedgerUpdate::default() };
    let loss = PackLoss { pack: pack(2).id, ranges: RangeSet::from(2..3).to_proto(), checked_us: 1 };
    let ledgers = vec![
        LedgerUpdate { packs: vec![pack(0), pack(2)], ..about.clone() },
        LedgerUpdate {
            lost: vec![loss],
            expired: RangeSet::from(0..1).to_proto(),
            deleted: vec![pack(0).id],
            ..about
        },
    ];
    let object = IndexObject { ledgers, ..IndexObject::default() };
    vec![
        ("made".to_owned(), prost::Message::encode_to_vec(&object)),
        ("compressed".to_owned(), object.to_content()),
    ]
}
