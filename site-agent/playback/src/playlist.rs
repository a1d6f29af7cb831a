//! Divides recordings into HLS segments of whole keyframe intervals. A playlist only ever changes at its end. Pure.

use media::proof::MIN_DURATION;
use serde::{Deserialize, Serialize};
use wire::{OriginId, SegmentNumber, TimeRange, UnixMicros};

use crate::edges::{begun_by, reaches};

pub(crate) const SECOND_90K: i64 = media::VIDEO_TIMESCALE as i64;
/// The target duration, unless keyframes are further apart.
const TARGET_S: i64 = 4;
/// Longer keyframe intervals are divided.
const TARGET_S_MAX: i64 = 20;
/// A segment is repackaged in memory.
pub(crate) const SEGMENT_BYTES_MAX: u64 = 64 << 20;
/// Smaller differences in media time are no discontinuity (10 ms).
const SEAM_90K: u64 = 900;

/// A file of the archive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct File {
    pub(crate) origin: OriginId,
    pub(crate) number: SegmentNumber,
    pub(crate) header_hash: [u8; 32],
    pub(crate) by_standby: bool,
    /// Only of a card's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) time_error_us: Option<u32>,
    /// Whether it begins without a keyframe.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) continues: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Fragment {
    pub(crate) start: UnixMicros,
    pub(crate) end: UnixMicros,
    /// The time by which requests name it, if an earlier fragment of the file has the same start, or its clock was wrong.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) alias: Option<UnixMicros>,
    pub(crate) decode_time_90k: i64,
    pub(crate) duration_90k: u32,
    pub(crate) bytes: u64,
    pub(crate) key: bool,
    pub(crate) frames_lost: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Recording {
    pub(crate) file: File,
    /// Consecutive.
    pub(crate) fragments: Vec<Fragment>,
    /// The part for which the timeline uses this file.
    pub(crate) shown: TimeRange,
    /// More fragments may follow.
    pub(crate) is_open: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Segment {
    pub(crate) file: File,
    pub(crate) start: UnixMicros,
    /// That of its first fragment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) alias: Option<UnixMicros>,
    pub(crate) fragments: usize,
    pub(crate) duration_90k: i64,
    pub(crate) is_discontinuous: bool,
    pub(crate) frames_lost: Vec<TimeRange>,
    pub(crate) last: Fragment,
    /// Where another recording takes over, if that is before the end of the last fragment.
    pub(crate) cut_at: Option<UnixMicros>,
}

impl Segment {
    pub(crate) fn end(&self) -> UnixMicros {
        self.cut_at.unwrap_or(self.last.end)
    }

    /// From its stored times to those under which it is listed. Only a wrong clock makes that a second or more.
    pub(crate) fn clock_correction_us(&self) -> i64 {
        let correction_us = self.alias.map_or(0, |stored| self.start.0.saturating_sub(stored.0));
        if correction_us.unsigned_abs() < 1_000_000 { 0 } else { correction_us }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Playlist {
    pub(crate) target_s: i64,
    pub(crate) is_event: bool,
    pub(crate) has_ended: bool,
    pub(crate) segments: Vec<Segment>,
}

impl Playlist {
    pub(crate) fn finished(recordings: &[Recording]) -> Self {
        let mut playlist = Self { is_event: false, ..Self::growing(recordings) };
        playlist.extend(recordings, true);
        playlist
    }

    /// An empty playlist whose target duration suits recordings like these.
    pub(crate) fn growing(examples: &[Recording]) -> Self {
        let all = examples.iter().flat_map(|recording| intervals(&recording.fragments));
        let longest = all.map(|interval| rounded_s(duration_90k(interval))).max().unwrap_or(0);
        let target_s = longest.clamp(TARGET_S, TARGET_S_MAX);
        Self { target_s, is_event: true, has_ended: false, segments: Vec::new() }
    }

    /// The end of the listed footage.
    pub(crate) fn end(&self) -> Option<UnixMicros> {
        self.segments.last().map(Segment::end)
    }

    /// Appends the complete segments after [`Self::end`]. If `is_final`, also the rest.
    pub(crate) fn extend(&mut self, recordings: &[Recording], is_final: bool) {
        let published = self.end().unwrap_or(UnixMicros::MIN);
        for (index, recording) in recordings.iter().enumerate() {
            let may_grow = recording.is_open && !is_final && index + 1 == recordings.len();
            let mut rest = self.unlisted(recording, published);
            if let Some(first) = rest.first().filter(|first| !self.is_continued_by(recording.file, first)) {
                self.cut(first.start);
            }
            while let Some((fragments, later)) = rest.split_at_checked(self.next_length(rest)) {
                if later.is_empty() && may_grow {
                    break;
                }
                self.push(recording.file, fragments);
                rest = later;
            }
        }
        self.has_ended = is_final;
    }

    /// Ends the listed footage at this time, since no date may occur twice (RFC 8216, 6.2.1).
    fn cut(&mut self, at: UnixMicros) {
        // Fragments without a duration at that time came before.
        if self.segments.last().is_some_and(|last| last.last.start == at && last.end() == at + MIN_DURATION) {
            return;
        }
        while self.segments.pop_if(|last| last.start >= at).is_some() {}
        if let Some(last) = self.segments.last_mut().filter(|last| last.end() > at) {
            let kept_90k = at.0.saturating_sub(last.start.0).saturating_mul(SECOND_90K) / 1_000_000;
            last.duration_90k = last.duration_90k.min(kept_90k.max(1));
            last.cut_at = Some(at);
            last.frames_lost.retain(|time| time.start < at);
        }
    }

    /// The fragments to append. Unless they continue the last segment, they begin with a keyframe that isn't earlier than the
    /// end of what players have seen.
    fn unlisted<'a>(&self, recording: &'a Recording, published: UnixMicros) -> &'a [Fragment] {
        let from = recording.shown.start.max(self.end().unwrap_or(UnixMicros::MIN));
        let times = |fragment: &Fragment| TimeRange::new(fragment.start, fragment.end);
        let all = &recording.fragments[..begun_by(&recording.fragments, times, recording.shown.end)];
        let before = self.segments.last().filter(|before| before.file.origin == recording.file.origin);
        let listed = before.map(|before| (before.file.number, before.last.decode_time_90k));
        let is_new = |fragment: &Fragment| {
            let is_listed = Some((recording.file.number, fragment.decode_time_90k)) <= listed;
            fragment.end > from || (reaches(times(fragment), from) && !is_listed)
        };
        let Some(first) = all.iter().position(is_new) else { return &[] };
        if self.follows(recording.file, &all[first], |before| before.last.duration_90k.into()) {
            return &all[first..];
        }
        let may_begin = |fragment: &Fragment| fragment.key && fragment.start >= published;
        let keyframe = all[..=first].iter().rposition(may_begin).or_else(|| all.iter().position(may_begin));
        &all[keyframe.unwrap_or(all.len())..]
    }

    /// The number of fragments in the next segment, at least 1.
    fn next_length(&self, fragments: &[Fragment]) -> usize {
        let (mut duration, mut bytes, mut whole_intervals) = (0, 0, 0);
        for (index, fragment) in fragments.iter().enumerate() {
            if fragment.key {
                whole_intervals = index;
            }
            duration += i64::from(fragment.duration_90k);
            bytes += fragment.bytes;
            let limit_s = if whole_intervals > 0 { TARGET_S } else { self.target_s };
            if rounded_s(duration) > limit_s || bytes > SEGMENT_BYTES_MAX {
                return if whole_intervals > 0 { whole_intervals } else { index.max(1) };
            }
        }
        fragments.len().max(1)
    }

    fn is_continued_by(&self, file: File, next: &Fragment) -> bool {
        // A fragment that exceeds the target duration is listed shorter than it is.
        self.follows(file, next, |before| before.duration_90k.min(before.last.duration_90k.into()))
    }

    /// Whether a fragment begins where the last listed one ends, if that lasts as long as `lasts_90k` says.
    fn follows(&self, file: File, next: &Fragment, lasts_90k: impl Fn(&Segment) -> i64) -> bool {
        self.segments.last().is_some_and(|before| {
            before.cut_at.is_none()
                // A segment that was salvaged or recovered has another origin than the one that it continues.
                && (before.file.origin == file.origin || file.continues && !next.key)
                && before.file.header_hash == file.header_hash
                && next.decode_time_90k.abs_diff(before.last.decode_time_90k.saturating_add(lasts_90k(before)))
                    <= SEAM_90K
        })
    }

    fn push(&mut self, file: File, fragments: &[Fragment]) {
        let (Some(first), Some(last)) = (fragments.first(), fragments.last()) else { return };
        let runs = fragments.chunk_by(|one, next| one.frames_lost == next.frames_lost);
        let damaged = |run: &[Fragment]| {
            Some(TimeRange::new(run.first().filter(|first| first.frames_lost)?.start, run.last()?.end))
        };
        self.segments.push(Segment {
            file,
            start: first.start,
            alias: first.alias,
            fragments: fragments.len(),
            // Only a single fragment can be longer, if the camera stalled after its last frame.
            duration_90k: duration_90k(fragments).min(self.target_s * SECOND_90K + SECOND_90K / 2 - 1),
            is_discontinuous: !self.segments.is_empty() && !self.is_continued_by(file, first),
            frames_lost: runs.filter_map(damaged).collect(),
            last: *last,
            cut_at: None,
        });
    }
}

fn intervals(fragments: &[Fragment]) -> impl Iterator<Item = &[Fragment]> {
    fragments.chunk_by(|_, next| !next.key)
}

fn duration_90k(fragments: &[Fragment]) -> i64 {
    fragments.iter().map(|fragment| i64::from(fragment.duration_90k)).sum()
}

/// As RFC 8216 compares a duration with the target duration.
fn rounded_s(duration_90k: i64) -> i64 {
    (duration_90k + SECOND_90K / 2) / SECOND_90K
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One fragment per second and character; `K` begins with a keyframe.
    fn recording(origin: u8, start_s: i64, pattern: &str) -> Recording {
        let fragment = |(second, kind): (i64, char)| Fragment {
            start: UnixMicros(second * 1_000_000),
            end: UnixMicros((second + 1) * 1_000_000),
            alias: None,
            decode_time_90k: second * SECOND_90K,
            duration_90k: 90_000,
            bytes: 1000,
            key: kind == 'K',
            frames_lost: false,
        };
        let (origin, number) = (OriginId([origin; 16]), SegmentNumber(0));
        Recording {
            file: File {
                origin,
                number,
                header_hash: [0; 32],
                by_standby: false,
                time_error_us: None,
                continues: false,
            },
            fragments: (start_s..).zip(pattern.chars()).map(fragment).collect(),
            shown: TimeRange::ALL,
            is_open: true,
        }
    }

    /// `START+LENGTH` in seconds; `|` is a discontinuity.
    fn listed(playlist: &Playlist) -> String {
        let text = |segment: &Segment| {
            let mark = if segment.is_discontinuous { "| " } else { "" };
            format!("{mark}{}+{}", segment.start.0 / 1_000_000, rounded_s(segment.duration_90k))
        };
        playlist.segments.iter().map(text).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn segments_are_whole_keyframe_intervals() {
        for (pattern, expected, target_s) in [
            ("KKKKKKKKKK", "0+4 4+4 8+2", 4),
            ("K..K..K..", "0+3 3+3 6+3", 4),
            ("KK.........K.", "0+1 1+10 11+2", 10),
            ("..K.", "2+2", 4),
        ] {
            let playlist = Playlist::finished(&[recording(1, 0, pattern)]);
            assert_eq!((listed(&playlist).as_str(), playlist.target_s), (expected, target_s));
        }
    }

    #[test]
    fn a_growing_playlist_keeps_its_target_duration() {
        let mut playlist = Playlist::growing(&[]);
        let pattern = "KKKKK.........KK";
        for length in 1..=pattern.len() {
            playlist.extend(&[recording(1, 0, &pattern[..length])], length == pattern.len());
            assert_eq!(playlist.segments.is_empty(), length < 5);
        }
        assert_eq!((listed(&playlist).as_str(), playlist.target_s), ("0+4 4+4 8+4 12+4", 4));
    }

    #[test]
    fn a_recorder_change_overlaps_from_the_last_keyframe_and_loses_no_frames() {
        let playlist = Playlist::finished(&[recording(1, 0, "K.K"), recording(2, 0, "K.K.K.")]);
        assert_eq!(listed(&playlist), "0+2 | 2+4");
    }

    #[test]
    fn published_segments_are_neither_shortened_nor_repeated() {
        let mut playlist = Playlist::growing(&[]);
        playlist.extend(&[Recording { is_open: false, ..recording(1, 0, "K.K") }], false);
        playlist.extend(&[recording(2, 0, "K.K.K.")], true);
        assert_eq!(listed(&playlist), "0+3 | 4+2");
    }

    #[test]
    fn a_stalled_camera_is_a_discontinuity() {
        let mut stalled = recording(1, 0, "K");
        stalled.fragments[0].duration_90k *= 9;
        let mut playlist = Playlist::growing(&[]);
        playlist.extend(&[stalled, recording(1, 9, "K")], true);
        assert_eq!(listed(&playlist), "0+4 | 9+1");
    }
}
