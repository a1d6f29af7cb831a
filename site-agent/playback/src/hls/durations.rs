//! How long each frame is shown.
//!
//! A browser takes a frame's duration for that. With B-frames, a stored duration is only the time until the next frame is decoded,
//! and may cover other frames, to which the browser then can't seek.

use media::Sample;

/// Makes each of consecutive frames last until the next one is shown. Their presentation times, start and end stay.
pub(super) fn last_until_next_shown(mut frames: Vec<&mut Sample>) {
    let (Some(first), Some(last)) = (frames.first(), frames.last()) else { return };
    if frames.iter().all(|frame| frame.cts_offset == 0) {
        return;
    }
    let (start, mut end) = (first.dts, last.dts.saturating_add(last.duration.into()));
    let shown_at = |frame: &Sample| frame.dts.saturating_add(frame.cts_offset.into());
    let mut as_shown = Vec::from_iter(frames.iter_mut());
    as_shown.sort_by_key(|frame| shown_at(frame));
    for (earlier, frame) in as_shown.into_iter().enumerate().rev() {
        // Each frame gets at least a tick.
        let wanted =
            if earlier == 0 { start } else { shown_at(frame).max(start.saturating_add(earlier as i64)) };
        frame.duration = u32::try_from(end.saturating_sub(wanted).max(1)).unwrap_or(u32::MAX);
        end = end.saturating_sub(frame.duration.into());
    }
    let mut dts = start;
    for frame in frames {
        frame.cts_offset = i32::try_from(shown_at(frame).saturating_sub(dts)).unwrap_or(0);
        frame.dts = dts;
        dts = dts.saturating_add(frame.duration.into());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_frame_covers_another_even_if_the_last_is_shown_after_the_end() {
        let stored = [(0, 0, 30), (30, 0, 1), (31, -21, 1), (32, -10, 8), (40, 20, 10)];
        let mut frames = stored.map(|(dts, cts_offset, duration)| Sample {
            data: bytes::Bytes::new(),
            dts,
            cts_offset,
            duration,
            key: dts == 0,
        });
        last_until_next_shown(frames.iter_mut().collect());
        let times = frames.map(|frame| (frame.dts, frame.dts + i64::from(frame.cts_offset), frame.duration));
        assert_eq!(times, [(0, 0, 10), (10, 30, 19), (29, 10, 12), (41, 22, 8), (49, 60, 1)]);
    }
}
