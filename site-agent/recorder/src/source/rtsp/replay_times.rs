//! When the frames of a replayed track were recorded, and whether more follow. Pure.

use std::num::NonZeroU32;

use wire::UnixMicros;

use super::rtp::ReplayStamp;

/// How far a replay has come.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum ReplayProgress {
    #[default]
    Playing,
    /// The recording pauses or ends here. Many cameras then just stay silent.
    EndOfSection,
    Ended,
}

#[derive(Default)]
pub(super) struct ReplayTimes {
    /// With their RTP times, the newest first. A frame may be complete only when the next one begins.
    stamps: [Option<(u32, ReplayStamp)>; 2],
    pub(super) progress: ReplayProgress,
    has_said_goodbye: bool,
}

impl ReplayTimes {
    pub(super) fn note(&mut self, rtp: u32, stamp: ReplayStamp) {
        match &mut self.stamps {
            // Some cameras stamp every packet, and flag only the last.
            [Some((known, first)), _] if *known == rtp => {
                first.ends_section |= stamp.ends_section;
                first.is_last |= stamp.is_last;
            }
            stamps => *stamps = [Some((rtp, stamp)), stamps[0]],
        }
    }

    /// An RTCP BYE may overtake the last frames.
    pub(super) fn note_goodbye(&mut self) {
        self.has_said_goodbye = true;
        if self.progress == ReplayProgress::Playing {
            self.progress = ReplayProgress::EndOfSection;
        }
    }

    /// For a frame that is complete. One without a stamp of its own is dated from the newest. `None` before the first.
    pub(super) fn date(&mut self, rtp: u32, clock_rate: NonZeroU32) -> Option<UnixMicros> {
        let own = self.stamps.iter().flatten().find(|(stamped, _)| *stamped == rtp);
        self.progress = match own {
            _ if self.progress == ReplayProgress::Ended => ReplayProgress::Ended,
            Some((_, stamp)) if stamp.is_last => ReplayProgress::Ended,
            Some((_, stamp)) if stamp.ends_section => ReplayProgress::EndOfSection,
            _ if self.has_said_goodbye => ReplayProgress::EndOfSection,
            _ => ReplayProgress::Playing,
        };
        let (stamped, stamp) = own.or(self.stamps[0].as_ref())?;
        let ticks = i64::from(rtp.wrapping_sub(*stamped).cast_signed());
        Some(UnixMicros(stamp.recorded.0 + ticks * 1_000_000 / i64::from(clock_rate.get())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_frame_has_its_own_time_even_if_the_next_one_has_begun() {
        let (mut times, rate) = (ReplayTimes::default(), NonZeroU32::new(90_000).unwrap());
        let stamp =
            |us, ends_section, is_last| ReplayStamp { recorded: UnixMicros(us), ends_section, is_last };
        assert_eq!(times.date(0, rate), None);
        times.note(100, stamp(1_000_000, true, false));
        times.note(u32::MAX, stamp(9_000_000, false, false));
        assert_eq!(
            (times.date(100, rate), times.progress),
            (Some(UnixMicros(1_000_000)), ReplayProgress::EndOfSection)
        );
        assert_eq!(
            (times.date(8999, rate), times.progress),
            (Some(UnixMicros(9_100_000)), ReplayProgress::Playing)
        );
        times.note(u32::MAX, stamp(9_000_000, false, true));
        assert_eq!(
            (times.date(u32::MAX, rate), times.progress),
            (Some(UnixMicros(9_000_000)), ReplayProgress::Ended)
        );
    }
}
