//! Compares the frames that cameras sent with those in archives.
//!
//! A camera's log has a SHA-256 of each video frame's coded slices, and of each audio frame. Between the
//! first and the last recorded frame of a run, no frame may be missing or altered, unless a gap entry covers
//! it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::{Context, ensure};
use archive::Archive;
use bytes::Bytes;
use media::VideoCodec;
use media::nal::coded_slices;
use media::read::segment_frames;
use serde::Deserialize;
use sha2::{Digest, Sha256};
use wire::proto::entry::Kind;
use wire::{SiteId, StreamId, TimeRange, UnixMicros};

/// SHA-256.
pub type Hash = [u8; 32];

/// One line of a camera's log.
#[derive(Clone, Debug, Deserialize)]
pub struct Sent {
    /// `video` or `audio`.
    pub t: String,
    /// Which run of the camera's pipeline.
    pub run: u64,
    /// Counts the frames of a run, for video and audio each.
    pub n: u64,
    /// The camera's wall clock.
    pub wall_us: i64,
    /// The length of what is hashed.
    pub bytes: u64,
    /// Lower-case hex.
    pub sha256: String,
}

/// The frames of one stream in an archive.
#[derive(Clone, Debug, Default)]
pub struct Recorded {
    /// Hashes of video frames, with their number.
    pub video: BTreeMap<Hash, u32>,
    /// The same for audio frames.
    pub audio: BTreeMap<Hash, u32>,
    /// Gaps with a known cause.
    pub gaps: Vec<(UnixMicros, UnixMicros)>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Comparison {
    /// Video frames sent between the first and the last recorded one, in all runs.
    pub sent: u64,
    /// Of these, recorded.
    pub recorded: u64,
    /// Of these, missing without a known cause.
    pub lost: u64,
    /// Of these, missing in a gap with a known cause.
    pub explained: u64,
    /// Recorded frames that no camera sent, so they were altered.
    pub foreign: u64,
    /// Audio frames that are missing or altered.
    pub audio_wrong: u64,
}

/// Reads a camera's log.
pub fn read_log(file: &Path) -> anyhow::Result<Vec<Sent>> {
    let text = std::fs::read_to_string(file).with_context(|| format!("read {}", file.display()))?;
    // A killed camera may leave an incomplete line.
    let whole = text.rfind('\n').map_or("", |end| &text[..end]);
    whole
        .lines()
        .map(|line| serde_json::from_str(line).with_context(|| format!("a line of {}", file.display())))
        .collect()
}

/// Reads all frames of a stream from an open archive.
pub fn read_open_archive(archive: &Archive, site: &SiteId, stream: &StreamId) -> anyhow::Result<Recorded> {
    let mut recorded = Recorded::default();
    for located in archive.query(site, stream, TimeRange::new(UnixMicros(0), UnixMicros::MAX))? {
        if let Some(segment) = located.entry.segment().filter(|_| located.present) {
            let file = archive.reader(&located.ledger, segment)?.whole()?;
            recorded.add_segment(segment, &file)?;
        } else if let Some(Kind::Gap(_) | Kind::Tombstone(_)) = located.entry.kind() {
            recorded.gaps.push((located.start, located.end));
        }
    }
    recorded.gaps.extend(between_runs(archive, site, stream));
    Ok(recorded)
}

/// The times of a standby's segments that a site knows of, but hasn't copied from the hub yet.
pub fn restoring_spans(
    archive: &Archive,
    site: &SiteId,
    stream: &StreamId,
) -> anyhow::Result<Vec<(UnixMicros, UnixMicros)>> {
    let stored = archive.query(site, stream, TimeRange::new(UnixMicros(0), UnixMicros::MAX))?;
    let restoring =
        stored.iter().filter(|stored| stored.missing && !stored.by_site && stored.entry.segment().is_some());
    Ok(restoring.map(|stored| (stored.start, stored.end)).collect())
}

/// The times of all segments of a stream.
fn recorded_spans(
    archive: &Archive,
    site: &SiteId,
    stream: &StreamId,
) -> anyhow::Result<Vec<(UnixMicros, UnixMicros)>> {
    let located = archive.query(site, stream, TimeRange::new(UnixMicros(0), UnixMicros::MAX))?;
    let held = located.into_iter().filter(|located| located.present && located.entry.segment().is_some());
    Ok(held.map(|located| (located.start, located.end)).collect())
}

/// The frames of a stream in several archives together; its gaps are the times that none of them has.
pub fn read_merged(archives: &[&Archive], site: &SiteId, stream: &StreamId) -> anyhow::Result<Recorded> {
    let (mut merged, mut spans) = (Recorded::default(), Vec::new());
    for archive in archives {
        let held = read_open_archive(archive, site, stream)?;
        for (all, these) in [(&mut merged.video, held.video), (&mut merged.audio, held.audio)] {
            for (hash, count) in these {
                let known = all.entry(hash).or_default();
                *known = count.max(*known);
            }
        }
        spans.extend(recorded_spans(archive, site, stream)?);
    }
    spans.sort_unstable();
    merged.gaps = holes(&spans);
    Ok(merged)
}

/// The gap around the time when a recorder was killed. Its last recording may be up to 2 s older.
pub fn gap_around(gaps: &[(UnixMicros, UnixMicros)], at: UnixMicros) -> Option<(UnixMicros, UnixMicros)> {
    let moment = std::time::Duration::from_secs(2);
    gaps.iter().copied().find(|(from, to)| *from <= at + moment && *to >= at)
}

/// The gaps between spans that are sorted by start.
fn holes(spans: &[(UnixMicros, UnixMicros)]) -> Vec<(UnixMicros, UnixMicros)> {
    let mut holes = Vec::new();
    let mut end: Option<UnixMicros> = None;
    for (from, to) in spans {
        if let Some(before) = end.filter(|before| before < from) {
            holes.push((before, *from));
        }
        end = end.max(Some(*to));
    }
    holes
}

/// The gaps between the runs of a recorder.
fn between_runs(archive: &Archive, site: &SiteId, stream: &StreamId) -> Vec<(UnixMicros, UnixMicros)> {
    let mut runs: Vec<_> = archive
        .ledgers()
        .into_iter()
        .filter(|(ledger, record)| {
            ledger.stream == *stream && record.site == site.as_str() && !record.salvage
        })
        .map(|(_, record)| (record.opened_us, record.last_us))
        .collect();
    runs.sort_unstable();
    runs.windows(2).map(|pair| (UnixMicros(pair[0].1), UnixMicros(pair[1].0))).collect()
}

impl Recorded {
    fn add_segment(&mut self, segment: &wire::proto::Segment, file: &Bytes) -> anyhow::Result<()> {
        let read = segment_frames(segment, file)?;
        for parsed in read.fragments {
            for sample in parsed.video {
                *self.video.entry(frame_hash(read.codec, &sample.data)).or_default() += 1;
            }
            for sample in parsed.audio {
                *self.audio.entry(Sha256::digest(&sample.data).into()).or_default() += 1;
            }
        }
        Ok(())
    }
}

/// Compares a camera's log with a recording. `seen`, usually the site's recording, determines the first and
/// last frame of each run to compare.
pub fn compare(log: &[Sent], seen: &Recorded, recorded: &Recorded) -> anyhow::Result<Comparison> {
    let mut comparison = Comparison::default();
    let video = frames(log, "video")?;
    for run in runs(&video) {
        let frames: Vec<_> = video.iter().filter(|frame| frame.run == run).collect();
        let Some((first, last)) = bounds(&frames, &seen.video) else { continue };
        for frame in &frames[first..=last] {
            comparison.sent += 1;
            if recorded.video.contains_key(&frame.hash) {
                comparison.recorded += 1;
            } else if recorded.gaps.iter().any(|gap| touches(gap, frame.wall)) {
                comparison.explained += 1;
            } else {
                comparison.lost += 1;
            }
        }
    }
    comparison.foreign = foreign(&video, &recorded.video);
    let audio = frames(log, "audio")?;
    comparison.audio_wrong = foreign(&audio, &recorded.audio);
    for run in runs(&audio) {
        let frames: Vec<_> = audio.iter().filter(|frame| frame.run == run).collect();
        let Some((first, last)) = bounds(&frames, &seen.audio) else { continue };
        let missing = frames[first..=last].iter().filter(|frame| {
            !recorded.audio.contains_key(&frame.hash)
                && !recorded.gaps.iter().any(|gap| touches(gap, frame.wall))
        });
        comparison.audio_wrong += missing.count() as u64;
    }
    Ok(comparison)
}

/// The hashes of the video frames a camera sent, in order.
pub fn video_hashes(log: &[Sent]) -> anyhow::Result<Vec<Hash>> {
    Ok(frames(log, "video")?.into_iter().map(|frame| frame.hash).collect())
}

/// For each recorded run of a camera: when the frames after the last recorded one were sent.
pub fn sent_after_last(log: &[Sent], recorded: &Recorded) -> anyhow::Result<Vec<Vec<UnixMicros>>> {
    let video = frames(log, "video")?;
    let mut after = Vec::new();
    for run in runs(&video) {
        let frames: Vec<_> = video.iter().filter(|frame| frame.run == run).collect();
        if let Some((_, last)) = bounds(&frames, &recorded.video) {
            after.push(frames[last + 1..].iter().map(|frame| frame.wall).collect());
        }
    }
    Ok(after)
}

/// The hash of a recorded frame's coded slices.
pub fn frame_hash(codec: VideoCodec, sample: &[u8]) -> Hash {
    let mut hasher = Sha256::new();
    match codec {
        VideoCodec::Mjpeg => hasher.update(jpeg_scan(sample).unwrap_or(sample)),
        _ => coded_slices(codec, sample).for_each(|slice| hasher.update(slice)),
    }
    hasher.finalize().into()
}

fn jpeg_scan(file: &[u8]) -> Option<&[u8]> {
    let (length, rest) =
        file[file.windows(2).position(|pair| pair == [0xff, 0xda])? + 2..].split_first_chunk()?;
    let scan = rest.get(usize::from(u16::from_be_bytes(*length)).checked_sub(2)?..)?;
    Some(scan.strip_suffix(&[0xff, 0xd9]).unwrap_or(scan))
}

struct Frame {
    run: u64,
    wall: UnixMicros,
    hash: Hash,
}

fn frames(log: &[Sent], kind: &str) -> anyhow::Result<Vec<Frame>> {
    log.iter()
        .filter(|sent| sent.t == kind)
        .map(|sent| {
            Ok(Frame { run: sent.run, wall: UnixMicros(sent.wall_us), hash: parse_hash(&sent.sha256)? })
        })
        .collect()
}

fn runs(frames: &[Frame]) -> BTreeSet<u64> {
    frames.iter().map(|frame| frame.run).collect()
}

fn bounds(frames: &[&Frame], seen: &BTreeMap<Hash, u32>) -> Option<(usize, usize)> {
    let first = frames.iter().position(|frame| seen.contains_key(&frame.hash))?;
    let last = frames.iter().rposition(|frame| seen.contains_key(&frame.hash))?;
    Some((first, last))
}

fn foreign(sent: &[Frame], recorded: &BTreeMap<Hash, u32>) -> u64 {
    let sent: BTreeSet<_> = sent.iter().map(|frame| frame.hash).collect();
    recorded.iter().filter(|(hash, _)| !sent.contains(*hash)).map(|(_, count)| u64::from(*count)).sum()
}

/// Allows 500 ms for transmission: the log has the time when a frame was sent, gaps have arrival times.
fn touches(gap: &(UnixMicros, UnixMicros), sent: UnixMicros) -> bool {
    let slack = std::time::Duration::from_millis(500);
    gap.0 - slack <= sent && sent <= gap.1 + slack
}

fn parse_hash(hex: &str) -> anyhow::Result<Hash> {
    ensure!(hex.len() == 64 && hex.is_ascii(), "`{hex}` is no SHA-256");
    let mut hash = [0; 32];
    for (index, byte) in hash.iter_mut().enumerate() {
        *byte = u8::from_str_radix(&hex[2 * index..2 * index + 2], 16).context("a SHA-256 in hex")?;
    }
    Ok(hash)
}
