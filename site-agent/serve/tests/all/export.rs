use std::io::Cursor;

use api::footage::Omission;
use archive::Archive;
use archive::unfinished::{LiveUnfinishedSegments, NoUnfinishedSegments};
use playback::StreamFootage;
use playback::export::{Export, ExportError, ExportPlan, ExportSummary, export_range};
use timeline::{TimelineContext, timeline};
use wire::{SegmentNumber, TimeRange};

use crate::clip::{count_frames, h264, h265};
use crate::live::{parts, publish};
use crate::scene::{A, BEGIN_S, C, Scene, Server, at, ledger, site, stream};
use crate::verifiers::verify_export;
use crate::viewing_copies::finished;

fn export(archive: &Archive, from: f64, to: f64) -> Result<(Vec<u8>, ExportSummary), ExportError> {
    let mut file = Vec::new();
    let (site, stream) = (site(), stream());
    let footage = StreamFootage::new(archive, &NoUnfinishedSegments, &site, &stream);
    let summary = export_range(&footage, TimeRange::new(at(from), at(to)), &mut file)?;
    assert_eq!(summary.bytes, file.len() as u64);
    Ok((file, summary))
}

fn decoded_frames(file: &[u8]) -> usize {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("a.mp4");
    std::fs::write(&path, file).unwrap();
    count_frames(path.to_str().unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_over_http_decodes_and_passes_verification() {
    let scene = Scene::new().await;
    let server = scene.serve().await;
    let path = Server::camera(&format!("export.mp4?from={}&to={}", BEGIN_S - 5, BEGIN_S + 60));
    let answer = server.get(&path).await;
    assert_eq!(answer.status, 200);
    assert_eq!(answer.header("x-holdfast-from"), Some("2023-11-14T22:13:20.000000Z"));
    assert_eq!(answer.header("x-holdfast-to"), Some("2023-11-14T22:14:16.960000Z"));
    assert_eq!(answer.header("x-holdfast-gaps"), Some("2"));
    assert_eq!(answer.header("x-holdfast-incomplete"), None, "nothing was recorded in the gaps");
    // Run B is taken from the keyframe before run A's end.
    let frames = 600 + 250 + 300;
    assert_eq!(decoded_frames(&answer.body), frames);
    let report = verify_export(Cursor::new(&answer.body));
    assert!(report.ok, "{:?}", report.problems);
    assert_eq!((report.frames, report.fragments, report.proven), (frames, 46, 46));
    assert_eq!((report.segments, report.heads.len()), (12, 3));
    let causes: Vec<_> = report.gaps.iter().filter_map(|gap| gap.cause.as_deref()).collect();
    assert_eq!(causes, ["not_scheduled", "camera_down", "stopped", "host_down"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_job_is_complete_with_gaps_but_not_with_footage_that_turns_out_to_be_unreadable() {
    let scene = Scene::new().await;
    let server = scene.serve().await;
    let export = async || {
        let order = serde_json::json!({ "cameras": ["till-1"], "from_us": at(0.0), "to_us": at(20.0) });
        let created = server.post("/api/v1/sites/shop-7/exports", &order).await.json();
        finished(&server, created["export"]["id"].as_str().unwrap()).await
    };
    let job = export().await;
    assert_eq!((job.complete, job.files[0].gaps, job.files[0].incomplete), (Some(true), 1, false));

    std::fs::remove_file(scene.archive.segment_path(&ledger(A), SegmentNumber(1)).unwrap()).unwrap();
    let job = export().await;
    assert_eq!((job.complete, job.files[0].incomplete), (Some(false), true));
    let left_out = Vec::from_iter(job.left_out.iter().map(|one| (one.reason, one.from_us, one.to_us)));
    assert_eq!(left_out, [(Omission::Damaged, at(4.0), at(8.0))]);
    let report = server.get(&format!("/api/v1/exports/{}/files/report.html", job.id)).await.text();
    assert!(report.contains("Incomplete: it lacks footage"), "{report}");
}

#[tokio::test(flavor = "multi_thread")]
async fn ranges_are_widened_to_whole_fragments() {
    let scene = Scene::new().await;
    let (file, summary) = export(&scene.archive, 5.5, 6.1).unwrap();
    assert_eq!((summary.from, summary.to, summary.frames), (at(5.0), at(7.0), 50));
    assert!(verify_export(Cursor::new(&file)).ok);
    assert!(matches!(export(&scene.archive, 12.0, 16.0), Err(ExportError::Nothing)));
}

#[tokio::test(flavor = "multi_thread")]
async fn any_flipped_byte_fails_verification() {
    let scene = Scene::new().await;
    let (mut file, _) = export(&scene.archive, 2.0, 18.0).unwrap();
    let all = file.len();
    // Everywhere a little, and all of the last boxes' lengths and types.
    for place in (0..all).step_by(all / 150 + 1).chain(all - 40..all) {
        file[place] ^= 0x10;
        assert!(!verify_export(Cursor::new(&file)).ok, "byte {place} of {all}");
        file[place] ^= 0x10;
    }
    for length in [0, 7, 100, all / 2, all - 1] {
        assert!(!verify_export(Cursor::new(&file[..length])).ok, "cut to {length}");
    }
    assert!(verify_export(Cursor::new(&file)).ok);
}

#[tokio::test(flavor = "multi_thread")]
async fn verification_lists_every_problem_with_its_time() {
    let scene = Scene::new().await;
    let (mut file, _) = export(&scene.archive, 0.0, 28.0).unwrap();
    // Each fragment has two such boxes: the first is the head of the recorded one.
    let boxes = file.windows(4).enumerate().filter(|(_, kind)| kind == b"mdat").skip(1).step_by(2);
    let pictures: Vec<_> = boxes.map(|(at, _)| at + 500).collect();
    assert_eq!(pictures.len(), 23);
    for fragment in [1, 5, 6, 14] {
        file[pictures[fragment - 1]] ^= 1;
    }
    let report = verify_export(Cursor::new(&file));
    assert_eq!((report.ok, report.problems.len(), report.proven), (false, 4, 19), "{:#?}", report.problems);
    // The fourteenth is the second after the gap.
    for (problem, (fragment, second)) in report.problems.iter().zip([(1, 20), (5, 24), (6, 25), (14, 38)]) {
        let named = problem.starts_with(&format!("fragment {fragment}: "))
            && problem.contains(&format!("(recorded 2023-11-14T22:13:{second}.000000Z to "));
        assert!(named, "{fragment}: {problem}");
    }
    let report = verify_export(Cursor::new(&file[..pictures[9]]));
    let cut = "the file ends inside a box, after fragment 9 (recorded until 2023-11-14T22:13:29.000000Z)";
    assert!(!report.ok && report.problems[0].starts_with(cut), "{:#?}", report.problems);
}

#[tokio::test(flavor = "multi_thread")]
async fn footage_of_another_device_is_named_in_timelines_and_by_both_verifiers() {
    let scene = Scene::empty().await;
    let mut segmenter = scene.open(A, 0.0).await;
    scene.record(A, &mut segmenter, h264(), 0.0).await;
    let (expected, found) = ("Acme A1".to_owned(), "Acme B2".to_owned());
    segmenter
        .set_other_device(Some(wire::proto::OtherDevice { expected, found, ..Default::default() }), true);
    scene.record(A, &mut segmenter, h264(), 20.0).await;
    segmenter.set_other_device(None, false);
    scene.record(A, &mut segmenter, h264(), 40.0).await;
    let marked = (at(20.0).0, at(31.96).0);

    let report = verify_export(Cursor::new(export(&scene.archive, 0.0, 52.0).unwrap().0));
    let parts: Vec<_> =
        report.other_devices.iter().map(|part| ((part.from_us, part.to_us), &*part.found)).collect();
    assert_eq!((report.ok, parts), (true, vec![(marked, "Acme B2")]));
    assert!(media::proof::verdict_line(&report).contains("another device"));
    assert_eq!(verify_export(Cursor::new(export(&scene.archive, 0.0, 11.0).unwrap().0)).other_devices, []);

    let (server, range) = (scene.serve().await, format!("from={BEGIN_S}&to={}", BEGIN_S + 60));
    let wanted = serde_json::json!([{ "from_us": marked.0, "to_us": marked.1, "expected": "Acme A1", "found": "Acme B2" }]);
    let coverage = server.get(&Server::camera(&format!("coverage?{range}"))).await.json();
    assert_eq!(coverage["other_devices"], wanted);
    let bars = server
        .get(&format!("/api/v1/coverage?cameras={}/{}&{range}", site(), stream().camera()))
        .await
        .json();
    assert_eq!(bars["cameras"][0]["other_devices"], wanted, "{bars}");
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_frames_are_reported_in_exports_and_playlists() {
    let scene = Scene::empty().await;
    let mut segmenter = scene.open(A, 0.0).await;
    let mut outputs = h264().send(&mut segmenter, at(0.0));
    segmenter.frames_lost();
    outputs.extend(segmenter.cut());
    scene.enter(A, outputs).await;
    let (file, _) = export(&scene.archive, 0.0, 12.0).unwrap();
    let report = verify_export(Cursor::new(&file));
    assert_eq!((report.ok, report.frames_lost), (true, vec![(at(11.0), at(11.96))]));
    let (file, _) = export(&scene.archive, 0.0, 10.0).unwrap();
    assert_eq!(verify_export(Cursor::new(&file)).frames_lost, []);

    let server = scene.serve().await;
    let path = Server::camera(&format!("hls.m3u8?from={BEGIN_S}&to={}", BEGIN_S + 12));
    let playlist = server.get(&path).await.text();
    let tag = "CLASS=\"holdfast.frames-lost\",START-DATE=\"2023-11-14T22:13:31.000000Z\",DURATION=0.960000\n";
    assert_eq!(playlist.matches(tag).count(), 1, "{playlist}");
}

#[tokio::test(flavor = "multi_thread")]
async fn damaged_fragments_are_omitted_and_reported() {
    let scene = Scene::new().await;
    let path = scene.archive.segment_path(&ledger(A), SegmentNumber(1)).unwrap();
    let mut bytes = std::fs::read(&path).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    std::fs::write(&path, bytes).unwrap();
    std::fs::remove_file(scene.archive.segment_path(&ledger(C), SegmentNumber(1)).unwrap()).unwrap();
    let (file, summary) = export(&scene.archive, 0.0, 60.0).unwrap();
    assert_eq!(summary.fragments, 46 - 1 - 4);
    let damaged = summary.not_exported.iter().filter(|part| part.state == "damaged").count();
    assert_eq!(damaged, 5);
    assert_eq!(decoded_frames(&file), 1150 - 25 - 100);
    let report = verify_export(Cursor::new(&file));
    assert!(report.ok, "{:?}", report.problems);
    assert!(report.gaps.iter().any(|gap| gap.state == "damaged"));
}

#[tokio::test(flavor = "multi_thread")]
async fn another_codec_ends_the_file() {
    let scene = Scene::new().await;
    let mut segmenter = scene.open(4, 60.0).await;
    scene.record(4, &mut segmenter, h265(), 60.0).await;
    let (file, summary) = export(&scene.archive, 50.0, 80.0).unwrap();
    assert_eq!(summary.stop.as_ref().map(|stop| stop.at), Some(at(60.0)));
    assert_eq!(decoded_frames(&file), 175);
    assert!(verify_export(Cursor::new(&file)).ok);
    let (file, summary) = export(&scene.archive, 60.0, 80.0).unwrap();
    assert_eq!((summary.stop, decoded_frames(&file)), (None, 300));
    assert!(verify_export(Cursor::new(&file)).ok);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_segment_that_is_committed_during_an_export_is_exported() {
    let scene = Scene::empty().await;
    let mut segmenter = scene.open(A, 0.0).await;
    parts(A, at(0.0))[..5].iter().for_each(|part| publish(&scene, A, part));
    let (archive, tails) = (&scene.archive, LiveUnfinishedSegments::new(scene.live.clone(), site()));
    let (camera, range) = ((&site(), &stream()), TimeRange::new(at(0.0), at(3.5)));
    let context = TimelineContext { now: at(4.0), ..TimelineContext::default() };
    let timeline = timeline(archive, &tails, camera, range, context).unwrap();
    let begin = || {
        let footage = StreamFootage::new(archive, &tails, camera.0, camera.1);
        let plan = ExportPlan::make(&footage, range, &timeline, true).unwrap();
        Export::begin(archive, &tails, plan)
    };
    let (planned, mut half_written) = (begin(), begin());
    let first_half: Vec<u8> = half_written.by_ref().take(3).flat_map(Result::unwrap).collect();

    scene.record(A, &mut segmenter, h264(), 0.0).await;
    scene.live.closed(&site(), &ledger(A), SegmentNumber(0));

    // Fragments that were written before the commit have no proof, which is the only problem.
    let exports =
        [(first_half, half_written, (2, 1)), (Vec::new(), planned, (4, 0)), (Vec::new(), begin(), (4, 0))];
    for (mut file, mut export, proven_and_problems) in exports {
        file.extend(export.by_ref().flat_map(Result::unwrap));
        let summary = export.summary();
        assert_eq!((summary.fragments, summary.not_exported), (4, Vec::new()));
        let report = verify_export(Cursor::new(&file));
        assert_eq!((report.proven, report.problems.len()), proven_and_problems, "{report:#?}");
    }
}
