use std::time::Duration;

use archive::unfinished::NoUnfinishedSegments;
use archive::verify::verify;
use bytes::Bytes;
use media::proof::verify_export;
use media::read::rebuild_entry;
use media::{ArrivalTime, Segmenter, SegmenterConfig, SegmenterOutput, VideoCodec, VideoFrame, VideoTrack};
use playback::StreamFootage;
use playback::export::export_range;
use wire::session::hub::AssemblyResult;
use wire::session::site::recovered_from;
use wire::{SiteId, TimeRange, UnixMicros};

use super::*;
use crate::journal::NewJournalPart;

const OLD: OriginId = OriginId([1; 16]);
const NEW: OriginId = OriginId([2; 16]);

fn site() -> SiteId {
    SiteId::new("shop-1").unwrap()
}

fn agent() -> LedgerSender {
    LedgerSender::agent(&site())
}

fn ledger(origin: OriginId) -> LedgerId {
    LedgerId { origin, stream: "till-1/main".parse().unwrap() }
}

/// Parts of a real segment, its run's first; what is inside the frames does not matter here.
fn parts(ledger: &LedgerId) -> Vec<NewJournalPart> {
    parts_of(ledger, SegmentNumber(0))
}

fn parts_of(ledger: &LedgerId, number: SegmentNumber) -> Vec<NewJournalPart> {
    parts_with_keyframes_every(1, ledger, number)
}

fn parts_with_keyframes_every(frames: i64, ledger: &LedgerId, number: SegmentNumber) -> Vec<NewJournalPart> {
    let second = Duration::from_secs(1);
    let config = SegmenterConfig { segment: 10 * second, fragment: second, first_segment: 10 * second };
    let mut segmenter = Segmenter::new(ledger.clone(), config, 0).of_site(&site()).starting_at(number);
    let sample_entry = Bytes::from_static(b"\0\0\0\x08avc1");
    let track =
        VideoTrack { codec: VideoCodec::H264, sample_entry, rfc6381: "avc1".into(), width: 16, height: 16 };
    let mut outputs = segmenter.connected(track, None);
    for n in 0..5i64 {
        let arrival = ArrivalTime { wall: UnixMicros(n * 1_000_000), boot_us: n.unsigned_abs() * 1_000_000 };
        outputs.extend(segmenter.video(VideoFrame {
            pts_90k: n * 90_000,
            rtp: 0,
            key: n % frames == 0,
            data: vec![0, 0, 0, 2, if n % frames == 0 { 0x65 } else { 0x41 }, 0x88].into(),
            arrival,
            sender_report: None,
        }));
    }
    let part = |output| match output {
        SegmenterOutput::Part(part) => Some(NewJournalPart {
            site: site(),
            ledger: ledger.clone(),
            segment: part.segment,
            part: part.part,
            start: part.first_arrival.wall,
            end: part.last_arrival.wall,
            key: part.key,
            data: part.data,
        }),
        SegmenterOutput::Closed(_) => None,
    };
    outputs.into_iter().filter_map(part).collect()
}

#[tokio::test]
async fn a_tail_of_a_lost_run_becomes_an_entry_of_the_vault() {
    let dir = tempfile::tempdir().unwrap();
    let vault = Vault::open(dir.path(), 1 << 20).unwrap();
    for part in parts(&ledger(OLD)) {
        vault.store_part(&part).await.unwrap();
    }
    assert_eq!(
        salvage_unfinished_segments(&vault, &agent(), OLD).await.unwrap(),
        0,
        "the current run's tail is its own to close"
    );
    assert_eq!(salvage_unfinished_segments(&vault, &agent(), NEW).await.unwrap(), 1);
    assert!(vault.journal().all().is_empty(), "the journal is free of it");
    let found = vault
        .archive()
        .query(&site(), &ledger(OLD).stream, TimeRange::new(UnixMicros(0), UnixMicros::MAX))
        .unwrap();
    assert_eq!(found.len(), 1);
    assert!(found[0].present);
    let Some(Kind::Salvage(entry)) = found[0].entry.kind() else { panic!("{:?}", found[0].entry) };
    assert_eq!(entry.continues.as_ref().unwrap().origin, OLD.0.as_slice());
    drop(vault);
    let report = verify(dir.path(), |_| {}).unwrap();
    assert_eq!((report.segments, report.bad.len(), report.orphans), (1, 0, 0));
}

#[tokio::test]
async fn salvaged_footage_exports_with_a_valid_proof() {
    let dir = tempfile::tempdir().unwrap();
    let vault = Vault::open(dir.path(), 1 << 20).unwrap();
    // The vault gives it another number than the run that recorded it.
    for part in parts_of(&ledger(OLD), SegmentNumber(7)) {
        vault.store_part(&part).await.unwrap();
    }
    assert_eq!(salvage_unfinished_segments(&vault, &agent(), NEW).await.unwrap(), 1);
    let (mut file, stream, range) = (Vec::new(), ledger(OLD).stream, TimeRange::from_micros(0, 3_000_000));
    export_range(
        &StreamFootage::new(vault.archive(), &NoUnfinishedSegments, &site(), &stream),
        range,
        &mut file,
    )
    .unwrap();
    let report = verify_export(file.as_slice());
    assert_eq!((report.ok, report.proven, report.fragments), (true, 3, 3), "{:?}", report.problems);
}

#[tokio::test]
async fn a_tail_is_salvaged_once_however_often_the_hub_restarts() {
    let dir = tempfile::tempdir().unwrap();
    for salvaged in [1, 0, 0] {
        let vault = Vault::open(dir.path(), 1 << 20).unwrap();
        if salvaged > 0 {
            for part in parts(&ledger(OLD)) {
                vault.store_part(&part).await.unwrap();
            }
        }
        assert_eq!(salvage_unfinished_segments(&vault, &agent(), NEW).await.unwrap(), salvaged);
    }
}

#[tokio::test]
async fn a_tail_recovered_by_a_later_run_is_not_salvaged() {
    let dir = tempfile::tempdir().unwrap();
    let vault = Vault::open(dir.path(), 1 << 20).unwrap();
    let parts = parts(&ledger(OLD));
    let bytes: Vec<u8> = parts.iter().flat_map(|part| part.data.to_vec()).collect();
    for part in parts {
        vault.store_part(&part).await.unwrap();
    }
    let mut segment = rebuild_entry(SegmentNumber(0), &bytes).unwrap().segment;
    segment.recovered_from = Some(proto::SegmentName {
        origin: Bytes::copy_from_slice(&OLD.0),
        stream: ledger(OLD).stream.into(),
        number: 0,
    });
    let state = proto::LedgerState::default();
    vault.claim(&agent(), &ledger(NEW), &state).await.unwrap();
    let entry = wire::entry::Entry::new(UnixMicros(9), Kind::Segment(segment));
    vault.store_entries(&site(), &ledger(NEW), wire::Seq(0), vec![entry]).await.unwrap();
    assert_eq!(salvage_unfinished_segments(&vault, &agent(), NEW).await.unwrap(), 0);
    assert_eq!(vault.journal().all().len(), 1);
}

/// An entry and the parts of a segment that is said to have been recovered from segment 0 of [`OLD`].
async fn recovered_by(vault: &Vault, by: &LedgerSender, parts: Vec<NewJournalPart>) -> LedgerId {
    let ledger = parts[0].ledger.clone();
    let bytes: Vec<u8> = parts.iter().flat_map(|part| part.data.to_vec()).collect();
    let mut segment = rebuild_entry(SegmentNumber(0), &bytes).unwrap().segment;
    segment.recovered_from = Some(proto::SegmentName {
        origin: Bytes::copy_from_slice(&OLD.0),
        stream: ledger.stream.as_str().to_owned(),
        number: 0,
    });
    vault.claim(by, &ledger, &proto::LedgerState::default()).await.unwrap();
    let entry = wire::entry::Entry::new(UnixMicros(9), Kind::Segment(segment));
    vault.store_entries(&by.site, &ledger, Seq(0), vec![entry]).await.unwrap();
    for part in parts {
        vault.store_part(&NewJournalPart { site: by.site.clone(), ..part }).await.unwrap();
    }
    ledger
}

#[tokio::test]
async fn a_salvaged_part_of_a_recovered_segment_exports_and_is_salvaged_once() {
    let dir = tempfile::tempdir().unwrap();
    let vault = Vault::open(dir.path(), 1 << 20).unwrap();
    vault.claim(&agent(), &ledger(OLD), &proto::LedgerState::default()).await.unwrap();
    let renamed = parts(&ledger(OLD)).into_iter().map(|part| NewJournalPart { ledger: ledger(NEW), ..part });
    recovered_by(&vault, &agent(), renamed.collect()).await;
    salvage_abandoned_segment(&vault, &vault.journal().all()[0]).await.unwrap();
    let (site, stream) = (site(), ledger(OLD).stream);
    let footage = StreamFootage::new(vault.archive(), &NoUnfinishedSegments, &site, &stream);
    let mut file = Vec::new();
    export_range(&footage, TimeRange::from_micros(0, 3_000_000), &mut file).unwrap();
    let report = verify_export(file.as_slice());
    assert_eq!((report.ok, report.proven, report.fragments), (true, 3, 3), "{:?}", report.problems);
    drop(vault);
    assert!(Vault::open(dir.path(), 1 << 20).unwrap().journal().all().is_empty());
}

#[tokio::test]
async fn a_segment_cannot_claim_another_sites_tail() {
    let dir = tempfile::tempdir().unwrap();
    let vault = Vault::open(dir.path(), 1 << 20).unwrap();
    vault.claim(&agent(), &ledger(OLD), &proto::LedgerState::default()).await.unwrap();
    for part in parts(&ledger(OLD)) {
        vault.store_part(&part).await.unwrap();
    }
    let thief = LedgerSender::agent(&SiteId::new("shop-2").unwrap());
    let forged = recovered_by(&vault, &thief, parts(&ledger(NEW))).await;
    let known = wire::session::hub::VaultView::segment(&vault, &forged, SegmentNumber(0)).unwrap();
    assert_eq!(known.recovered_from, None, "all parts are asked for");
    assert_eq!(vault.assemble_segment(&forged, SegmentNumber(0), Seq(0)).await, AssemblyResult::Held);
    assert_eq!(vault.journal().of_ledger(&ledger(OLD)).len(), 1, "it is still there");
    assert_eq!(salvage_unfinished_segments(&vault, &agent(), NEW).await.unwrap(), 1);
}

#[tokio::test]
async fn a_tail_is_salvaged_if_the_recovered_segment_has_other_content() {
    let dir = tempfile::tempdir().unwrap();
    let vault = Vault::open(dir.path(), 1 << 20).unwrap();
    vault.claim(&agent(), &ledger(OLD), &proto::LedgerState::default()).await.unwrap();
    for part in parts(&ledger(OLD)) {
        vault.store_part(&part).await.unwrap();
    }
    // Of the same site, but what it has is something else.
    let forged = recovered_by(&vault, &agent(), parts(&ledger(NEW))).await;
    assert_eq!(salvage_unfinished_segments(&vault, &agent(), NEW).await.unwrap(), 0, "it may be made of it");
    assert_eq!(vault.assemble_segment(&forged, SegmentNumber(0), Seq(0)).await, AssemblyResult::Held);
    assert_eq!(salvage_unfinished_segments(&vault, &agent(), NEW).await.unwrap(), 1);
    assert!(vault.journal().all().is_empty());
}

#[tokio::test]
async fn what_a_recovered_segment_lacks_is_exported_although_it_begins_between_two_keyframes() {
    let dir = tempfile::tempdir().unwrap();
    let vault = Vault::open(dir.path(), 1 << 20).unwrap();
    vault.claim(&agent(), &ledger(OLD), &proto::LedgerState::default()).await.unwrap();
    let sent = parts_with_keyframes_every(3, &ledger(OLD), SegmentNumber(0));
    for part in &sent {
        vault.store_part(part).await.unwrap();
    }
    let written = sent.into_iter().take(3).map(|part| NewJournalPart { ledger: ledger(NEW), ..part });
    let recovered = recovered_by(&vault, &agent(), written.collect()).await;
    assert_eq!(vault.assemble_segment(&recovered, SegmentNumber(0), Seq(0)).await, AssemblyResult::Held);
    assert_eq!(salvage_unfinished_segments(&vault, &agent(), NEW).await.unwrap(), 1);
    let (site, stream) = (site(), ledger(OLD).stream);
    let footage = StreamFootage::new(vault.archive(), &NoUnfinishedSegments, &site, &stream);
    for from in [0, 2_000_000] {
        let mut file = Vec::new();
        export_range(&footage, TimeRange::from_micros(from, 3_000_000), &mut file).unwrap();
        let report = verify_export(file.as_slice());
        assert!(report.ok && report.gaps.is_empty(), "from {from}: {report:?}");
    }
}

/// Damages the last byte of a part in the journal, while nobody has it open.
fn damage(vault_dir: &std::path::Path, part: &NewJournalPart) {
    let damaged = std::fs::read_dir(vault_dir.join("tails")).unwrap().any(|file| {
        let path = file.unwrap().path();
        let mut bytes = std::fs::read(&path).unwrap();
        let at = bytes.windows(part.data.len()).position(|some| some == part.data);
        at.map(|at| {
            bytes[at + part.data.len() - 1] ^= 1;
            std::fs::write(&path, bytes).unwrap();
        })
        .is_some()
    });
    assert!(damaged, "the part is not in the journal");
}

#[tokio::test]
async fn parts_before_and_after_a_damaged_record_are_salvaged() {
    for restarted in [true, false] {
        let dir = tempfile::tempdir().unwrap();
        let mut vault = Vault::open(dir.path(), 1 << 20).unwrap();
        let parts = parts(&ledger(OLD));
        for part in &parts {
            vault.store_part(part).await.unwrap();
        }
        damage(dir.path(), &parts[2]);
        if restarted {
            drop(vault);
            vault = Vault::open(dir.path(), 1 << 20).unwrap();
        }
        assert_eq!(salvage_unfinished_segments(&vault, &agent(), NEW).await.unwrap(), 1);
        let found = vault
            .archive()
            .query(&site(), &ledger(OLD).stream, TimeRange::new(UnixMicros(0), UnixMicros::MAX))
            .unwrap();
        let fragments: Vec<_> = found
            .iter()
            .filter(|one| one.present)
            .filter_map(|one| match one.entry.kind() {
                Some(Kind::Salvage(salvage)) => salvage.segment.as_ref(),
                _ => None,
            })
            .map(|segment| segment.fragments.len())
            .collect();
        assert_eq!(fragments, [1, parts.len() - 3]);
        drop(vault);
        let vault = Vault::open(dir.path(), 1 << 20).unwrap();
        assert_eq!(salvage_unfinished_segments(&vault, &agent(), NEW).await.unwrap(), 0, "once is enough");
        drop(vault);
        let report = verify(dir.path(), |_| {}).unwrap();
        assert!(report.ok && report.segments == 2 && report.orphans == 0, "{report:?}");
    }
}

#[tokio::test]
async fn a_tail_without_a_header_borrows_one_from_the_same_run() {
    let dir = tempfile::tempdir().unwrap();
    let vault = Vault::open(dir.path(), 1 << 20).unwrap();
    let parts = parts(&ledger(OLD));
    let whole = recovered_by(&vault, &agent(), parts.clone()).await;
    assert_eq!(vault.assemble_segment(&whole, SegmentNumber(0), Seq(0)).await, AssemblyResult::Held);
    for part in &parts[1..] {
        vault.store_part(&NewJournalPart { segment: SegmentNumber(1), ..part.clone() }).await.unwrap();
    }
    assert_eq!(salvage_unfinished_segments(&vault, &agent(), NEW).await.unwrap(), 1);
}

#[tokio::test]
async fn a_damaged_part_is_requested_again_and_completes_the_segment() {
    let dir = tempfile::tempdir().unwrap();
    let vault = Vault::open(dir.path(), 1 << 20).unwrap();
    let parts = parts(&ledger(NEW));
    let bytes: Vec<u8> = parts.iter().flat_map(|part| part.data.to_vec()).collect();
    let segment = rebuild_entry(SegmentNumber(0), &bytes).unwrap().segment;
    vault.claim(&agent(), &ledger(NEW), &proto::LedgerState::default()).await.unwrap();
    let entry = wire::entry::Entry::new(UnixMicros(9), Kind::Segment(segment));
    vault.store_entries(&site(), &ledger(NEW), Seq(0), vec![entry]).await.unwrap();
    for part in &parts {
        vault.store_part(part).await.unwrap();
    }
    damage(dir.path(), &parts[3]);
    let of = ledger(NEW);
    let complete = || vault.assemble_segment(&of, SegmentNumber(0), Seq(0));
    assert_eq!(complete().await, AssemblyResult::Mismatch, "the site is asked");
    let kept = vault.journal().parts(&ledger(NEW), SegmentNumber(0));
    assert_eq!(kept.len(), parts.len() as u64 - 1, "the others stay, should it not have them any more");
    vault.store_part(&parts[3]).await.unwrap();
    assert_eq!(complete().await, AssemblyResult::Held);
}

#[tokio::test]
async fn a_tail_whose_segment_the_site_had_to_free_is_salvaged() {
    let dir = tempfile::tempdir().unwrap();
    let vault = Vault::open(dir.path(), 1 << 20).unwrap();
    let parts = parts(&ledger(NEW));
    let bytes: Vec<u8> = parts.iter().flat_map(|part| part.data.to_vec()).collect();
    let last = parts.len() - 1;
    for part in parts.into_iter().take(last) {
        vault.store_part(&part).await.unwrap();
    }
    let segment = rebuild_entry(SegmentNumber(0), &bytes).unwrap().segment;
    let (start_us, end_us) = (segment.start_us, segment.end_us);
    vault.claim(&agent(), &ledger(NEW), &proto::LedgerState::default()).await.unwrap();
    let (site_id, new) = (site(), ledger(NEW));
    let write = |kind| wire::entry::Entry::new(UnixMicros(9), kind);
    let take = |seq, entry| vault.store_entries(&site_id, &new, wire::Seq(seq), vec![entry]);
    take(0, write(Kind::Segment(segment))).await.unwrap();
    assert_eq!(salvage_unfinished_segments(&vault, &agent(), NEW).await.unwrap(), 0, "the rest may come");
    let gone = proto::Tombstone {
        ledger: Some(ledger(NEW).to_proto()),
        seqs: vec![proto::Range { start: 0, end: 1 }],
        cause: proto::GapCause::LostBeforeReplication.into(),
        start_us,
        end_us,
    };
    take(1, write(Kind::Tombstone(gone))).await.unwrap();
    assert_eq!(salvage_unfinished_segments(&vault, &agent(), NEW).await.unwrap(), 1);
    let found = vault
        .archive()
        .query(&site(), &ledger(NEW).stream, TimeRange::new(UnixMicros(0), UnixMicros::MAX))
        .unwrap();
    let held: Vec<_> = found.iter().filter(|one| one.present && one.entry.segment().is_some()).collect();
    assert_eq!(held.len(), 1, "all that came of it");
    assert!(held[0].end < UnixMicros(end_us) + Duration::from_micros(1));
    // The site learns that it is no longer wanted.
    let view = wire::session::hub::VaultView::gone(&vault, &ledger(NEW));
    assert_eq!(view, wire::RangeSet::from(0..1));
}

#[tokio::test]
async fn a_tail_that_its_run_has_gone_on_without_is_salvaged() {
    let dir = tempfile::tempdir().unwrap();
    let (vault, ledger) = (Vault::open(dir.path(), 1 << 20).unwrap(), ledger(NEW));
    vault.claim(&agent(), &ledger, &proto::LedgerState::default()).await.unwrap();
    for part in parts_of(&ledger, SegmentNumber(1)) {
        vault.store_part(&part).await.unwrap();
    }
    for (seq, number, salvaged) in [(0, 0, 0), (1, 3, 1)] {
        let parts = parts_of(&ledger, SegmentNumber(number));
        let bytes: Vec<u8> = parts.iter().flat_map(|part| part.data.to_vec()).collect();
        let segment = proto::Segment {
            end_us: 60_000_000,
            ..rebuild_entry(SegmentNumber(number), &bytes).unwrap().segment
        };
        let entry = wire::entry::Entry::new(UnixMicros(9), Kind::Segment(segment));
        vault.store_entries(&site(), &ledger, Seq(seq), vec![entry]).await.unwrap();
        assert_eq!(
            salvage_unfinished_segments(&vault, &agent(), NEW).await.unwrap(),
            salvaged,
            "after {number}"
        );
    }
}

#[tokio::test]
async fn only_the_recording_host_closes_its_tail() {
    let dir = tempfile::tempdir().unwrap();
    let vault = Vault::open(dir.path(), 1 << 20).unwrap();
    let host = LedgerSender { site: site(), host: Some("hub-2".to_owned()) };
    vault.claim(&host, &ledger(OLD), &proto::LedgerState::default()).await.unwrap();
    for part in parts(&ledger(OLD)) {
        vault.store_part(&part).await.unwrap();
    }
    // The site comes back under another run, while the standby goes on.
    assert_eq!(salvage_unfinished_segments(&vault, &agent(), NEW).await.unwrap(), 0);
    assert!(
        vault.unfinished_ledgers(&agent()).is_empty(),
        "the hub must not list parts that the site did not send"
    );
    vault.end_earlier_ledgers(&agent(), NEW, &Default::default()).await.unwrap();
    assert!(!vault.archive().ledger(&ledger(OLD)).unwrap().ended, "nor does it end the run");
    assert_eq!(salvage_unfinished_segments(&vault, &host, NEW).await.unwrap(), 0, "it goes on");
    assert_eq!(vault.unfinished_ledgers(&host).len(), 1);
    // The ledger has one writer: neither the site nor another host continues it.
    let other = LedgerSender { host: Some("hub-3".to_owned()), ..host.clone() };
    for by in [&agent(), &other] {
        let refused = vault.claim(by, &ledger(OLD), &proto::LedgerState::default()).await;
        assert!(matches!(refused, Err(VaultError::Archive(ArchiveError::NotTheirs(_)))), "{refused:?}");
    }
    // The host comes back with an empty disk, and offers nothing.
    vault.end_earlier_ledgers(&host, NEW, &Default::default()).await.unwrap();
    assert_eq!(salvage_unfinished_segments(&vault, &host, NEW).await.unwrap(), 1);
    assert!(vault.journal().all().is_empty());
}

#[tokio::test]
async fn footage_lost_before_forwarding_gets_a_tombstone_with_its_cause() {
    let dir = tempfile::tempdir().unwrap();
    let vault = Vault::open(dir.path(), 1 << 20).unwrap();
    let host = LedgerSender { site: site(), host: Some("hub-2".to_owned()) };
    let ended = proto::LedgerState { ended: true, ..Default::default() };
    vault.claim(&host, &ledger(OLD), &ended).await.unwrap();
    let bytes: Vec<u8> = parts(&ledger(OLD)).iter().flat_map(|part| part.data.to_vec()).collect();
    let segment = rebuild_entry(SegmentNumber(0), &bytes).unwrap().segment;
    let entry = wire::entry::Entry::new(UnixMicros(9), Kind::Segment(segment));
    vault.store_entries(&site(), &ledger(OLD), wire::Seq(0), vec![entry]).await.unwrap();
    let only = std::collections::BTreeSet::new();
    assert_eq!(vault.archive().settled_digest(&host, &only).count, 0, "its bytes are wanted");
    assert_eq!(vault.archive().settled_digest(&agent(), &only).count, 0);
    vault.record_lost(vec![(ledger(OLD), wire::RangeSet::from(0..5))]).await.unwrap();
    assert_eq!(vault.archive().settled_digest(&host, &only).count, 1);
    assert_eq!(
        vault.archive().settled_digest(&agent(), &only).count,
        0,
        "what a host brings is not the site's"
    );
    let found = vault
        .archive()
        .query(&site(), &ledger(OLD).stream, TimeRange::new(UnixMicros(0), UnixMicros::MAX))
        .unwrap();
    let cause = found.iter().find_map(|one| match one.entry.kind() {
        Some(Kind::Tombstone(gone)) => Some(gone.cause()),
        _ => None,
    });
    assert_eq!(cause, Some(proto::GapCause::LostBeforeReplication));
}

#[tokio::test]
async fn freed_segments_are_not_restored_from_the_journal() {
    let dir = tempfile::tempdir().unwrap();
    let vault = Vault::open(dir.path(), 1 << 20).unwrap();
    let (of, parts) = (ledger(NEW), parts(&ledger(NEW)));
    let bytes: Vec<u8> = parts.iter().flat_map(|part| part.data.to_vec()).collect();
    for part in parts {
        vault.store_part(&part).await.unwrap();
    }
    let segment = rebuild_entry(SegmentNumber(0), &bytes).unwrap().segment;
    vault.claim(&agent(), &of, &proto::LedgerState::default()).await.unwrap();
    let entry = wire::entry::Entry::new(UnixMicros(9), Kind::Segment(segment));
    vault.store_entries(&site(), &of, wire::Seq(0), vec![entry]).await.unwrap();
    let completed = vault.assemble_segment(&of, SegmentNumber(0), wire::Seq(0)).await;
    assert_eq!(completed, wire::session::hub::AssemblyResult::Held);
    let own = LedgerId { origin: vault.origin(), stream: of.stream.clone() };
    let (archive, at) = (vault.archive().clone(), UnixMicros(9));
    let open = ArchiveChange::OpenSalvage { ledger: own.clone(), site: site(), opened: at };
    archive.submit(open).await.unwrap();
    let (seqs, cause) = (wire::RangeSet::from(0..1), proto::GapCause::Expired);
    archive.submit(ArchiveChange::Free { ledger: own, at, of, seqs, cause }).await.unwrap();
    let deleted = tokio::task::spawn_blocking(move || archive.delete_freed_files(9).unwrap()).await.unwrap();
    assert_eq!(deleted, 1);
    drop(vault);
    let vault = Vault::open(dir.path(), 1 << 20).unwrap();
    assert!(vault.journal().all().is_empty(), "{:?}", vault.journal().all().len());
    assert_eq!(salvage_unfinished_segments(&vault, &agent(), NEW).await.unwrap(), 0);
}

/// Commits one segment as a local standby would.
async fn recorded_by_a_standby(vault: &Vault, site: &SiteId, ledger: &LedgerId) {
    let opened = UnixMicros(0);
    let open = ArchiveChange::OpenStandby { ledger: ledger.clone(), site: site.clone(), opened };
    vault.archive().submit(open).await.unwrap();
    let bytes: Vec<u8> = parts(ledger).iter().flat_map(|part| part.data.to_vec()).collect();
    let segment = rebuild_entry(SegmentNumber(0), &bytes).unwrap().segment;
    let file = vault.archive().incoming_path(ledger, SegmentNumber(0), bytes.len() as u64).unwrap();
    std::fs::write(&file, &bytes).unwrap();
    let (ledger, kind) = (ledger.clone(), Kind::Segment(segment));
    let change = ArchiveChange::Append { ledger, at: UnixMicros(9), kind, file: Some(file) };
    vault.archive().submit(change).await.unwrap();
}

#[tokio::test]
async fn standby_footage_is_reindexed_after_the_index_was_lost() {
    let dir = tempfile::tempdir().unwrap();
    let vault = Vault::open(dir.path(), 1 << 20).unwrap();
    let other = SiteId::new("shop-2").unwrap();
    recorded_by_a_standby(&vault, &site(), &ledger(OLD)).await;
    recorded_by_a_standby(&vault, &other, &ledger(NEW)).await;
    assert_eq!(vault.adopt_unindexed_files(&site()).await.unwrap(), 0, "nothing is lost");
    drop(vault);
    std::fs::remove_dir_all(dir.path().join("index")).unwrap();

    let vault = Vault::open(dir.path(), 1 << 20).unwrap();
    assert!(vault.archive().is_index_lost() && vault.archive().ledgers().is_empty());
    // A ledger that goes on is left to whoever writes it: its entry may be on its way.
    let running = LedgerId { origin: OriginId([7; 16]), ..ledger(OLD) };
    recorded_by_a_standby(&vault, &site(), &running).await;
    assert_eq!(vault.adopt_unindexed_files(&site()).await.unwrap(), 1);
    assert!(vault.archive().is_index_lost(), "the other site has not been heard");
    let (entered, record) =
        vault.archive().ledgers().into_iter().find(|(id, _)| *id != running).expect("a ledger for it");
    assert!(record.is_from_local_standby() && record.ended && record.site == "shop-1");
    let entry = vault.archive().entry(&entered, wire::Seq(0)).unwrap().unwrap();
    let name = entry.segment().and_then(recovered_from).expect("it names what it was");
    assert_eq!(name, (ledger(OLD), SegmentNumber(0)));
    assert_eq!(vault.adopt_unindexed_files(&site()).await.unwrap(), 0, "once is enough");
    vault.adopt_files_of_absent_sites(|_| false).await.unwrap();
    assert!(vault.archive().is_index_lost(), "it may still connect");
    vault.adopt_files_of_absent_sites(|removed| *removed == other).await.unwrap();
    assert!(!vault.archive().is_index_lost());
    drop(vault);
    let report = verify(dir.path(), |_| {}).unwrap();
    assert!(report.ok && report.orphans == 0, "{report:?}");
    assert_eq!(report.segments, 3);
}

#[tokio::test]
async fn sites_with_cameras_of_one_name_keep_their_footage_apart() {
    let dir = tempfile::tempdir().unwrap();
    let vault = Vault::open(dir.path(), 1 << 20).unwrap();
    let sites = ["shop-1", "shop-2"].map(|name| SiteId::new(name).unwrap());
    for (site, run) in sites.iter().zip([3, 4]) {
        for part in parts(&ledger(OriginId([run; 16]))) {
            vault.store_part(&NewJournalPart { site: site.clone(), ..part }).await.unwrap();
        }
        assert_eq!(salvage_unfinished_segments(&vault, &LedgerSender::agent(site), NEW).await.unwrap(), 1);
    }
    for site in &sites {
        let found = vault
            .archive()
            .query(site, &ledger(OLD).stream, TimeRange::new(UnixMicros(0), UnixMicros::MAX))
            .unwrap();
        assert_eq!(found.len(), 1, "{site}");
    }
}
