//! Exports forged by somebody who has every tool but the ledger: whatever a file says of itself (checksums, hashes, the
//! index, all of the proof but the entries) is made to fit.

use std::io::Cursor;
use std::time::Duration;

use archive::unfinished::NoUnfinishedSegments;
use bytes::Bytes;
use media::SegmenterOutput;
use media::export::{Exporter, find_proof, proof_box};
use media::proof::Report;
use media::read::Header;
use playback::StreamFootage;
use playback::export::export_range;
use serde_json::{Value, json};
use wire::TimeRange;
use wire::proto::entry::Kind;
use wire::proto::{Gap, GapCause};

use crate::clip::{SendOptions, h264};
use crate::scene::{A, Scene, at, segmenter, site, stream};
use crate::verifiers::verify_export;

const TAKE: SendOptions = SendOptions { sound: Some(0xd5), fourth_late_90k: 0, wider: 0 };
/// A fragment with its file's header.
type Fragment = (Header, Bytes);

/// What the recorder writes: 12 s, nothing for 5 s, and 12 s; three segments of four fragments each.
fn recorded(take: &SendOptions, later: f64) -> [Vec<SegmenterOutput>; 2] {
    let mut segmenter = segmenter(A);
    [0.0, 17.0].map(|start| {
        let mut outputs = h264().send_as(&mut segmenter, at(start + later), take);
        outputs.extend(segmenter.cut());
        outputs
    })
}

/// The same, as fragments.
fn fragments(take: &SendOptions, later: f64) -> Vec<Fragment> {
    let (mut header, mut fragments) = (None, Vec::new());
    for output in recorded(take, later).into_iter().flatten() {
        match output {
            SegmenterOutput::Part(part) if part.part == 0 => header = Header::parse(&part.data).ok(),
            SegmenterOutput::Part(part) => fragments.push((header.clone().unwrap(), part.data)),
            SegmenterOutput::Closed(_) => {}
        }
    }
    fragments
}

/// The proof of a real export of all of it; with entries of an early version, if so wanted.
async fn proof(early: bool) -> Value {
    let scene = Scene::empty().await;
    scene.open(A, 0.0).await;
    let [first, second] = recorded(&TAKE, 0.0).map(|mut outputs| {
        for output in outputs.iter_mut().filter(|_| early) {
            if let SegmenterOutput::Closed(segment) = output {
                segment.site.clear();
                segment.fragments.iter_mut().for_each(|fragment| fragment.hash.clear());
            }
        }
        outputs
    });
    scene.enter(A, first).await;
    let (start_us, end_us) = (at(11.96).0, at(17.0).0);
    let gap = Gap { start_us, end_us, cause: GapCause::CameraDown.into(), detail: "no answer".into() };
    scene.append(A, 17.0, Kind::Gap(gap)).await;
    scene.enter(A, second).await;
    let mut file = Vec::new();
    let (site, stream) = (site(), stream());
    let footage = StreamFootage::new(&scene.archive, &NoUnfinishedSegments, &site, &stream);
    export_range(&footage, TimeRange::new(at(0.0), at(28.96)), &mut file).unwrap();
    let report = verify_export(Cursor::new(&file));
    assert_eq!((report.ok, report.proven), (true, 24), "{:?}", report.problems);
    assert_eq!(report.unproven.len(), if early { 2 } else { 0 });
    let payload = find_proof(&file).unwrap().payload;
    serde_json::from_slice(payload.split(|byte| *byte == b'\n').next().unwrap()).unwrap()
}

/// An export of any fragments, with any proof.
fn forge(proof: &Value, fragments: &[Fragment]) -> Vec<u8> {
    let seconds = u32::try_from(fragments.len()).unwrap();
    let first = &fragments[0].0;
    let total = Some(Duration::from_secs(1) * seconds);
    let (mut exporter, front) = Exporter::begin(first, first.audio.as_ref(), total);
    let mut file = front.to_vec();
    for (header, fragment) in fragments {
        file.extend(exporter.fragment(header, fragment).unwrap().data);
    }
    close(file, proof, &exporter.finish())
}

/// Puts the proof behind a file, and makes its hashes fit.
pub(crate) fn close(mut file: Vec<u8>, proof: &Value, index: &[u8]) -> Vec<u8> {
    let mut proof = proof.clone();
    proof["file_hash"] = blake3::hash(&file).to_hex().as_str().into();
    let mut payload = serde_json::to_vec(&proof).unwrap();
    let hash = blake3::hash(&payload).to_hex();
    payload.push(b'\n');
    payload.extend(hash.as_bytes());
    file.extend(proof_box(&payload));
    file.extend(index);
    file
}

fn check(file: &[u8]) -> Report {
    verify_export(Cursor::new(file))
}

#[track_caller]
pub(crate) fn refused(file: &[u8], why: &str) {
    let report = check(file);
    assert!(!report.ok && report.problems.iter().any(|problem| problem.contains(why)), "{report:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_rebuilt_without_changes_passes_verification() {
    let proof = proof(false).await;
    let report = check(&forge(&proof, &fragments(&TAKE, 0.0)));
    assert!(report.ok, "{:?}", report.problems);
}

#[tokio::test(flavor = "multi_thread")]
async fn other_pictures_sounds_and_parameters_are_refused() {
    for early in [false, true] {
        let proof = proof(early).await;
        let other_sound = SendOptions { sound: Some(0x55), ..TAKE };
        refused(&forge(&proof, &fragments(&other_sound, 0.0)), "differs from the recording");
        refused(
            &forge(&proof, &fragments(&SendOptions { wider: 16, ..TAKE }, 0.0)),
            "other video or audio parameters",
        );
        let mut mixed = fragments(&TAKE, 0.0);
        mixed[7] = fragments(&other_sound, 0.0)[7].clone();
        refused(&forge(&proof, &mixed), "fragment 4 differs from the recording");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn other_times_are_refused() {
    for early in [false, true] {
        let proof = proof(early).await;
        // An hour later, everywhere but in the entries.
        let hour = |value: &Value| json!(value.as_i64().unwrap() + 3_600_000_000);
        let mut later = proof.clone();
        for key in ["from_us", "to_us", "requested_from_us", "requested_to_us"] {
            later[key] = hour(&later[key]);
        }
        for segment in later["segments"].as_array_mut().unwrap() {
            segment["shown_us"] = json!([hour(&segment["shown_us"][0]), hour(&segment["shown_us"][1])]);
        }
        for gap in later["gaps"].as_array_mut().unwrap() {
            (gap["from_us"], gap["to_us"]) = (hour(&gap["from_us"]), hour(&gap["to_us"]));
        }
        refused(
            &forge(&later, &fragments(&TAKE, 3600.0)),
            "recorded at a different time than the proof says",
        );
        let why = if early { "has a different time or duration" } else { "differs from the recording" };
        refused(&forge(&later, &fragments(&TAKE, 3600.0)), why);
        let mut from = proof.clone();
        from["from_us"] = json!(at(-5.0).0);
        refused(&forge(&from, &fragments(&TAKE, 0.0)), "differ from those in the entries");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_picture_moved_within_its_second_is_refused_or_called_unproven() {
    let moved = fragments(&SendOptions { fourth_late_90k: 3000, ..TAKE }, 0.0);
    refused(&forge(&proof(false).await, &moved), "differs from the recording");
    let report = check(&forge(&proof(true).await, &moved));
    assert!(report.ok && report.unproven[0].contains("times of single frames"), "{report:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn reordered_fragments_and_segments_are_refused() {
    let (proof, real) = (proof(false).await, fragments(&TAKE, 0.0));
    let mut within = real.clone();
    within.swap(1, 2);
    refused(&forge(&proof, &within), "fragment 2 differs from the recording");

    // Two segments change places, and the proof says so.
    let whole = [&real[4..8], &real[..4], &real[8..]].concat();
    let mut swapped = proof.clone();
    swapped["segments"].as_array_mut().unwrap().swap(0, 1);
    refused(&forge(&swapped, &whole), "not in chronological order");
    // And gives each the other's time.
    let times = [0, 1].map(|index| swapped["segments"][index]["shown_us"].clone());
    (swapped["segments"][0]["shown_us"], swapped["segments"][1]["shown_us"]) =
        (times[1].clone(), times[0].clone());
    refused(&forge(&swapped, &whole), "recorded at a different time than the proof says");
}

#[tokio::test(flavor = "multi_thread")]
async fn omitted_footage_must_be_listed_as_a_gap() {
    let (proof, real) = (proof(false).await, fragments(&TAKE, 0.0));
    let mut without_gap = proof.clone();
    without_gap["gaps"] = json!([]);
    refused(&forge(&without_gap, &real), "not listed as a gap");

    let mut without_segment = proof.clone();
    without_segment["segments"].as_array_mut().unwrap().remove(1);
    let rest = [&real[..4], &real[8..]].concat();
    refused(&forge(&without_segment, &rest), "not listed as a gap");
}

#[tokio::test(flavor = "multi_thread")]
async fn another_sites_name_is_refused_or_called_unproven() {
    for early in [false, true] {
        let mut proof = proof(early).await;
        proof["site"] = json!("shop-8");
        let file = forge(&proof, &fragments(&TAKE, 0.0));
        if early {
            let report = check(&file);
            assert!(report.ok && report.unproven[1].contains("names of site and camera"), "{report:#?}");
        } else {
            refused(&file, "it was recorded at site shop-7");
        }
    }
}

/// The boxes that lie one after the other in some bytes.
pub(crate) fn boxes(mut bytes: &[u8]) -> Vec<Vec<u8>> {
    let mut boxes = Vec::new();
    while let Some(size) = bytes.first_chunk::<4>() {
        let (first, rest) = bytes.split_at(u32::from_be_bytes(*size) as usize);
        boxes.push(first.to_vec());
        bytes = rest;
    }
    boxes
}

fn boxed(kind: &[u8], body: &[u8]) -> Vec<u8> {
    [&u32::try_from(body.len() + 8).unwrap().to_be_bytes(), kind, body].concat()
}

/// Changes the contents of the box reached by `path`; all lengths fit afterwards.
fn edit(whole: &[u8], path: &[&[u8; 4]], change: &dyn Fn(&mut Vec<u8>)) -> Vec<u8> {
    let mut body = whole[8..].to_vec();
    match path.split_first() {
        None => change(&mut body),
        Some((next, rest)) => {
            let mut inside = boxes(&body);
            let found = inside.iter_mut().find(|found| found[4..8] == next[..]).unwrap();
            *found = edit(found, rest, change);
            body = inside.concat();
        }
    }
    boxed(&whole[4..8], &body)
}

#[tokio::test(flavor = "multi_thread")]
async fn unexpected_mp4_boxes_are_refused() {
    let proof = proof(false).await;
    let real = boxes(&forge(&proof, &fragments(&TAKE, 0.0)));
    let (content, end) = real.split_at(real.len() - 2);
    let forged = |change: &dyn Fn(&mut Vec<Vec<u8>>)| {
        let mut boxes = content.to_vec();
        change(&mut boxes);
        close(boxes.concat(), &proof, &end[1])
    };
    assert!(check(&forged(&|_| {})).ok);

    // In the header: 0 `ftyp`, 1 `moov`.
    let edit_list = boxed(b"edts", &boxed(b"elst", &[0, 0, 0, 0, 0, 0, 0, 0]));
    let header = "doesn't match the recordings";
    let with_edits = |body: &mut Vec<u8>| body.extend(&edit_list);
    refused(&forged(&|boxes| boxes[1] = edit(&boxes[1], &[b"trak"], &with_edits)), header);
    let description: [&[u8; 4]; 5] = [b"trak", b"mdia", b"minf", b"stbl", b"stsd"];
    let other = |body: &mut Vec<u8>| body[8 + 8 + 25] ^= 1; // the picture's width in `avc1`
    refused(&forged(&|boxes| boxes[1] = edit(&boxes[1], &description, &other)), header);
    let third_track = |body: &mut Vec<u8>| body.extend(boxed(b"trak", &[]));
    refused(&forged(&|boxes| boxes[1] = edit(&boxes[1], &[], &third_track)), header);

    // In a fragment: `uuid`, `moof`, `mdat`.
    let fragment = "differs from an export of its recording";
    let second_run = |body: &mut Vec<u8>| {
        let run = boxes(body).pop().unwrap();
        body.extend(run);
    };
    refused(&forged(&|boxes| boxes[3] = edit(&boxes[3], &[b"traf"], &second_run)), fragment);
    let second_track = |body: &mut Vec<u8>| {
        let track = boxes(body).pop().unwrap();
        body.extend(track);
    };
    refused(&forged(&|boxes| boxes[3] = edit(&boxes[3], &[], &second_track)), fragment);
    // The length of the second picture, 4 bytes behind the first's 16.
    let shorter = |body: &mut Vec<u8>| body[12 + 16 + 3] ^= 1;
    refused(&forged(&|boxes| boxes[3] = edit(&boxes[3], &[b"traf", b"trun"], &shorter)), fragment);

    // Between and behind.
    refused(&forged(&|boxes| boxes.insert(5, boxed(b"free", b"x"))), "unexpected box `free`");
    refused(&forged(&|boxes| boxes.extend(content[2..5].to_vec())), "fragment 25");
    let behind = [forged(&|_| {}), content[3..5].concat()].concat();
    refused(&behind, "there is a box `moof` after its end");
    let other_index = edit(&end[1], &[b"tfra"], &|body| body[20] ^= 1);
    refused(&close(content.concat(), &proof, &other_index), "the index of keyframes");
}
