//! Footage that lies on several hub nodes reads like that of one.

use std::io::Cursor;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use archive::unfinished::NoUnfinishedSegments;
use archive::{Archive, ArchiveError};
use bytes::Bytes;
use playback::export::{ExportError, export_range};
use playback::hls::{GrowingPlaylists, Player, StoredSegment, playlist};
use playback::{PlaybackError, StreamFootage};
use timeline::TimelineContext;
use timeline::others::{ArchiveLink, EventQuery, OtherArchive, OtherArchives, OwnStream, answer};
use timeline::runs::SiteRunIndex;
use wire::{SegmentNumber, SiteId, TimeRange, UnixMicros};

use crate::clip::h264;
use crate::scene::{A, B, Scene, at, ledger, site, stream};
use crate::verifiers::verify_export;

/// Answers so many questions, and is down afterwards.
struct Node(Archive, Arc<AtomicI64>);

impl ArchiveLink for Node {
    fn ask(&self, question: &[u8]) -> Result<Bytes, String> {
        if self.1.fetch_sub(1, Ordering::Relaxed) <= 0 {
            return Err("is down".to_owned());
        }
        answer(&self.0, &NoUnfinishedSegments, question).map_err(|error| error.to_string())
    }
}

fn hub_1(scene: &Scene, answers: i64, until: f64) -> OtherArchive {
    let link = Box::new(Node(scene.archive.clone(), Arc::new(answers.into())));
    OtherArchive {
        node: "hub-1".to_owned(),
        period: TimeRange::new(UnixMicros::MIN, at(until)),
        uploads_stalled: None,
        link,
    }
}

fn with_footage<T>(
    own: &Scene,
    other: Option<OtherArchive>,
    read: impl FnOnce(&StreamFootage<'_>) -> T,
) -> T {
    let (site, stream) = (site(), stream());
    let others = OtherArchives::new(&site, other);
    read(&StreamFootage { others, ..StreamFootage::new(&own.archive, &NoUnfinishedSegments, &site, &stream) })
}

fn export(footage: &StreamFootage<'_>) -> Result<Vec<u8>, ExportError> {
    let mut file = Vec::new();
    export_range(footage, TimeRange::new(at(0.0), at(57.0)), &mut file).map(|_| file)
}

/// Everything that a viewer can get, in a form that can be compared.
fn everything(footage: &StreamFootage<'_>) -> (String, Vec<u8>, Bytes) {
    let StreamFootage { archive, tails, site, stream, .. } = *footage;
    let (range, now) = (TimeRange::new(at(0.0), at(57.0)), wire::clock::wall());
    let timeline = footage.timeline(range).unwrap();
    let own = OwnStream { runs: &SiteRunIndex::of(archive, site), tails, site, stream };
    let overview =
        footage.others.overview(own, range, TimelineContext { now, ..Default::default() }).unwrap();
    let states: Vec<_> =
        overview.spans.iter().map(|span| (span.start, span.end, span.state, span.cause)).collect();
    let player = Player { caller: String::new(), query: String::new(), is_vlc: false };
    let playlist = playlist(footage, &GrowingPlaylists::default(), range, &player, now).unwrap();
    let query = EventQuery { stream: stream.clone(), range, kind: "recorder.".to_owned(), limit: 10 };
    let events = footage.others.events(archive, site, &query).unwrap().events;
    let events: Vec<_> = events.iter().map(|(origin, seq, _)| (origin, seq)).collect();
    assert_eq!(events.len(), 1);
    let segment = StoredSegment::find(footage, ledger(A).origin, SegmentNumber(1), None).unwrap();
    let file = segment.unchanged().unwrap().1.whole().unwrap();
    (format!("{timeline:#?} {states:#?} {playlist} {events:?}"), export(footage).unwrap(), file)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_keeps_nothing_or_a_copy_shows_the_same() {
    let (keeper, empty) = (Scene::new().await, Scene::empty().await);
    let direct = with_footage(&keeper, None, everything);
    for own in [&empty, &keeper] {
        let relayed = with_footage(own, Some(hub_1(&keeper, i64::MAX, 60.0)), everything);
        assert_eq!(relayed.0, direct.0);
        assert!(relayed == direct, "the export or the segment differs");
    }
}

/// hub-1 has 0 to 12 s, and this node 20 to 32 s.
async fn moved_site() -> (Scene, Scene) {
    let (former, own) = (Scene::empty().await, Scene::empty().await);
    for (scene, origin, seconds) in [(&former, A, 0.0), (&own, B, 20.0)] {
        let mut segmenter = scene.open(origin, seconds).await;
        scene.record(origin, &mut segmenter, h264(), seconds).await;
    }
    (former, own)
}

fn states(footage: &StreamFootage<'_>) -> Vec<(i64, &'static str, String)> {
    let spans =
        timeline::coverage::summary(&footage.timeline(TimeRange::new(at(0.0), at(31.0))).unwrap().spans);
    let seconds = |time: UnixMicros| time.since(at(0.0)).as_secs_f64().round() as i64;
    spans.into_iter().map(|span| (seconds(span.end), span.state.name(), span.detail)).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_time_of_a_node_that_is_down_is_no_gap() {
    let (former, own) = moved_site().await;
    let span = |end, state, detail: &str| (end, state, detail.to_owned());
    assert_eq!(
        with_footage(&own, Some(hub_1(&former, i64::MAX, 25.0)), states),
        [span(12, "recorded", ""), span(20, "gap", "the recorder was not running"), span(31, "recorded", "")]
    );
    assert_eq!(
        with_footage(&own, Some(hub_1(&former, 0, 25.0)), states),
        [span(20, "elsewhere", "on hub-1, which is down"), span(31, "recorded", "")]
    );
    let keeper = OtherArchive { uploads_stalled: Some(at(15.0)), ..hub_1(&former, 0, 60.0) };
    assert_eq!(
        with_footage(&own, Some(keeper), states)[..2],
        [
            span(15, "elsewhere", "on hub-1, which is down"),
            span(20, "elsewhere", "on hub-1, which is down, or still at the site")
        ]
    );
    with_footage(&own, Some(hub_1(&former, 0, 25.0)), |footage| {
        let report = verify_export(Cursor::new(export(footage).unwrap()));
        assert!(report.ok && report.gaps[0].state == "elsewhere", "{report:?}");
        let still = playback::still::read(footage, at(5.0));
        assert!(matches!(
            still,
            Err(PlaybackError::Export(ExportError::Archive(ArchiveError::Elsewhere(_))))
        ));
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_dies_during_an_export_fails_it() {
    let (former, own) = moved_site().await;
    let whole = with_footage(&own, Some(hub_1(&former, i64::MAX, 25.0)), export).unwrap();
    assert!(verify_export(Cursor::new(&whole)).ok);
    for answers in 1.. {
        match with_footage(&own, Some(hub_1(&former, answers, 25.0)), export) {
            Err(ExportError::Archive(ArchiveError::Elsewhere(_))) => {}
            Ok(file) if file == whole && answers > 10 => return,
            other => panic!("after {answers} answers: {:?}", other.map(|file| file.len())),
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_third_node_s_copy_is_read_if_the_first_fails_after_it_has_listed_the_segment() {
    let keeper = Scene::new().await;
    let empty = Scene::empty().await;
    let (_, entry) = keeper.archive.present_segment(&ledger(A), SegmentNumber(1)).unwrap().unwrap();
    let segment = entry.segment().unwrap();
    let read = |answers_of_copy| {
        let copy = OtherArchive { node: "hub-2".to_owned(), ..hub_1(&keeper, answers_of_copy, 60.0) };
        let others = OtherArchives::new(&site(), [hub_1(&keeper, 1, 60.0), copy]);
        others.reader(&empty.archive, &ledger(A), segment).unwrap().whole()
    };
    assert!(read(i64::MAX).unwrap() == keeper.archive.reader(&ledger(A), segment).unwrap().whole().unwrap());
    assert!(matches!(read(1), Err(ArchiveError::Elsewhere(_))));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_segment_is_not_found_under_another_site() {
    let (keeper, empty) = (Scene::new().await, Scene::empty().await);
    let (site, stream) = (SiteId::new("another-shop").unwrap(), stream());
    let others = OtherArchives::new(&site, [hub_1(&keeper, i64::MAX, 60.0)]);
    let footage =
        StreamFootage { others, ..StreamFootage::new(&empty.archive, &NoUnfinishedSegments, &site, &stream) };
    let found = StoredSegment::find(&footage, ledger(A).origin, SegmentNumber(1), None);
    assert!(matches!(found, Err(PlaybackError::NotFound(_))));
}
