//! Notices sound that was set up but doesn't become frames. Pure.

use std::time::{Duration, Instant};

const PERIOD: Duration = Duration::from_secs(10);
/// Fewer invalid packets than one for this many frames are accidents.
const FRAMES_PER_FAULT: u32 = 20;

pub(super) struct SoundWatch {
    /// As people know it.
    codec: String,
    since: Instant,
    frames: u32,
    faults: u32,
    last_fault: String,
}

impl SoundWatch {
    pub(super) fn new(codec: String, now: Instant) -> Self {
        Self { codec, since: now, frames: 0, faults: 0, last_fault: String::new() }
    }

    pub(super) fn add_frame(&mut self) {
        self.frames = self.frames.saturating_add(1);
    }

    pub(super) fn add_fault(&mut self, why: String) {
        (self.faults, self.last_fault) = (self.faults.saturating_add(1), why);
    }

    /// At the end of each period: whether it had sound, or why not.
    pub(super) fn judge(&mut self, now: Instant) -> Option<Result<(), String>> {
        if now.saturating_duration_since(self.since) < PERIOD {
            return None;
        }
        let next = Self::new(self.codec.clone(), now);
        let Self { codec, frames, faults, last_fault, .. } = std::mem::replace(self, next);
        Some(match (frames, faults) {
            (0, 0) => Err(format!("the camera announces {codec}, but sends no sound")),
            _ if faults > frames / FRAMES_PER_FAULT => {
                Err(format!("its {codec} can't be read: {last_fault}"))
            }
            _ => Ok(()),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_period_is_judged_by_itself() {
        let mut now = wire::clock::now();
        let mut watch = SoundWatch::new("AAC".to_owned(), now);
        let mut after = |frames, faults| {
            (0..frames).for_each(|_| watch.add_frame());
            (0..faults).for_each(|_| watch.add_fault("it is bent".to_owned()));
            assert_eq!(watch.judge(now + PERIOD / 2), None);
            now += PERIOD;
            watch.judge(now).unwrap().err()
        };
        assert_eq!(after(0, 0).unwrap(), "the camera announces AAC, but sends no sound");
        assert_eq!(after(100, 50).unwrap(), "its AAC can't be read: it is bent");
        assert_eq!(after(150, 2), None);
    }
}
