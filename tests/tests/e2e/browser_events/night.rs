//! Eight hours of footage with three short movements, written into a site's archive as a recorder would have.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};
use api::events::{Cells, EventDetails, EventId, EventRecord, EventSource, kinds};
use archive::{Archive, ArchiveChange, OpenSegment};
use bytes::Bytes;
use holdfast_tests::browser;
use media::{ArrivalTime, Segmenter, SegmenterConfig, SegmenterOutput, VideoCodec, VideoFrame, VideoTrack};
use wire::proto::entry::Kind;
use wire::{LedgerId, SiteId, StreamId, UnixMicros};

pub(super) const LENGTH: Duration = Duration::from_secs(8 * 3600);
const MINUTES: i64 = LENGTH.as_secs().cast_signed() / 60;
const SECOND: i64 = 1_000_000;
const MOVING_S: i64 = 10;

pub(super) struct NightCamera {
    pub(super) id: &'static str,
    /// A drawing of the test cameras.
    pub(super) scene: &'static str,
    /// The minute at whose start somebody crosses the picture from left to right.
    pub(super) moves_in: Option<i64>,
}

/// Returns when the footage begins. It ends a moment ago.
pub(super) fn record(dir: &Path, site: &SiteId, cameras: &[NightCamera]) -> anyhow::Result<UnixMicros> {
    let archive = Archive::open(dir)?;
    let origin = archive::random_origin_id();
    let began = UnixMicros((wire::clock::wall().0 / SECOND - MINUTES * 60 - 5) * SECOND);
    for camera in cameras {
        let ledger = LedgerId { origin, stream: StreamId::new(camera.id, "main")? };
        let open = ArchiveChange::Open { ledger: ledger.clone(), site: site.clone(), opened: began };
        archive.submit_blocking(open)?;
        let append = |at, kind, file| {
            archive.submit_blocking(ArchiveChange::Append { ledger: ledger.clone(), at, kind, file })
        };
        let mut movement = camera.moves_in.map(|minute| movement(UnixMicros(began.0 + minute * 60 * SECOND)));
        let segment = Duration::from_secs(600);
        let config = SegmenterConfig { segment, fragment: Duration::from_secs(60), first_segment: segment };
        let segmenter = Segmenter::new(ledger.clone(), config, 0).of_site(site);
        let mut file = None;
        for output in footage(segmenter, camera, began)? {
            match output {
                SegmenterOutput::Part(part) => {
                    let mut open =
                        file.take().map_or_else(|| OpenSegment::create(dir, &ledger, part.segment), Ok)?;
                    open.append(&part.data)?;
                    file = Some(open);
                }
                SegmenterOutput::Closed(segment) => {
                    let end = UnixMicros(segment.end_us);
                    if let Some(record) = movement.take_if(|record| record.to_us <= end) {
                        append(record.to_us, Kind::Event(record.to_entry()), None)?;
                    }
                    append(end, Kind::Segment(*segment), file.take().map(OpenSegment::close))?;
                }
            }
        }
        archive.submit_blocking(ArchiveChange::End { ledger })?;
    }
    Ok(began)
}

fn movement(start: UnixMicros) -> EventRecord {
    let in_second = |second: usize| {
        let mut cells = Cells::default();
        for row in 3..8 {
            (3 * second / 2..3 * second / 2 + 3).for_each(|column| cells.insert(column, row));
        }
        cells
    };
    let cells: Vec<_> = (0..MOVING_S as usize).map(in_second).collect();
    let area = cells.iter().copied().reduce(Cells::union).and_then(Cells::bounds);
    EventRecord {
        id: EventId(1),
        source: EventSource::Module(kinds::MOTION.to_owned()),
        start_us: start,
        from_us: start,
        to_us: UnixMicros(start.0 + MOVING_S * SECOND),
        open: false,
        follows_standby: false,
        details: EventDetails { kind: kinds::MOTION.to_owned(), area, ..EventDetails::default() },
        cells,
    }
}

/// One picture a second, and ten while something moves.
fn footage(
    mut segmenter: Segmenter,
    camera: &NightCamera,
    began: UnixMicros,
) -> anyhow::Result<Vec<SegmenterOutput>> {
    let (track, pictures) = encode(camera.scene)?;
    let (quiet, moving) = pictures.split_at(60);
    let mut outputs = segmenter.connected(track, None);
    for minute in 0..MINUTES {
        let (pictures, fast) =
            if camera.moves_in == Some(minute) { (moving, 10 * MOVING_S) } else { (quiet, 0) };
        for (index, data) in (0i64..).zip(pictures) {
            let tenths = minute * 600 + index.min(fast) + (index - fast).max(0) * 10;
            let since_us = tenths * SECOND / 10;
            outputs.extend(segmenter.video(VideoFrame {
                pts_90k: tenths * 9000,
                rtp: 0,
                key: index == 0,
                data: data.clone(),
                arrival: ArrivalTime {
                    wall: UnixMicros(began.0 + since_us),
                    boot_us: since_us.cast_unsigned(),
                },
                sender_report: None,
            }));
        }
    }
    outputs.extend(segmenter.cut());
    Ok(outputs)
}

/// The 60 pictures of a quiet minute, then the 150 of one with a movement. Each minute begins with its only keyframe.
fn encode(scene: &str) -> anyhow::Result<(VideoTrack, Vec<Bytes>)> {
    let (width, height) = if browser::takes_screenshots() { (480, 270) } else { (160, 90) };
    let dir = tempfile::tempdir()?;
    let file = dir.path().join("minutes.mp4");
    let drawing = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("testbed/camera/scenes/{scene}.jpg"));
    let filter = format!(
        "[0]scale={width}:{height},loop=209:1,setpts=N/10/TB[scene];color=0x202020:{}x{}:10[figure];\
         [scene][figure]overlay=x='if(between(t,6,16),(t-6)*W*0.094,-W)':y=H*0.38:shortest=1",
        width / 14,
        height * 4 / 9
    );
    let encoded = Command::new("ffmpeg")
        .args(["-v", "error", "-framerate", "10", "-i"])
        .arg(drawing)
        .args(["-filter_complex", &filter, "-frames:v", "210", "-pix_fmt", "yuv420p", "-c:v", "libx264"])
        .args(["-preset", "ultrafast", "-threads", "1", "-force_key_frames", "0,6"])
        .arg(&file)
        .status();
    ensure!(encoded.context("start ffmpeg")?.success(), "ffmpeg has not encoded {scene}");

    let mp4 = Bytes::from(std::fs::read(file)?);
    let sized = |at: usize| anyhow::Ok(u32::from_be_bytes(mp4[at..at + 4].try_into()?) as usize);
    let mdat = mp4.windows(4).position(|kind| kind == b"mdat").context("find the pictures")? - 4;
    let entry = mp4.windows(4).rposition(|kind| kind == b"stsd").context("find the sample entry")? + 12;
    let (mut at, mut pictures) = (mdat + 8, Vec::new());
    while at < mdat + sized(mdat)? {
        let unit = mp4.slice(at..at + 4 + sized(at)?);
        at += unit.len();
        if matches!(unit[4] & 0x1f, 1 | 5) {
            pictures.push(unit);
        }
    }
    ensure!(pictures.len() == 210, "ffmpeg has made {} pictures", pictures.len());
    let sample_entry = mp4.slice(entry..entry + sized(entry)?);
    let rfc6381 = "avc1.42c015".to_owned();
    Ok((VideoTrack { codec: VideoCodec::H264, sample_entry, rfc6381, width, height }, pictures))
}
