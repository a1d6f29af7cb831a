//! Decides how long a stream goes on beside the one that replaces it, so that the change leaves no gap. Pure.

use std::time::Duration;

use decide::BootInstant;
use decide::standby::StreamRole;
use recorder::recording::virtual_server::StreamStatus;
use wire::proto::RecordingState;
use wire::{StreamId, UnixMicros};

/// A sub stream goes on for this long beside the main stream that replaces it, so that nothing is lost if the line can't carry that.
const SUB_GOES_ON: Duration = Duration::from_secs(15);
/// A main stream has this long at most to deliver its pictures up to the sub stream's first. The line stays full meanwhile.
const MAIN_GOES_ON: Duration = Duration::from_secs(10);

/// A stream that is being replaced, and is still recorded.
#[derive(Debug)]
pub(super) struct Overlap {
    pub(super) stream: StreamId,
    replaced_by: StreamRole,
    since: BootInstant,
    until: BootInstant,
    /// What the new stream's status says of an earlier time is left from its last recording.
    began: UnixMicros,
    /// The new stream is known to be stored from this time on.
    new_from: Option<UnixMicros>,
}

impl Overlap {
    pub(super) fn begin(
        stream: StreamId,
        replaced_by: StreamRole,
        now: BootInstant,
        began: UnixMicros,
    ) -> Self {
        let longest = match replaced_by {
            StreamRole::Main => SUB_GOES_ON,
            StreamRole::Sub => MAIN_GOES_ON,
        };
        Self { stream, replaced_by, since: now, until: now + longest, began, new_from: None }
    }

    /// Whether the stream that goes on is one that the line was too slow for.
    pub(super) fn fills_line(&self) -> bool {
        self.replaced_by == StreamRole::Sub
    }

    /// Takes note of how far both streams have come, and returns whether the old one can stop. `skipped_at` is when the line last
    /// cost frames of any stream that is to stay: a main stream doesn't go on at their expense.
    pub(super) fn review(
        &mut self,
        now: BootInstant,
        old: &StreamStatus,
        new: &StreamStatus,
        skipped_at: Option<BootInstant>,
    ) -> bool {
        self.new_from = self.new_from.or(new.last_durable_us.filter(|at| *at >= self.began));
        let has_reached_new = self.new_from.is_some() && old.last_durable_us >= self.new_from;
        // The camera may have no session for both.
        let has_new_failed =
            matches!(new.state, RecordingState::Down | RecordingState::Refused) && new.since_us >= self.began;
        let costs_frames = skipped_at > Some(self.since);
        self.until <= now || (self.fills_line() && (has_reached_new || has_new_failed || costs_frames))
    }
}

#[cfg(test)]
mod tests {
    use RecordingState::{Connecting, Recording, Refused};

    use super::*;

    /// An overlap that begins at second 100.
    fn overlap(replaced_by: StreamRole) -> Overlap {
        Overlap::begin(StreamId::new("till-1", "old").unwrap(), replaced_by, boot(100), wall(100))
    }

    fn boot(second: u64) -> BootInstant {
        BootInstant(second * 1_000_000)
    }

    fn wall(second: i64) -> UnixMicros {
        UnixMicros(second * 1_000_000)
    }

    fn stream(state: RecordingState, since: i64, stored_until: Option<i64>) -> StreamStatus {
        StreamStatus {
            state,
            since_us: wall(since),
            last_durable_us: stored_until.map(wall),
            ..StreamStatus::default()
        }
    }

    fn stored_until(second: i64) -> StreamStatus {
        stream(Recording, 0, Some(second))
    }

    #[test]
    fn a_main_stream_ends_once_it_has_reached_the_first_picture_of_the_sub_stream() {
        let mut overlap = overlap(StreamRole::Sub);
        assert!(!overlap.review(boot(101), &stored_until(99), &stream(Connecting, 100, None), None));
        assert!(!overlap.review(boot(102), &stored_until(101), &stored_until(102), None));
        assert!(overlap.review(boot(104), &stored_until(102), &stored_until(104), None));
    }

    #[test]
    fn an_earlier_recording_of_the_sub_stream_counts_for_nothing() {
        for earlier in [stored_until(50), stream(Refused, 50, None)] {
            assert!(!overlap(StreamRole::Sub).review(boot(101), &stored_until(99), &earlier, None));
        }
    }

    #[test]
    fn a_main_stream_ends_if_it_is_too_slow_or_keeps_the_sub_stream_out() {
        assert!(overlap(StreamRole::Sub).review(boot(110), &stored_until(99), &stored_until(110), None));
        assert!(overlap(StreamRole::Sub).review(
            boot(101),
            &stored_until(99),
            &stream(Refused, 101, None),
            None
        ));
    }

    #[test]
    fn a_main_stream_ends_once_it_costs_the_streams_that_stay_their_frames() {
        let ends = |skipped| {
            overlap(StreamRole::Sub).review(
                boot(102),
                &stored_until(99),
                &stored_until(102),
                Some(boot(skipped)),
            )
        };
        assert_eq!([99, 101].map(ends), [false, true]);
    }

    #[test]
    fn a_sub_stream_goes_on_until_the_main_stream_has_proved_itself() {
        let mut overlap = overlap(StreamRole::Main);
        assert!(!overlap.review(boot(114), &stored_until(114), &stored_until(114), None));
        assert!(overlap.review(boot(115), &stored_until(115), &stored_until(115), None));
    }
}
