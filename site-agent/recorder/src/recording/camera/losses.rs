//! Decides whether a camera keeps losing frames. Pure.

use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

use api::status::{FrameLoss, LossCause};

const WINDOW: Duration = Duration::from_secs(300);
const PERIOD: Duration = Duration::from_secs(15);
/// Fewer losses of one cause are accidents, which the timeline shows.
const EVENTS_MIN: u64 = 3;
/// It seems little, but each lost frame damages all up to the next keyframe.
const SHARE_MIN: f64 = 0.002;

#[derive(Default)]
pub(super) struct Losses(VecDeque<Period>);

struct Period {
    began: Instant,
    received: u64,
    lost: BTreeMap<LossCause, Lost>,
}

#[derive(Default)]
struct Lost {
    events: u64,
    frames: u64,
}

impl Losses {
    pub(super) fn add_frame(&mut self, now: Instant) {
        self.period(now).received += 1;
    }

    pub(super) fn add_loss(&mut self, now: Instant, cause: LossCause, frames: u64) {
        let lost = self.period(now).lost.entry(cause).or_default();
        (lost.events, lost.frames) = (lost.events + 1, lost.frames.saturating_add(frames));
    }

    fn period(&mut self, now: Instant) -> &mut Period {
        if self.0.back().is_none_or(|last| now >= last.began + PERIOD) {
            self.0.retain(|period| now < period.began + WINDOW);
            self.0.push_back(Period { began: now, received: 0, lost: BTreeMap::new() });
        }
        let last = self.0.len() - 1;
        &mut self.0[last]
    }

    pub(super) fn at(&self, now: Instant) -> Option<FrameLoss> {
        let (mut received, mut causes) = (0, BTreeMap::<_, Lost>::new());
        for period in self.0.iter().filter(|period| now < period.began + WINDOW) {
            received += period.received;
            for (cause, lost) in &period.lost {
                let sum = causes.entry(*cause).or_default();
                (sum.events, sum.frames) = (sum.events + lost.events, sum.frames.saturating_add(lost.frames));
            }
        }
        causes.retain(|_, lost| lost.events >= EVENTS_MIN);
        let (cause, _) = causes.iter().max_by_key(|(_, lost)| lost.frames)?;
        let lost: f64 = causes.values().map(|lost| lost.frames as f64).sum();
        let share = lost / (lost + received as f64);
        (share >= SHARE_MIN).then_some(FrameLoss { share: share as f32, cause: *cause })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_repeated_losses_count_and_only_for_five_minutes() {
        let (mut losses, began) = (Losses::default(), wire::clock::now());
        let at = |seconds| began + Duration::from_secs(seconds);
        (0..900).for_each(|frame| losses.add_frame(at(frame / 25)));
        losses.add_loss(at(36), LossCause::Interruptions, 5000);
        (37..39).for_each(|second| losses.add_loss(at(second), LossCause::Network, 40));
        assert_eq!(losses.at(at(39)), None);
        losses.add_loss(at(40), LossCause::Network, 20);
        assert_eq!(losses.at(at(40)), Some(FrameLoss { share: 0.1, cause: LossCause::Network }));
        assert_eq!(losses.at(at(341)), None);
    }

    #[test]
    fn a_few_frames_among_thousands_are_no_problem() {
        let (mut losses, now) = (Losses::default(), wire::clock::now());
        (0..7500).for_each(|_| losses.add_frame(now));
        (0..5).for_each(|_| losses.add_loss(now, LossCause::Camera, 1));
        assert_eq!(losses.at(now), None);
    }
}
