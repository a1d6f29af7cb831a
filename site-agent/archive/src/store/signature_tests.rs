//! Signatures and receipts, with real keys.

use std::time::Duration;

use bytes::Bytes;
use tempfile::TempDir;
use wire::proto;
use wire::proto::entry::Kind;
use wire::signing::testing::{Installation, Machine};
use wire::signing::{EntryPlace, Signer, verify_entry, verify_receipt};
use wire::transport::CertificateSubject;
use wire::{Seq, UnixMicros};

use super::fixtures::{
    append, expire_first_segment, ledger, open_ledger, receipts, record, record_each_kind, send, site,
};
use super::{ArchiveChange, RestoredLedger, VaultArchive, VaultChange};

fn archive_of(signer: &Signer) -> (VaultArchive, TempDir) {
    let dir = tempfile::tempdir().unwrap();
    let archive = VaultArchive::open(dir.path()).unwrap();
    archive.set_signer(signer.clone());
    open_ledger(&archive, &ledger(1));
    (archive, dir)
}

fn recording_of(machine: &Machine) -> (VaultArchive, TempDir) {
    let (archive, dir) = archive_of(&machine.signer);
    record_each_kind(&archive);
    (archive, dir)
}

/// Who has signed an entry, and who its receipt.
fn signers(archive: &VaultArchive, seq: u64) -> (Option<CertificateSubject>, Option<CertificateSubject>) {
    let (site, ledger, seq) = (site(), ledger(1), Seq(seq));
    let entry = archive.entry(&ledger, seq).unwrap().unwrap();
    let head_before = archive.head_before(&ledger, seq).unwrap().unwrap();
    let place = EntryPlace { site: &site, ledger: &ledger, seq, head_before };
    let receipt = archive.receipt(&ledger, seq).unwrap();
    (
        verify_entry(place, &entry).unwrap().map(|writer| writer.chain.holder),
        receipt.map(|receipt| verify_receipt(place, &entry, &receipt).unwrap().chain.holder),
    )
}

fn shop() -> Option<CertificateSubject> {
    Some(CertificateSubject::Site(site()))
}

fn hub(name: &str) -> Option<CertificateSubject> {
    Some(CertificateSubject::Hub(name.to_owned()))
}

#[test]
fn a_site_signs_all_but_events_and_a_node_countersigns_them_once() {
    let installation = Installation::new();
    let (recorder, recorder_dir) = recording_of(&installation.site("shop-1"));
    expire_first_segment(&recorder);
    let (vault, _dir) = archive_of(&installation.node("hub-1").signer);
    let before = wire::clock::wall();
    send(&recorder, &vault, Vec::new());
    for seq in [0, 2, 3, 4] {
        assert_eq!(signers(&recorder, seq), (shop(), None));
        assert_eq!(signers(&vault, seq), (shop(), hub("hub-1")));
    }
    assert_eq!(signers(&vault, 1), (None, None));
    let first = receipts(&vault);
    assert!((before.0..=wire::clock::wall().0).contains(&first[0].received_us));
    send(&recorder, &vault, Vec::new());
    assert_eq!(receipts(&vault), first);
    assert_eq!(vault.wanted_receipts(&ledger(1)), None);
    drop(recorder);
    assert!(super::fixtures::check(recorder_dir.path()).ok);
}

#[test]
fn entries_are_unsigned_until_there_is_a_key_and_where_a_signature_has_no_room() {
    let (archive, _dir) = archive_of(&Signer::default());
    record(&archive, &ledger(1), 0);
    archive.set_signer(Installation::new().site("shop-1").signer);
    record(&archive, &ledger(1), 1);
    let long = proto::Gap { detail: "x".repeat(wire::entry::ENTRY_BYTES_MAX - 100), ..Default::default() };
    append(&archive, &ledger(1), Kind::Gap(long), None).unwrap();
    assert_eq!([0, 1, 2].map(|seq| signers(&archive, seq).0), [None, shop(), None]);
}

#[test]
fn the_first_receipt_stays_in_whichever_order_it_arrives_even_after_a_revocation() {
    let installation = Installation::new();
    let machine = installation.site("shop-1");
    let (recorder, _dir) = recording_of(&machine);
    let nodes = ["hub-1", "hub-2", "hub-3"].map(|name| archive_of(&installation.node(name).signer));
    let [(first, _), (second, _), (third, _)] = &nodes;
    send(&recorder, first, Vec::new());
    send(&recorder, second, Vec::new());
    let (original, later) = (receipts(first), receipts(second));
    send(second, first, later);
    send(first, second, original.clone());
    third.signer().set_revocations(machine.revocation());
    send(&recorder, third, Vec::new());
    assert_eq!(signers(third, 0), (shop(), None));
    send(first, third, original.clone());
    assert_eq!([first, second, third].map(receipts), [(); 3].map(|()| original.clone()));
}

#[test]
fn a_standby_s_own_receipt_gives_way_to_its_keeper_s() {
    let installation = Installation::new();
    let (standby, _standby_dir) = recording_of(&installation.node("hub-2"));
    assert_eq!(signers(&standby, 0), (hub("hub-2"), hub("hub-2")));
    let (keeper, _dir) = archive_of(&installation.node("hub-1").signer);
    send(&standby, &keeper, receipts(&standby));
    assert_eq!(signers(&keeper, 0), (hub("hub-2"), hub("hub-1")));
}

#[test]
fn a_site_asks_until_it_has_all_receipts_also_of_what_it_has_restored() {
    let installation = Installation::new();
    let (recorder, _recorder_dir) = recording_of(&installation.site("shop-1"));
    let (vault, _dir) = archive_of(&installation.node("hub-1").signer);
    let ask = |archive: &VaultArchive| {
        let first = archive.wanted_receipts(&ledger(1)).unwrap();
        archive.take_receipts(vec![vault.receipts_from(&ledger(1), first, 2).unwrap()]).unwrap();
        archive.wanted_receipts(&ledger(1))
    };
    assert_eq!(ask(&recorder), Some(Seq(0)), "the hub has nothing yet");
    send(&recorder, &vault, Vec::new());
    assert_eq!([ask(&recorder), ask(&recorder)], [Some(Seq(3)), None]);
    assert_eq!(receipts(&recorder), receipts(&vault));

    let dir = tempfile::tempdir().unwrap();
    let replacement = VaultArchive::open(dir.path()).unwrap();
    let about = RestoredLedger::of(&recorder.ledger(&ledger(1)).unwrap()).unwrap();
    let (entries, acked) = (vault.entries(&ledger(1), 0..4).unwrap(), (0..4).into());
    replacement
        .submit_blocking(ArchiveChange::Restored { ledger: ledger(1), about, first: Seq(0), entries, acked })
        .unwrap();
    assert_eq!([ask(&replacement), ask(&replacement)], [Some(Seq(3)), None]);
    assert_eq!(receipts(&replacement), receipts(&vault));
}

#[test]
fn a_wait_for_a_receipt_ends_when_it_is_stored_or_the_patience_is_over() {
    let installation = Installation::new();
    let (recorder, _recorder_dir) = recording_of(&installation.site("shop-1"));
    let (vault, _dir) = archive_of(&installation.node("hub-1").signer);
    send(&recorder, &vault, Vec::new());
    let has_receipt_within = |patience| {
        recorder.await_receipt(&ledger(1), Seq(0), patience);
        recorder.receipt(&ledger(1), Seq(0)).unwrap().is_some()
    };
    assert!(!has_receipt_within(Duration::from_millis(1)));
    let began = wire::clock::now();
    std::thread::scope(|scope| {
        scope.spawn(|| {
            recorder.take_receipts(vec![vault.receipts_from(&ledger(1), Seq(0), 10).unwrap()]).unwrap();
        });
        assert!(has_receipt_within(Duration::from_secs(60)));
    });
    assert!(began.elapsed() < Duration::from_secs(60), "the commit hasn't woken it");
}

#[test]
fn a_site_drops_receipts_of_other_entries_and_of_other_installations() {
    let installation = Installation::new();
    for (node, kept) in
        [(installation.node("hub-1"), hub("hub-1")), (Installation::new().node("hub-1"), None)]
    {
        let (recorder, _recorder_dir) = recording_of(&installation.site("shop-1"));
        let (vault, _dir) = archive_of(&node.signer);
        send(&recorder, &vault, Vec::new());
        let mut answer = vault.receipts_from(&ledger(1), Seq(0), 10).unwrap();
        answer.receipts[0].receipt = answer.receipts[1].receipt.clone();
        recorder.take_receipts(vec![answer]).unwrap();
        assert_eq!([0, 2].map(|seq| signers(&recorder, seq).1), [None, kept]);
    }
}

#[test]
fn a_hub_takes_back_only_receipts_that_a_trusted_node_has_signed_for_these_entries() {
    let installation = Installation::new();
    let (machine, node) = (installation.site("shop-1"), installation.node("hub-1"));
    let (recorder, _recorder_dir) = recording_of(&machine);
    let entries = recorder.entries(&ledger(1), 0..4).unwrap();
    let receipts_of = |node: &Machine| {
        let (vault, _dir) = archive_of(&node.signer);
        send(&recorder, &vault, Vec::new());
        receipts(&vault)
    };
    let (original, none) = (receipts_of(&node), vec![proto::Receipt::default(); 4]);
    let (vault, _dir) = archive_of(&installation.node("hub-2").signer);
    let genuine = |receipts| vault.genuine_receipts(&ledger(1), Seq(0), &entries, receipts);
    assert_eq!(genuine(original.clone()), original);
    assert_eq!(genuine(receipts_of(&Installation::new().node("hub-1"))), none);
    let mut backdated = original.clone();
    backdated[0].received_us -= 1;
    assert_eq!(genuine(backdated), none);
    let place = EntryPlace {
        site: &site(),
        ledger: &ledger(1),
        seq: Seq(0),
        head_before: vault.ledger(&ledger(1)).unwrap().head(),
    };
    assert_eq!(genuine(vec![machine.forge_receipt(place, &entries[0], UnixMicros(1))]), none);

    let known = VaultChange::Entries {
        site: site(),
        ledger: ledger(1),
        first: Seq(0),
        entries: entries[..2].to_vec(),
        receipts: vec![],
    };
    vault.submit_blocking(known).unwrap();
    assert_eq!(genuine(original.clone()), [&none[..2], &original[2..]].concat());
    vault.signer().set_revocations(node.revocation());
    assert_eq!(genuine(original), none);
}

#[test]
fn a_compressed_index_takes_half_the_room_and_opens_with_every_entry_and_receipt() {
    const SEGMENTS: u64 = 250;
    let installation = Installation::new();
    let (writer, hash) = (installation.site(site().as_str()), || {
        Bytes::from([wire::clock::random_id(); 2].map(|_| wire::clock::random_id()).concat())
    });
    let (source, _dir) = archive_of(&writer.signer);
    for number in 0..SEGMENTS {
        let mut segment = super::fixtures::segment(&ledger(1), number).1;
        let fragment = |second: i64| proto::Fragment {
            bytes: 400_000 + (wire::clock::seed() % 200_000) as u32,
            start_us: segment.start_us + second * 1_000_000 + (wire::clock::seed() % 9000) as i64,
            frames_hash: hash(),
            hash: hash(),
            ..segment.fragments[0].clone()
        };
        segment.fragments = (0..10).map(fragment).collect();
        segment.bytes = segment.fragments.iter().map(|one| u64::from(one.bytes)).sum::<u64>()
            + u64::from(segment.header_bytes);
        append(&source, &ledger(1), Kind::Segment(segment), None).unwrap();
    }
    let [plain, compressed] = [false, true].map(|is_compressed| {
        let (vault, dir) = archive_of(&installation.node("hub-1").signer);
        if is_compressed {
            vault.compress_index().unwrap();
        }
        send(&source, &vault, Vec::new());
        let before = receipts(&vault);
        vault.begin_compaction().unwrap();
        drop(vault);
        let vault = VaultArchive::open(dir.path()).unwrap();
        assert_eq!(
            vault.entries(&ledger(1), 0..SEGMENTS).unwrap(),
            source.entries(&ledger(1), 0..SEGMENTS).unwrap()
        );
        assert_eq!(receipts(&vault), before);
        let files = std::fs::read_dir(dir.path().join("index")).unwrap().map(|file| file.unwrap().path());
        let tables = files.filter(|file| file.extension().is_some_and(|kind| kind == "sst"));
        tables.map(|table| table.metadata().unwrap().len()).sum::<u64>() / SEGMENTS
    });
    println!("bytes for each segment: {plain} plain, {compressed} compressed");
    assert!(compressed * 100 < plain * 55, "{compressed} of {plain} bytes");
}
