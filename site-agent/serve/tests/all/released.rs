//! Segments and exports that releases wrote: `../released/README.md`.

use std::path::PathBuf;

use archive::unfinished::NoUnfinishedSegments;
use archive::{ArchiveChange, OpenSegment};
use bytes::Bytes;
use media::export::find_proof;
use media::proof::Report;
use media::read::{frames_hash, rebuild_entry, segment_frames};
use playback::StreamFootage;
use playback::export::export_range;
use serde_json::{Value, json};
use wire::entry::Entry;
use wire::proto::Segment;
use wire::proto::entry::Kind;
use wire::{LedgerId, SegmentNumber, TimeRange, UnixMicros};

use crate::clip::run;
use crate::forgery::{boxes, close, refused};
use crate::scene::{Scene, Server, site};
use crate::verifiers::verify_export;

/// Each with the format of its exports.
const RELEASES: [(&str, u32); 2] = [("2be55a4", 1), ("1928378e", 2)];
/// Cameras are named after their codecs, as ffprobe calls them.
const CAMERAS: [(&str, [&str; 2]); 3] = [
    ("h264-aac", ["h264", "aac"]),
    ("h264-alaw", ["h264", "pcm_alaw"]),
    ("h265-mulaw", ["hevc", "pcm_mulaw"]),
];

struct Sample {
    segment: Bytes,
    export: Vec<u8>,
}

impl Sample {
    fn read(release: &str, camera: &str) -> Self {
        let folder = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/released").join(release);
        let read = |kind: &str| std::fs::read(folder.join(format!("{camera}.{kind}.mp4"))).unwrap();
        Self { segment: read("segment").into(), export: read("export") }
    }

    fn proof(&self) -> Value {
        let payload = find_proof(&self.export).unwrap().payload;
        serde_json::from_slice(payload.split(|byte| *byte == b'\n').next().unwrap()).unwrap()
    }

    /// The segment's ledger and entry, as the release wrote them.
    fn entry(&self) -> (LedgerId, Segment) {
        let proof = self.proof();
        let text = |value: &Value| value.as_str().unwrap().to_owned();
        let (origin, hex) = (text(&proof["segments"][0]["origin"]), text(&proof["segments"][0]["entry"]));
        let bytes = (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap());
        let ledger =
            LedgerId { origin: origin.parse().unwrap(), stream: text(&proof["stream"]).parse().unwrap() };
        (ledger, Entry::decode(bytes.collect()).unwrap().segment().unwrap().clone())
    }

    async fn archive(&self) -> Scene {
        let (scene, (ledger, segment)) = (Scene::empty().await, self.entry());
        let (opened, at) = (UnixMicros(segment.start_us), UnixMicros(segment.end_us));
        scene
            .archive
            .submit(ArchiveChange::Open { ledger: ledger.clone(), site: site(), opened })
            .await
            .unwrap();
        let mut file = OpenSegment::create(scene.dir.path(), &ledger, SegmentNumber(segment.number)).unwrap();
        file.append(&self.segment).unwrap();
        let change =
            ArchiveChange::Append { ledger, at, kind: Kind::Segment(segment), file: Some(file.close()) };
        scene.archive.submit(change).await.unwrap();
        scene
    }

    /// The export with a changed proof and only the boxes to `keep`; all hashes of the file fit.
    fn rewritten(&self, change: impl FnOnce(&mut Value), keep: impl Fn(&[u8]) -> bool) -> Vec<u8> {
        let (mut content, mut proof) = (boxes(&self.export), self.proof());
        let index = content.split_off(content.len() - 2).remove(1);
        content.retain(|whole| keep(&whole[4..8]));
        proof["index_hash"] = blake3::hash(&index).to_hex().as_str().into();
        change(&mut proof);
        close(content.concat(), &proof, &index)
    }
}

fn samples() -> impl Iterator<Item = (Sample, u32, [&'static str; 2])> {
    let of =
        |(release, format)| CAMERAS.map(|(camera, codecs)| (Sample::read(release, camera), format, codecs));
    RELEASES.into_iter().flat_map(of)
}

#[track_caller]
fn verified(file: &[u8]) -> Report {
    let report = verify_export(file);
    assert!(report.ok, "{report:#?}");
    report
}

#[test]
fn exports_of_every_release_are_verified_and_format_1_says_what_it_leaves_open() {
    for (sample, format, _) in samples() {
        let (report, (ledger, entry)) = (verified(&sample.export), sample.entry());
        let frames: u32 = entry.fragments.iter().map(|fragment| fragment.video_frames).sum();
        assert_eq!((report.format, report.stream), (Some(format), format!("shop-7/{}", ledger.stream)));
        assert_eq!((report.proven, report.frames), (entry.fragments.len(), frames as usize));
        assert_eq!((report.from_us, report.to_us), (entry.start_us, entry.end_us));
        assert_eq!(report.unproven.len(), if format == 1 { 3 } else { 0 }, "{:?}", report.unproven);
        assert!(report.unproven.iter().all(|what| what.contains("format 2 proves")));
    }
}

#[test]
fn segments_of_every_release_are_read_and_recovered() {
    for (sample, ..) in samples() {
        let (ledger, entry) = sample.entry();
        let read = segment_frames(&entry, &sample.segment).unwrap();
        let rebuilt = rebuild_entry(SegmentNumber(entry.number), &sample.segment).unwrap();
        assert_eq!((rebuilt.ledger, rebuilt.segment.hash), (ledger, entry.hash));
        assert_eq!(read.fragments.len(), entry.fragments.len());
        for (fragment, listed) in read.fragments.iter().zip(&entry.fragments) {
            assert!(!fragment.audio.is_empty());
            assert_eq!(listed.frames_hash, frames_hash(read.codec, fragment).as_slice());
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn segments_of_every_release_are_exported_again_with_all_pictures_and_sound() {
    for (sample, _, codecs) in samples() {
        let (scene, (ledger, entry)) = (sample.archive().await, sample.entry());
        let (range, mut file) = (TimeRange::from_micros(entry.start_us, entry.end_us), Vec::new());
        let site = site();
        let footage = StreamFootage::new(&scene.archive, &NoUnfinishedSegments, &site, &ledger.stream);
        export_range(&footage, range, &mut file).unwrap();
        assert_eq!(verified(&file).format, Some(2));

        let path = scene.dir.path().join("again.mp4");
        std::fs::write(&path, file).unwrap();
        let shown = ["-show_entries", "stream=codec_name,nb_read_frames", "-of", "csv=p=0", "-count_frames"];
        let decoded = run("ffprobe", &[&shown[..], &[path.to_str().unwrap()]].concat());
        let video: u32 = entry.fragments.iter().map(|fragment| fragment.video_frames).sum();
        let audio: u32 = entry.fragments.iter().map(|fragment| fragment.audio_frames).sum();
        let expected = [format!("{},{video}", codecs[0]), format!("{},{audio}", codecs[1])];
        assert_eq!(decoded.lines().collect::<Vec<_>>(), expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn without_parameters_header_and_fragments_are_the_archives_file() {
    for (sample, ..) in samples() {
        let (scene, (ledger, entry)) = (sample.archive().await, sample.entry());
        let server = scene.serve().await;
        let path = Server::camera(&format!("segments/{}/{}", ledger.origin, entry.number));
        let path = path.replace("till-1", ledger.stream.camera());
        for query in ["", "?stream=main"] {
            let header = server.get(&format!("{path}/header.mp4{query}")).await.body;
            let fragments = server.get(&format!("{path}.m4s{query}")).await.body;
            assert!([header, fragments].concat() == sample.segment, "{path}{query}");
        }
        let part =
            server.get_as(&format!("{path}.m4s?token={}", server.token), "Range: bytes=10-19\r\n").await;
        let header_bytes = entry.header_bytes as usize;
        assert_eq!((part.status, &part.body[..]), (206, &sample.segment[header_bytes..][10..20]));
        for query in [format!("start_us={}", entry.start_us), "mute=1".to_owned(), "fragments=1".to_owned()] {
            let repackaged = server.get(&format!("{path}.m4s?{query}")).await.body;
            assert_eq!(&repackaged[4..8], b"moof", "{query}");
        }
    }
}

#[test]
fn any_change_of_a_file_of_format_1_is_found() {
    let file = Sample::read("2be55a4", "h264-aac").export;
    let mut start = 0;
    for whole in boxes(&file) {
        for at in [3, 5, whole.len() / 2, whole.len() - 1] {
            let mut changed = file.clone();
            changed[start + at] ^= 1;
            assert!(!verify_export(changed.as_slice()).ok, "byte {}", start + at);
        }
        assert!(!verify_export(&file[..start]).ok, "cut at {start}");
        start += whole.len();
    }
    refused(&[&file[..], &boxes(&file)[2]].concat(), "after its end");
}

#[test]
fn forgeries_of_format_1_are_refused_or_called_unproven() {
    let mut sample = Sample::read("2be55a4", "h264-aac");
    verified(&sample.rewritten(|_| {}, |_| true));
    refused(&sample.rewritten(|proof| proof["segments"] = json!([]), |_| true), "not in the proof");
    refused(&sample.rewritten(|proof| proof["stream"] = json!("yard/main"), |_| true), "this ledger's name");
    let earlier = verified(&sample.rewritten(|proof| proof["from_us"] = json!(1), |_| true));
    assert!(earlier.unproven[3].contains("its entries say 2023-11-14T22:13:20.000000Z"), "{earlier:#?}");

    let end_of_sound = boxes(&sample.export)[..4].concat().len();
    sample.export[end_of_sound - 1] ^= 1;
    refused(&sample.rewritten(|_| {}, |_| true), "fragment 1 differs from the recording");
}

#[test]
fn a_file_of_format_2_never_passes_as_format_1_unnoticed() {
    let (new, old) = (Sample::read("1928378e", "h264-aac"), Sample::read("2be55a4", "h264-aac"));
    let claims = |format: u32| move |proof: &mut Value| proof["format"] = json!(format);
    let is_not_source = |kind: &[u8]| kind != b"uuid";
    refused(&new.rewritten(claims(1), |_| true), "it has format 1, but belongs to a file of format 2");
    refused(&new.rewritten(claims(2), is_not_source), "it has format 2, but belongs to a file of format 1");
    refused(&old.rewritten(claims(3), |_| true), "a later version");

    let converted = verified(&new.rewritten(claims(1), is_not_source));
    assert_eq!(converted.format, Some(1));
    assert!(converted.unproven[3].contains("converted from format 2"), "{converted:#?}");
}
