//! Decides how long a stream goes on beside the one that replaces it, so that the change leaves no gap. Pure.

use std::time::Duration;

use decide::BootInstant;
use decide::standby::StreamRole;
use wire::proto::RecordingState;
use wire::{StreamId, UnixMicros};

/// A sub stream goes on for this long beside the main stream that replaces it, so that nothing is lost if the line can't carry that.
const SUB_GOES_ON: Duration = Duration::from_secs(15);
/// A main stream has this long at most to deliver its pictures up to the sub stream's first. The line stays full meanwhile.
const MAIN_GOES_ON: Duration = Duration::from_secs(5);

/// A stream that is being replaced, and is still recorded.
#[derive(Debug)]
pub(super) struct Overlap {
    pub(super) stream: StreamId,
    replaced_by: StreamRole,
    until: BootInstant,
}

/// How far both streams of an overlap have come.
#[derive(Clone, Copy, Debug)]
pub(super) struct Progress {
    /// The time of the last frame that is stored of the old stream.
    pub(super) old_until: Option<UnixMicros>,
    pub(super) new_state: RecordingState,
    /// When the new stream took that state.
    pub(super) new_since: UnixMicros,
}

impl Overlap {
    pub(super) fn begin(stream: StreamId, replaced_by: StreamRole, now: BootInstant) -> Self {
        let longest = match replaced_by {
            StreamRole::Main => SUB_GOES_ON,
            StreamRole::Sub => MAIN_GOES_ON,
        };
        Self { stream, replaced_by, until: now + longest }
    }

    /// Whether the stream that goes on is one that the line was too slow for.
    pub(super) fn fills_line(&self) -> bool {
        self.replaced_by == StreamRole::Sub
    }

    pub(super) fn is_over(&self, now: BootInstant, progress: Option<Progress>) -> bool {
        let has_served = |progress: Progress| match progress.new_state {
            RecordingState::Recording => progress.old_until >= Some(progress.new_since),
            // The camera may have no session for both.
            RecordingState::Down | RecordingState::Refused => true,
            _ => false,
        };
        self.until <= now || (self.fills_line() && progress.is_some_and(has_served))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_over(replaced_by: StreamRole, seconds: u64, new_state: RecordingState, old_until: i64) -> bool {
        let began = BootInstant::default();
        let overlap = Overlap::begin(StreamId::new("till-1", "old").unwrap(), replaced_by, began);
        let progress =
            Progress { old_until: Some(UnixMicros(old_until)), new_state, new_since: UnixMicros(100) };
        overlap.is_over(began + Duration::from_secs(seconds), Some(progress))
    }

    #[test]
    fn a_main_stream_ends_once_it_has_reached_the_first_picture_of_the_sub_stream() {
        assert!(!is_over(StreamRole::Sub, 1, RecordingState::Connecting, 200));
        assert!(!is_over(StreamRole::Sub, 4, RecordingState::Recording, 99));
        assert!(is_over(StreamRole::Sub, 2, RecordingState::Recording, 100));
    }

    #[test]
    fn a_main_stream_ends_if_it_is_too_slow_or_keeps_the_sub_stream_out() {
        assert!(is_over(StreamRole::Sub, 5, RecordingState::Recording, 99));
        assert!(is_over(StreamRole::Sub, 1, RecordingState::Refused, 0));
    }

    #[test]
    fn a_sub_stream_goes_on_until_the_main_stream_has_proved_itself() {
        assert!(!is_over(StreamRole::Main, 14, RecordingState::Recording, 200));
        assert!(is_over(StreamRole::Main, 15, RecordingState::Recording, 200));
    }
}
