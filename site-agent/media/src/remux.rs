//! Repackages recorded samples for players: plain fragmented MP4 on the player's timeline, without proof.

use bytes::Bytes;

use crate::VIDEO_TIMESCALE;
use crate::boxes::Writer;
use crate::fragment::write_movie_fragment;
use crate::frame::{AudioTrack, VideoTrack};
use crate::header::export_header;
use crate::read::{Header, ParsedFragment};
use crate::sample::Sample;
use crate::timeline::rescale;

/// The audio track, if browsers can play it. They refuse a whole file that contains G.711, or a rare kind of AAC.
pub fn playable_audio(header: &Header) -> Option<&AudioTrack> {
    header
        .audio
        .as_ref()
        .filter(|audio| ["mp4a.40.2", "mp4a.40.5", "mp4a.40.29", "opus"].contains(&audio.rfc6381.as_str()))
}

/// `ftyp` and `moov`.
pub fn init_segment(video: &VideoTrack, audio: Option<&AudioTrack>) -> Bytes {
    export_header(video, audio, None)
}

/// Consecutive fragments, moved so that the first begins at `start_90k`. Without `audio`, sound is left out.
pub fn media_segment(fragments: &[ParsedFragment], audio: Option<&AudioTrack>, start_90k: i64) -> Bytes {
    let shift = start_90k.saturating_sub(fragments.first().map_or(0, |first| first.info.decode_time_90k));
    let moved = |samples: &[Sample], rate: u32| -> Vec<Sample> {
        let shift = rescale(shift, VIDEO_TIMESCALE, rate);
        samples
            .iter()
            .map(|sample| Sample { dts: sample.dts.saturating_add(shift), ..sample.clone() })
            .collect()
    };
    let mut w = Writer::default();
    for fragment in fragments {
        let video = moved(&fragment.video, VIDEO_TIMESCALE);
        let sound = audio.map(|track| moved(&fragment.audio, track.clock_rate)).unwrap_or_default();
        // Sequence numbers have to increase from one segment to the next, which the time does.
        let sequence = video.first().and_then(|first| u32::try_from(first.dts / 90).ok()).unwrap_or(0);
        write_movie_fragment(&mut w, sequence, &video, &sound);
    }
    w.into_bytes()
}

/// Shortens consecutive fragments to `duration_90k`. What remains can be decoded, since frames are in decoding order.
pub fn truncate(fragments: &mut Vec<ParsedFragment>, audio: Option<&AudioTrack>, duration_90k: i64) {
    let end = fragments.first().map_or(0, |first| first.info.decode_time_90k).saturating_add(duration_90k);
    let audio_end = audio.map(|track| rescale(end, VIDEO_TIMESCALE, track.clock_rate));
    fragments.retain_mut(|fragment| {
        fragment.video.retain(|sample| sample.dts < end);
        fragment.audio.retain(|sample| Some(sample.dts) < audio_end);
        let Some(last) = fragment.video.last_mut() else { return false };
        last.duration = last.duration.min(u32::try_from(end.saturating_sub(last.dts)).unwrap_or(u32::MAX));
        true
    });
}

/// Writes video on a timeline that begins at 0 and has no holes, at which a browser would stop.
#[derive(Debug, Default)]
pub struct LiveMuxer {
    sequence: u32,
    end_90k: i64,
    /// From the recording's timeline to this one.
    shift_90k: i64,
}

impl LiveMuxer {
    /// The next `moof` and `mdat`. If they begin with a keyframe, frames before them may have been skipped.
    pub fn mux_fragment(&mut self, samples: &[Sample]) -> Bytes {
        if let Some(first) = samples.first().filter(|first| first.key) {
            self.shift_90k = self.end_90k.saturating_sub(first.dts);
        }
        let placed: Vec<Sample> = samples.iter().map(|sample| self.place(sample)).collect();
        self.sequence = self.sequence.wrapping_add(1);
        let mut w = Writer::default();
        write_movie_fragment(&mut w, self.sequence, &placed, &[]);
        w.into_bytes()
    }

    /// Where a time of the recording lies on this timeline, in microseconds.
    pub fn position_us(&self, recorded_90k: i64) -> i64 {
        rescale(recorded_90k.saturating_add(self.shift_90k), VIDEO_TIMESCALE, 1_000_000)
    }

    /// With B-frames, the decode times of a preview are provisional. Presentation times are kept exactly.
    fn place(&mut self, sample: &Sample) -> Sample {
        let dts = self.end_90k;
        let ahead = sample.dts.saturating_add(self.shift_90k).saturating_sub(dts);
        let duration = u32::try_from(ahead.saturating_add(sample.duration.into())).unwrap_or(1).max(1);
        let cts_offset = i32::try_from(ahead.saturating_add(sample.cts_offset.into())).unwrap_or(0);
        self.end_90k = dts.saturating_add(duration.into());
        Sample { dts, duration, cts_offset, ..sample.clone() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Decode and presentation times of a piece.
    fn times(muxer: &mut LiveMuxer, samples: &[(i64, i32, bool)]) -> Vec<(i64, i64)> {
        let data = Bytes::from_static(b"x");
        let sample =
            |&(dts, cts_offset, key)| Sample { data: data.clone(), dts, cts_offset, duration: 10, key };
        let piece = muxer.mux_fragment(&samples.iter().map(sample).collect::<Vec<_>>());
        let (_, video, _) = crate::read::parse_movie_fragment(&piece).unwrap();
        video.iter().map(|sample| (sample.dts, sample.dts + i64::from(sample.cts_offset))).collect()
    }

    #[test]
    fn skipped_frames_leave_no_hole() {
        let muxer = &mut LiveMuxer::default();
        assert_eq!(times(muxer, &[(500, 0, true), (510, 0, false)]), [(0, 0), (10, 10)]);
        assert_eq!(times(muxer, &[(9000, 0, true)]), [(20, 20)]);
    }

    #[test]
    fn decode_times_increase_even_if_they_were_revised() {
        let muxer = &mut LiveMuxer::default();
        times(muxer, &[(0, 0, true), (10, 20, false)]);
        assert_eq!(times(muxer, &[(5, 5, false), (15, 5, false)]), [(20, 10), (21, 20)]);
    }
}
