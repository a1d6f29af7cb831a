//! Real segments of one camera, for tests.

use archive::LedgerSender;
use archive::fixtures::{ledger, segment, site};
use media::read::fragment_info;
use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::{SegmentNumber, UnixMicros, proto};

use crate::Vault;
use crate::journal::NewJournalPart;

/// With the times that a session finds in them.
pub(crate) fn parts(number: u64) -> Vec<NewJournalPart> {
    let part = |(part, data): (u32, bytes::Bytes)| {
        let (start, end, key) = match fragment_info(&data) {
            Ok(info) => (UnixMicros(info.first_arrival_us), UnixMicros(info.end_us), info.key),
            Err(_) => (UnixMicros::MAX, UnixMicros::MIN, false),
        };
        NewJournalPart {
            site: site(),
            ledger: ledger(1),
            segment: SegmentNumber(number),
            part,
            start,
            end,
            key,
            data,
        }
    };
    (0..).zip(segment(&ledger(1), number).0).map(part).collect()
}

pub(crate) fn agent() -> LedgerSender {
    LedgerSender::agent(&site())
}

/// Stores the ledger's next entry.
pub(crate) async fn enter(vault: &Vault, kind: Kind) {
    vault.claim(&agent(), &ledger(1), &proto::LedgerState::default()).await.unwrap();
    let next = vault.archive().ledger(&ledger(1)).unwrap().next();
    vault.store_entries(&site(), &ledger(1), next, vec![Entry::new(UnixMicros(9), kind)]).await.unwrap();
}

pub(crate) async fn enter_segment(vault: &Vault, number: u64) {
    enter(vault, Kind::Segment(segment(&ledger(1), number).1)).await;
}
