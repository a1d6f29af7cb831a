//! Turns fragments into the items of a feed. Pure.

use media::read::{Header, ParsedFragment};
use media::{Sample, VIDEO_TIMESCALE};
use wire::{OriginId, UnixMicros};

use crate::feed::{FeedFrame, FeedItem, Tracks};

/// Smaller differences in media time mean that no frame is missing (10 ms).
const SEAM_90K: u64 = 900;
/// If the times of frames differ by more from their arrival, the recorder's clock was set, and they begin anew.
const DRIFT_US_MAX: u64 = 2_000_000;

pub(super) struct Frames {
    to: UnixMicros,
    run: Option<Run>,
}

/// Fragments that follow each other without a gap.
struct Run {
    origin: OriginId,
    header_hash: [u8; 32],
    /// The time of day at media time 0.
    zero_us: i64,
    /// The decode time of the next fragment.
    next_90k: i64,
}

impl Frames {
    pub(super) fn until(to: UnixMicros) -> Self {
        Self { to, run: None }
    }

    pub(super) fn have_begun(&self) -> bool {
        self.run.is_some()
    }

    /// In order of time. None if the fragment can't be decoded without one that is missing.
    pub(super) fn of(
        &mut self,
        origin: OriginId,
        header: &Header,
        fragment: ParsedFragment,
    ) -> Vec<FeedItem> {
        let ParsedFragment { info, video, audio } = fragment;
        let arrival_zero_us =
            info.first_arrival_us.saturating_sub(micros(info.decode_time_90k, VIDEO_TIMESCALE));
        let continued = self.run.as_ref().filter(|run| {
            // A segment that was salvaged or recovered has another origin than the one that it continues.
            (run.origin == origin || !info.key)
                && run.header_hash == header.hash
                && run.next_90k.abs_diff(info.decode_time_90k) <= SEAM_90K
                && (!info.key || run.zero_us.abs_diff(arrival_zero_us) <= DRIFT_US_MAX)
        });
        let (zero_us, start) = match continued {
            Some(run) => (run.zero_us, None),
            None if info.key => {
                (arrival_zero_us, Some(Tracks { video: header.video.clone(), audio: header.audio.clone() }))
            }
            None => return Vec::new(),
        };
        let next_90k = info.decode_time_90k.saturating_add(info.duration_90k.into());
        self.run = Some(Run { origin, header_hash: header.hash, zero_us, next_90k });

        let frames = |samples: Vec<Sample>, rate: u32| {
            let to = self.to;
            samples
                .into_iter()
                .map(move |sample| frame(sample, rate, zero_us))
                .filter(move |frame| frame.recorded < to)
        };
        let sound = header.audio.as_ref().map(|track| frames(audio, track.clock_rate));
        let mut sound = sound.into_iter().flatten().peekable();
        let mut items = Vec::from_iter(start.map(FeedItem::Start));
        for (index, picture) in frames(video, VIDEO_TIMESCALE).enumerate() {
            while let Some(earlier) = sound.next_if(|sound| index > 0 && sound.recorded < picture.recorded) {
                items.push(FeedItem::Audio(earlier));
            }
            items.push(FeedItem::Video(picture));
        }
        items.extend(sound.map(FeedItem::Audio));
        items
    }
}

fn frame(sample: Sample, rate: u32, zero_us: i64) -> FeedFrame {
    FeedFrame {
        recorded: UnixMicros(zero_us.saturating_add(micros(sample.dts, rate))),
        shown_after_us: micros(sample.cts_offset.into(), rate),
        key: sample.key,
        data: sample.data,
    }
}

fn micros(ticks: i64, rate: u32) -> i64 {
    i64::try_from(i128::from(ticks) * 1_000_000 / i128::from(rate.max(1))).unwrap_or(i64::MAX)
}
