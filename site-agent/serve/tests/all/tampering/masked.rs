//! A copy in which a moving marker is masked.

use std::process::Command;
use std::time::Duration;

use media::VideoCodec;
use media::proof::{Verdict, verdict_line};
use serde_json::{Value, json};

use super::workshop::Workshop;
use crate::clip::{Clip, SECONDS, SendOptions, run};
use crate::scene::{A, Scene, Server, at};
use crate::verifiers::{Form, show, verify_export, verify_export_with};
use crate::viewing_copies::finished;

/// Neither is at a keyframe, and there is a gap from second 12 to 20.
const RANGE: (f64, f64) = (9.5, 22.5);

/// A white square crosses a grey picture and returns, every four seconds. It moves by its own width in a quarter of a second.
fn crossing(codec: VideoCodec, width: u16, height: u16, b_frames: u8) -> Clip {
    let source = format!(
        "color=gray:{width}x{height}:25:d={SECONDS}[a];color=white:{0}x{0}:25[b];[a][b]overlay=W*(0.85-0.4*abs(mod(t\\,4)-2)):H/2:shortest=1",
        width / 10
    );
    Clip::of(codec, &source, (width, height), b_frames)
}

fn order(mode: &str) -> Value {
    let moment = |second: f64| {
        let left = 0.85 - 0.4 * (second % 4.0 - 2.0).abs();
        json!({ "at_us": at(second), "edges": [left - 0.02, 0.45, left + 0.12, 0.75] })
    };
    let moments = [RANGE.0, 10.0, 12.0, 20.0, 22.0, RANGE.1].map(moment);
    json!({
        "cameras": ["till-1"], "from_us": at(RANGE.0), "to_us": at(RANGE.1), "case": { "number": "7", "reason": "access" },
        "masking": { "mode": mode, "masks": [{ "moments": moments }] },
    })
}

/// The white and the grey pixels of each frame, and its band with the time.
fn look_at(url: &str) -> Vec<(usize, usize, Vec<bool>)> {
    let arguments =
        ["-v", "error", "-i", url, "-fps_mode", "passthrough", "-pix_fmt", "gray", "-f", "rawvideo", "-"];
    let frame = |pixels: &[u8]| {
        let (picture, band) = pixels.split_at(320 * 180);
        let count = |range: std::ops::RangeInclusive<u8>| {
            picture.iter().filter(|pixel| range.contains(pixel)).count()
        };
        (count(190..=255), count(80..=189), band.iter().map(|pixel| *pixel > 127).collect())
    };
    Command::new("ffmpeg").args(arguments).output().unwrap().stdout.chunks(320 * 196).map(frame).collect()
}

/// Returns the path of its link, and its name.
async fn make(server: &Server, mode: &str) -> (String, String) {
    let created = server.post("/api/v1/sites/shop-7/masked-copies", &order(mode)).await.json();
    let job = finished(server, created["export"]["id"].as_str().unwrap_or_else(|| panic!("{created}"))).await;
    let link =
        json!({ "recipient": "customer", "until_us": wire::clock::wall() + Duration::from_secs(3600) });
    let link = server.post(&format!("/api/v1/exports/{}/links", job.id), &link).await.json();
    (link["path"].as_str().unwrap().to_owned(), job.files[0].name.clone())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_masked_copy_hides_a_moving_marker_across_a_gap_b_frames_and_a_change_of_size() {
    mask_and_verify(VideoCodec::H264).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a second codec"]
async fn so_does_a_masked_copy_of_h265() {
    mask_and_verify(VideoCodec::H265).await;
}

async fn mask_and_verify(codec: VideoCodec) {
    let (scene, Workshop { ours, theirs, .. }) = (Scene::empty().await, Workshop::open().await);
    scene.archive.set_signer(ours.recorder.signer.clone());
    let mut a = scene.open(A, 0.0).await;
    for (start, clip) in [(0.0, crossing(codec, 320, 180, 0)), (20.0, crossing(codec, 400, 300, 2))] {
        let mut outputs =
            clip.send_as(&mut a, at(start), &SendOptions { sound: Some(7), ..SendOptions::default() });
        outputs.extend(a.cut());
        scene.enter(A, outputs).await;
    }
    let server = scene.serve().await;

    let (link, name) = make(&server, "show_only").await;
    let shown = look_at(&server.url(&format!("{link}/videos/{name}")));
    let (link, name) = make(&server, "hide").await;
    let url = server.url(&format!("{link}/videos/{name}"));
    let hidden = look_at(&url);
    assert_eq!((shown.len(), hidden.len()), (150, 150), "from the keyframe at second 9 to that at 23");
    for (index, (shown, hidden)) in shown.iter().zip(&hidden).enumerate() {
        let found = (index, shown.0, shown.1, hidden.0, hidden.1);
        match index {
            13..135 => {
                assert!(shown.0 > 500 && shown.1 < 2500 && hidden.0 == 0 && hidden.1 > 50_000, "{found:?}")
            }
            135..138 => assert_eq!(hidden.0, 0),
            _ => assert_eq!(found, (index, 0, 0, 0, 0), "it wasn't asked for"),
        }
    }
    assert!(hidden[30].2 == hidden[40].2 && hidden[40].2 != hidden[60].2, "the band has the second");
    assert_eq!(
        run("ffprobe", &["-show_entries", "stream=codec_type", "-of", "csv=p=0", &url]).trim(),
        "video"
    );

    let zip = server.get_as(&format!("{link}/files/all.zip"), "").await.body;
    let zip = zip::ZipArchive::new(std::io::Cursor::new(zip)).unwrap();
    assert_eq!(Vec::from_iter(zip.file_names().map(Result::unwrap)), ["report.html", &name, "verify.html"]);
    assert_eq!(server.get_as(&format!("{link}/files/{}", name.replace("_masked", "")), "").await.status, 404);

    let file = server.get_as(&format!("{link}/files/{name}"), "").await.body;
    let report = verify_export_with(file.as_slice(), &ours.by_fingerprint());
    assert!(verdict_line(&report).starts_with("masked copy, not the original"), "{report:?}");
    assert!(!report.is_proven_copy(), "a site has made it, and may be stolen");
    assert!(show(&file, &Form::of(&ours.by_fingerprint())).words.contains("no hub vouches for that machine"));
    assert!(verify_export_with(file.as_slice(), &ours.with_key(ours.by_fingerprint())).is_proven_copy());
    assert!(!verify_export_with(file.as_slice(), &ours.by_key()).is_proven_copy());
    assert_eq!(verify_export_with(file.as_slice(), &theirs.with_key(ours.by_ca())).verdict, Verdict::Failed);
    assert_eq!(report.masked.unwrap().masking["masks"][0]["moments"][1]["at_us"], json!(at(10.0)));
    assert_eq!((report.gaps.len(), report.heads.len()), (1, 1));
    assert!(show(&file, &Form::default()).words.starts_with("A masked copy, not the original"));
    assert_eq!(verify_export_with(file.as_slice(), &theirs.by_ca()).verdict, Verdict::Failed);
    for place in (0..80).step_by(3).chain((0..file.len()).rev().step_by(file.len() / 60)) {
        let mut changed = file.clone();
        changed[place] ^= 1;
        assert_eq!(verify_export(changed.as_slice()).verdict, Verdict::Failed, "byte {place}");
    }
    assert_eq!(
        verify_export(restated(file).as_slice()).problems,
        ["the signature of the masked copy doesn't match"]
    );
}

/// With another camera in its statement, and the checksum for that.
fn restated(mut file: Vec<u8>) -> Vec<u8> {
    let find = |text: &[u8]| file.windows(text.len()).rposition(|found| found == text).unwrap();
    let (start, camera, end) = (find(b"{\"format\""), find(b"till-1"), file.len() - 65);
    file[camera] = b'm';
    let hash = blake3::hash(&file[start..end]).to_hex();
    file[end + 1..].copy_from_slice(hash.as_bytes());
    file
}
