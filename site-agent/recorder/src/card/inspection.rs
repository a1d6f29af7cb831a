//! What a camera says about its card, and the status that follows from it.

use api::status::{CardState, CardStatus};
use tokio::sync::Semaphore;
use wire::{UnixMicros, clock};

use super::client::{CameraClock, Card, CardClient, CardError};

/// So many cameras are asked at once by this process.
static INSPECTIONS: Semaphore = Semaphore::const_new(8);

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
    pub(super) fn status(&self, fault: Option<&str>) -> CardStatus {
        let (state, detail) = match (self.oldest(), fault) {
            (None, _) => (CardState::Empty, "it has no recording"),
            (Some(_), Some(fault)) => (CardState::Failing, fault),
            (Some(_), None) if !self.card.is_recording() => (CardState::Failing, "it has stopped recording"),
            (Some(_), None) => (CardState::Working, ""),
        };
        let (oldest_us, clock_offset_us) = (self.oldest(), self.clock.offset_us);
        CardStatus { state, oldest_us, clock_offset_us, detail: detail.to_owned() }
    }
}
