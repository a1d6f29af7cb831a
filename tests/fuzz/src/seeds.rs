//! The seed corpus: protocol test vectors, freshly generated files, and the samples and regressions in
//! `tests/fuzz/seeds`.

use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use media::export::{Exporter, proof_box};
use media::preview::FragmentPreview;
use media::proof::{DeclaredGap, GapProof, ProofDocument, SegmentProof};
use media::read::Header;
use media::{
    ArrivalTime, AudioCodec, AudioFrame, AudioTrack, Segmenter, SegmenterConfig, SegmenterOutput, VideoCodec,
    VideoFrame, VideoTrack,
};
use playback::feed::{FeedFrame, FeedItem, Tracks, message};
use vault::journal::{NewJournalPart, SegmentJournal};
use wire::chain::ChainHead;
use wire::entry::Entry;
use wire::proto::{Gap, GapCause, Segment, entry::Kind};
use wire::signing::testing::Installation;
use wire::signing::{EntryPlace, Signer};
use wire::{SegmentNumber, Seq, UnixMicros};

use crate::hub::payloads;
use crate::sample::{ledger, site};

/// The seeds of a target, as (name, bytes).
///
/// # Panics
/// If a seed can't be generated or read.
#[allow(clippy::unwrap_used, reason = "for tests")]
pub fn seeds(target: &str) -> Vec<(String, Vec<u8>)> {
    let mut seeds = match target {
        "frames" => with_front(&[255], vectors("frame.")),
        "tunnel" => vec![("made".to_owned(), [&[0, 1, 7, 4, 176][..], &[9; 1200]].concat())],
        "entries" => vectors("entry."),
        "site_messages" => conversations(vectors("frame.site.")),
        "hub_messages" => conversations(vectors("frame.hub.")),
        "configurations" => vectors("configuration."),
        "module_reports" => vectors("modules.report"),
        "heartbeats" => {
            let hello = vectors("frame.site.hello").remove(0).1;
            let mut beats = vectors("frame.site.beat");
            let mut history = sender::compression::MessageHistory::default();
            let compressed = beats.iter().flat_map(|(_, frame)| {
                let message: wire::proto::SiteMessage =
                    history.compress_encoded(&frame[wire::frame::HEAD_BYTES..]).unwrap();
                wire::frame::encode(&message).unwrap()
            });
            let compressed = Vec::from_iter(compressed);
            beats.push(("compressed".to_owned(), compressed));
            with_front(&hello, beats)
        }
        "gateway_messages" => crate::gateway::message_seeds(),
        "rtp_packets" => crate::rtsp_server::packet_seeds(),
        "fleet_toml" => {
            vec![("sample".to_owned(), include_bytes!("../../../ops/fleet-file/samples/fleet.toml").into())]
        }
        "fleet_csv" => {
            vec![("sample".to_owned(), include_bytes!("../../../ops/fleet-file/samples/cameras.csv").into())]
        }
        "pruned" => vec![("made".to_owned(), pruned())],
        "journal" => vec![("made".to_owned(), journal())],
        "index_objects" | "index_contents" => crate::index_objects::seeds(),
        "segments" | "motion_video" => vec![("made".to_owned(), [recorded().0.concat()].concat())],
        "encrypted_files" => vec![("made".to_owned(), crate::encrypted::seed())],
        "previews" => vec![("made".to_owned(), previews())],
        "feed_messages" => feed_messages(),
        "exports" => vec![("made".to_owned(), unsigned_export())],
        "seekable_exports" => vec![
            ("fragmented".to_owned(), unsigned_export()),
            ("seekable".to_owned(), media::seekable::wrap(&unsigned_export()).unwrap()),
        ],
        "signed_exports" => {
            let installation = Installation::new();
            let (recorder, node) = (installation.site(site().as_str()), installation.node("hub-1"));
            vec![("made".to_owned(), exported(&recorder.signer, &node.signer))]
        }
        "signatures" => crate::signatures::signature_seeds(),
        "authorities" => crate::signatures::authority_seeds(),
        _ => Vec::new(),
    };
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("seeds").join(target);
    for file in std::fs::read_dir(folder).into_iter().flatten() {
        let file = file.unwrap();
        seeds.push((file.file_name().into_string().unwrap(), std::fs::read(file.path()).unwrap()));
    }
    seeds.sort();
    seeds
}

/// What a real archive sends for segments, a gap and their tombstone.
#[allow(clippy::unwrap_used, reason = "for tests")]
fn pruned() -> Vec<u8> {
    use archive::fixtures::{append, gap, ledger, open_ledger, record};
    use retention::{OwedLedgers, PruningRules, plan::DeletionRules, prune};
    use sender::batch::{Batch, pack};
    let dir = tempfile::tempdir().unwrap();
    let (archive, ledger) = (archive::Archive::open(dir.path()).unwrap(), ledger(1));
    open_ledger(&archive, &ledger);
    record(&archive, &ledger, 0);
    append(&archive, &ledger, gap(1, 2), None).unwrap();
    record(&archive, &ledger, 1);
    let (at, of, seqs, cause) = (UnixMicros(1), ledger.clone(), (0..3).into(), GapCause::Expired);
    archive
        .submit_blocking(archive::ArchiveChange::Free { ledger: ledger.clone(), at, of, seqs, cause })
        .unwrap();
    archive.delete_freed_files(usize::MAX).unwrap();
    let pruning = Some(PruningRules { margin: std::time::Duration::ZERO, owed: OwedLedgers::None });
    prune(
        &archive,
        &DeletionRules { pruning, ..DeletionRules::default() },
        wire::clock::TrustedTime::assumed(wire::clock::wall()),
    )
    .unwrap();
    let Batch::Pruned(message) = pack(&archive, &ledger, 0..1).unwrap().remove(0) else {
        unreachable!("it was pruned")
    };
    prost::Message::encode_to_vec(&message)
}

/// The protocol test vectors whose names start with `prefix`.
fn vectors(prefix: &str) -> Vec<(String, Vec<u8>)> {
    let text = include_str!("../../../docs/protocol-vectors.txt");
    let lines = text.lines().filter(|line| line.starts_with(prefix)).filter_map(|line| line.split_once(' '));
    let byte = |pair: &[u8]| u8::from_str_radix(std::str::from_utf8(pair).ok()?, 16).ok();
    lines.map(|(name, hex)| (name.to_owned(), hex.as_bytes().chunks(2).filter_map(byte).collect())).collect()
}

fn with_front(front: &[u8], seeds: Vec<(String, Vec<u8>)>) -> Vec<(String, Vec<u8>)> {
    seeds.into_iter().map(|(name, bytes)| (name, [front, &bytes].concat())).collect()
}

/// Each message on its own, plus their concatenation.
fn conversations(mut messages: Vec<(String, Vec<u8>)>) -> Vec<(String, Vec<u8>)> {
    messages.push(("all".to_owned(), messages.iter().flat_map(|(_, bytes)| bytes.clone()).collect()));
    messages
}

fn previews() -> Vec<u8> {
    let message =
        |part| wire::frame::encode(&FragmentPreview::of_fragment(&part).ok()?.to_proto(&ledger())?).ok();
    recorded().0.into_iter().filter_map(message).flatten().collect()
}

#[allow(clippy::unwrap_used, reason = "for tests")]
fn feed_messages() -> Vec<(String, Vec<u8>)> {
    let Header { video, audio, data, .. } = Header::parse(&recorded().0[0]).unwrap();
    let frame = FeedFrame { recorded: UnixMicros(1 << 50), shown_after_us: 40_000, key: true, data };
    let items = [
        ("start", FeedItem::Start(Tracks { video, audio })),
        ("video", FeedItem::Video(frame.clone())),
        ("audio", FeedItem::Audio(frame)),
        ("end", FeedItem::End("why".to_owned())),
    ];
    items.iter().map(|(name, item)| ((*name).to_owned(), message::encode(item))).collect()
}

/// A segment of three short fragments with sound, as its parts and its entry.
#[allow(clippy::unwrap_used, reason = "for tests")]
fn recorded() -> (Vec<Bytes>, Segment) {
    let second = Duration::from_secs(1);
    let config = SegmenterConfig { segment: 10 * second, fragment: second, first_segment: 10 * second };
    let mut segmenter = Segmenter::new(ledger(), config, 0).of_site(&site());
    let boxed = |kind: &[u8; 4], body: &[u8]| {
        [&u32::try_from(body.len() + 8).unwrap().to_be_bytes(), &kind[..], body].concat()
    };
    let avc = [1, 0x42, 0xc0, 0x1f, 0xff, 0xe1, 0, 2, 0x67, 0x42, 1, 0, 2, 0x68, 0xce];
    let video = VideoTrack {
        codec: VideoCodec::H264,
        sample_entry: boxed(b"avc1", &[&[0; 78][..], &boxed(b"avcC", &avc)].concat()).into(),
        rfc6381: "avc1.42c01f".to_owned(),
        width: 320,
        height: 240,
    };
    let sound = AudioTrack { codec: AudioCodec::Alaw, clock_rate: 8000, channels: 1, rfc6381: String::new() };
    let mut outputs = segmenter.connected(video, Some(sound));
    for number in 0..9_i64 {
        let boot_us = number.unsigned_abs() * 333_333;
        let arrival = ArrivalTime { wall: UnixMicros(1_700_000_000_000_000 + number * 333_333), boot_us };
        let key = number % 3 == 0;
        let data = Bytes::from(vec![0, 0, 0, 3, if key { 0x65 } else { 0x41 }, 1, number as u8]);
        let (pts_90k, sender_report) = (number * 30_000, None);
        outputs.extend(segmenter.video(VideoFrame { pts_90k, rtp: 0, key, data, arrival, sender_report }));
        let (pts, data) = (number * 2666, Bytes::from_static(&[0xd5; 8]));
        outputs.extend(segmenter.audio(AudioFrame { pts, data, arrival, reported_ntp: None }));
    }
    outputs.extend(segmenter.cut());
    let (mut parts, mut entry) = (Vec::new(), None);
    for output in outputs {
        match output {
            SegmenterOutput::Part(part) => parts.push(part.data),
            SegmenterOutput::Closed(segment) => entry = Some(*segment),
        }
    }
    (parts, entry.unwrap())
}

fn unsigned_export() -> Vec<u8> {
    exported(&Signer::default(), &Signer::default())
}

/// An export of the sample segment and a gap after it, with its proof.
#[allow(clippy::unwrap_used, reason = "for tests")]
fn exported(recorder: &Signer, node: &Signer) -> Vec<u8> {
    let (parts, segment) = recorded();
    let header = Header::parse(&parts[0]).unwrap();
    let (mut exporter, front) = Exporter::begin(&header, header.audio.as_ref(), None);
    let mut file = front.to_vec();
    parts[1..].iter().for_each(|part| file.extend(exporter.fragment(&header, part).unwrap().data));
    let (from_us, to_us, end_us) = (segment.start_us, segment.end_us, segment.end_us + 1_000_000);
    let (site, ledger, at) = (site(), ledger(), UnixMicros(end_us));
    let first =
        EntryPlace { site: &site, ledger: &ledger, seq: Seq(0), head_before: ChainHead::genesis(&ledger) };
    let entry = recorder.sign_entry(first, Entry::new(at, Kind::Segment(segment)));
    let proven = SegmentProof {
        origin: ledger.origin,
        segment: SegmentNumber(0),
        seq: Some(first.seq),
        entry: Some(hex::encode(entry.bytes())),
        head_before: Some(first.head_before.to_string()),
        fragments: (1, 3),
        shown_us: (from_us, to_us),
        receipt: node
            .sign_receipt(first, &entry, at)
            .map(|receipt| hex::encode(prost::Message::encode_to_vec(&receipt))),
    };
    let second = EntryPlace { seq: Seq(1), head_before: first.head_before.after(entry.bytes()), ..first };
    let gap = Gap { start_us: to_us, end_us, cause: GapCause::CameraDown.into(), detail: String::new() };
    let gap_entry = GapProof {
        origin: ledger.origin,
        seq: second.seq,
        entry: hex::encode(recorder.sign_entry(second, Entry::new(at, Kind::Gap(gap))).bytes()),
        head_before: second.head_before.to_string(),
        receipt: None,
    };
    let (state, cause) = ("gap".to_owned(), Some("camera_down".to_owned()));
    let mut document = ProofDocument {
        format: ProofDocument::FORMAT,
        site,
        stream: ledger.stream,
        from_us,
        to_us,
        requested_from_us: from_us,
        requested_to_us: end_us,
        segments: vec![proven],
        gaps: vec![DeclaredGap { from_us: to_us, to_us: end_us, state, cause, detail: String::new() }],
        conflicts: Vec::new(),
        file_hash: blake3::hash(&file).to_hex().to_string(),
        gap_entries: vec![gap_entry],
        recorders: Vec::new(),
        clock: Vec::new(),
        chosen_recorder: None,
        exported: None,
        authority: None,
        signature: None,
    };
    document.seal(node);
    file.extend(proof_box(&document.encode()));
    file.extend(exporter.finish());
    file
}

/// The sample segment as journal records.
#[allow(clippy::unwrap_used, reason = "for tests")]
fn journal() -> Vec<u8> {
    let dir = tempfile::tempdir().unwrap();
    let journal = SegmentJournal::open(&dir.path().join("journal"), 1 << 20, |_, _, _| false).unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    for (part, data) in (0..).zip(recorded().0) {
        let (ledger, segment, at) = (ledger(), SegmentNumber(0), UnixMicros(i64::from(part)));
        let part =
            NewJournalPart { site: site(), ledger, segment, part, start: at, end: at, key: part > 0, data };
        runtime.block_on(journal.append(part)).unwrap();
    }
    let mut files = std::fs::read_dir(dir.path().join("journal")).unwrap();
    payloads(&std::fs::read(files.next().unwrap().unwrap().path()).unwrap())
}
