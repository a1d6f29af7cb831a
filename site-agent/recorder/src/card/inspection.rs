//! What a camera says about its card, and the status that follows from it.

use std::time::Duration;

use api::status::{CardState, CardStatus};
use tokio::sync::Semaphore;
use wire::{UnixMicros, clock};

use super::client::{CameraClock, Card, CardClient, CardError};

/// So many cameras are asked at once by this process.
static INSPECTIONS: Semaphore = Semaphore::const_new(8);

/// A card that records only on motion has done so within this time, even over a weekend.
const IDLE_MAX: Duration = Duration::from_secs(3 * 24 * 3_600);

/// When a card with footage was seen recording, since this process began.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Habit {
    #[default]
    Unknown,
    Always,
    /// Always, and then no more.
    Stopped,
    /// As on motion, or by a schedule.
    Sometimes,
}

impl Habit {
    pub(super) fn after(self, is_recording: bool) -> Self {
        match (self, is_recording) {
            (Self::Unknown | Self::Always, true) => Self::Always,
            (Self::Always | Self::Stopped, false) => Self::Stopped,
            _ => Self::Sometimes,
        }
    }

    /// The state of a card that isn't recording, and whose newest picture is so old.
    fn when_idle(self, idle: Duration) -> (CardState, &'static str) {
        if self == Self::Stopped || idle > IDLE_MAX {
            (CardState::Failing, "it has stopped recording")
        } else {
            (CardState::Working, "it doesn't record all the time")
        }
    }
}

pub(super) struct Inspection {
    pub(super) card: Card,
    pub(super) clock: CameraClock,
    pub(super) at: UnixMicros,
}

impl Inspection {
    /// `None` if the camera has no card that can be searched and replayed.
    pub(super) async fn of(client: &CardClient) -> Result<Option<Self>, CardError> {
        let _turn = INSPECTIONS.acquire().await;
        let at = clock::wall();
        let Some(card) = client.search().await? else { return Ok(None) };
        Ok(Some(Self { card, clock: client.compare_clocks().await?, at }))
    }

    /// By our clock; `None` if it is empty.
    pub(super) fn oldest(&self) -> Option<UnixMicros> {
        self.card.held().map(|held| self.clock.to_ours(held.start))
    }

    /// `fault` is what was wrong with the last replay.
    pub(super) fn status(&self, fault: Option<&str>, habit: Habit) -> CardStatus {
        let (state, detail) = match (self.card.held(), fault) {
            (None, _) => (CardState::Empty, "it has no recording"),
            (Some(_), Some(fault)) => (CardState::Failing, fault),
            (Some(held), None) if !self.card.is_recording() => {
                habit.when_idle(self.at.since(self.clock.to_ours(held.end)))
            }
            (Some(_), None) => (CardState::Working, ""),
        };
        let (oldest_us, clock_offset_us) = (self.oldest(), self.clock.offset_us);
        CardStatus { state, oldest_us, clock_offset_us, detail: detail.to_owned() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_idle_card_fails_only_if_it_always_recorded_or_is_idle_for_days() {
        let state = |seen: &[bool], hours: u64| {
            let habit = seen.iter().copied().fold(Habit::default(), Habit::after);
            habit.when_idle(Duration::from_secs(hours * 3_600)).0
        };
        assert_eq!(state(&[true, true, false, false], 0), CardState::Failing);
        assert_eq!(state(&[false], 60), CardState::Working);
        assert_eq!(state(&[false, true, false], 0), CardState::Working);
        assert_eq!(state(&[true, false, true, false], 0), CardState::Working);
        assert_eq!(state(&[false], 73), CardState::Failing);
    }
}
