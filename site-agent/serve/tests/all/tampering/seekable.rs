//! Both verifiers build the same index, whatever an export contains.

use archive::unfinished::NoUnfinishedSegments;
use media::seekable::wrap;
use playback::StreamFootage;
use playback::export::export_range;
use wire::TimeRange;

use crate::clip::{SendOptions, h264};
use crate::scene::{A, Scene, at, site, stream};
use crate::verifiers::verify_export;

#[track_caller]
fn verified_as_seekable(export: &[u8]) -> Vec<u8> {
    let file = wrap(export).unwrap();
    let report = verify_export(file.as_slice());
    assert!(report.ok && report.seekable, "{report:#?}");
    file
}

#[test]
fn exports_of_every_release_can_be_made_seekable() {
    for release in ["2be55a4", "1928378e"] {
        for camera in ["h264-aac", "h264-alaw", "h265-mulaw"] {
            let path = format!("{}/tests/released/{release}/{camera}.export.mp4", env!("CARGO_MANIFEST_DIR"));
            verified_as_seekable(&std::fs::read(path).unwrap());
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn reordered_pictures_and_sound_that_comes_and_goes_are_indexed_alike() {
    let scene = Scene::empty().await;
    let mut segmenter = scene.open(A, 0.0).await;
    for (start, sound) in [(0.0, None), (13.0, Some(0xd5)), (26.0, None), (39.0, Some(0xd5))] {
        let options = SendOptions { sound, fourth_late_90k: 5400, wider: 0 };
        let mut outputs = h264().send_as(&mut segmenter, at(start), &options);
        outputs.extend(segmenter.cut());
        scene.enter(A, outputs).await;
    }
    let (site, stream) = (site(), stream());
    let footage = StreamFootage::new(&scene.archive, &NoUnfinishedSegments, &site, &stream);
    for (to, tables) in [(3.0, [b"ctts", b"vmhd"]), (41.0, [b"elst", b"smhd"])] {
        let mut export = Vec::new();
        export_range(&footage, TimeRange::new(at(0.0), at(to)), &mut export).unwrap();
        let file = verified_as_seekable(&export);
        let index = &file[export.len()..];
        assert!(tables.iter().all(|kind| index.windows(4).any(|found| found == *kind)), "until {to} s");
    }
}
