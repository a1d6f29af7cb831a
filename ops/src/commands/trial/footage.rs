//! What the hub has of a camera, measured in its timeline and in exports.

use std::io::{BufReader, Read};
use std::time::Duration;

use anyhow::ensure;
use api::footage::{Coverage, CoverageSpan};
use media::VIDEO_TIMESCALE;
use media::export::read_export_fragments;
use media::proof::verify_export;
use ureq::http::HeaderMap;
use wire::UnixMicros;

use super::installation::SITE;
use crate::client::{ApiError, Client};

/// An export ends where the camera's format changes. A camera that keeps changing it isn't counted to the end.
const EXPORTS_MAX: usize = 1000;
const SAMPLE_BYTES_MAX: u64 = 64 << 20;

pub(super) struct Footage<'a> {
    pub(super) hub: &'a Client,
    pub(super) camera: &'a str,
    /// Before the first frame.
    pub(super) from: UnixMicros,
}

/// Of the beginning of a recording.
#[derive(Debug, Default)]
pub(super) struct Sample {
    /// The median. Unknown if the recording is too short.
    pub(super) keyframe_interval_s: Option<f64>,
    pub(super) has_sound: bool,
}

impl Footage<'_> {
    pub(super) fn has_begun(&self) -> anyhow::Result<bool> {
        Ok(!self.spans()?.is_empty())
    }

    /// `None` until there is footage from after the recorder's death.
    pub(super) fn gap_at(&self, killed: UnixMicros) -> anyhow::Result<Option<Duration>> {
        Ok(gap_at(&self.spans()?, killed))
    }

    pub(super) fn count_frames(&self, to: UnixMicros) -> anyhow::Result<u64> {
        let (mut frames, mut from) = (0, self.from.to_string());
        for _ in 0..EXPORTS_MAX {
            let Some((headers, file)) = self.export(&from, to)? else { break };
            // Its last seconds can't be proven yet, so there is no verdict. But the proof is the file's end.
            let read = verify_export(BufReader::with_capacity(1 << 20, file));
            ensure!(read.format.is_some(), "the file breaks off");
            frames += read.frames as u64;
            let Some(rest) = headers.get("x-holdfast-stopped-at") else { break };
            rest.to_str()?.clone_into(&mut from);
        }
        Ok(frames)
    }

    /// With `asks_for_keyframe`, the first keyframe may have come out of turn.
    pub(super) fn sample(&self, to: UnixMicros, asks_for_keyframe: bool) -> anyhow::Result<Sample> {
        let Some((_, file)) = self.export(&self.from.to_string(), to)? else { return Ok(Sample::default()) };
        let mut bytes = Vec::new();
        file.take(SAMPLE_BYTES_MAX).read_to_end(&mut bytes)?;
        // The last fragment may be cut off.
        let fragments: Vec<_> = read_export_fragments(&bytes.into())?.map_while(Result::ok).collect();
        let frames = fragments.iter().flat_map(|fragment| &fragment.video);
        let keyframes: Vec<_> = frames.filter(|frame| frame.key).map(|frame| frame.dts).collect();
        let mut intervals: Vec<_> =
            keyframes.windows(2).skip(asks_for_keyframe.into()).map(|pair| pair[1] - pair[0]).collect();
        intervals.sort_unstable();
        let median = intervals.get(intervals.len() / 2);
        Ok(Sample {
            keyframe_interval_s: median.map(|ticks| *ticks as f64 / f64::from(VIDEO_TIMESCALE)),
            has_sound: fragments.iter().any(|fragment| !fragment.audio.is_empty()),
        })
    }

    /// The times of which the hub has pictures, in order.
    fn spans(&self) -> anyhow::Result<Vec<(UnixMicros, UnixMicros)>> {
        let path = format!("/sites/{SITE}/cameras/{}/coverage?from={}", self.camera, self.from);
        let spans = self.hub.get_typed::<Coverage>("timeline", &path)?.value.spans;
        let is_here = |span: &&CoverageSpan| matches!(span.state.as_str(), "recorded" | "tail");
        Ok(spans.iter().filter(is_here).map(|span| (span.period.from_us, span.period.to_us)).collect())
    }

    /// `None` if nothing was recorded.
    fn export(&self, from: &str, to: UnixMicros) -> anyhow::Result<Option<(HeaderMap, Box<dyn Read>)>> {
        let path = format!("/sites/{SITE}/cameras/{}/export.mp4?tail=true&from={from}&to={to}", self.camera);
        match self.hub.download(&path) {
            Err(error) if error.downcast_ref::<ApiError>().is_some_and(|why| why.coverage.is_some()) => {
                Ok(None)
            }
            export => export.map(Some),
        }
    }
}

/// The last frame before the kill lasts a little beyond it, so only the beginning tells whose a span is.
fn gap_at(spans: &[(UnixMicros, UnixMicros)], killed: UnixMicros) -> Option<Duration> {
    let (before, after) = spans.split_at(spans.partition_point(|(from, _)| *from <= killed));
    Some(after.first()?.0.since(before.last()?.1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gap_reaches_from_the_last_picture_before_the_kill_to_the_first_after_it() {
        let gap = |spans: &[(i64, i64)]| {
            let spans: Vec<_> = spans.iter().map(|(from, to)| (UnixMicros(*from), UnixMicros(*to))).collect();
            gap_at(&spans, UnixMicros(100)).map(|gap| gap.as_micros())
        };
        assert_eq!(gap(&[(0, 20), (50, 90), (130, 140), (170, 180)]), Some(40));
        assert_eq!(gap(&[(50, 102), (130, 140)]), Some(28));
        assert_eq!(gap(&[(50, 102)]), None);
    }
}
