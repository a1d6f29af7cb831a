//! A camera's memory card.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::text::excerpt;
use wire::{UnixMicros, proto};

use super::human;

const DETAIL_BYTES_MAX: usize = 200;

/// As it was last found.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CardStatus {
    pub state: CardState,
    /// How far back it reaches, by the recorder's clock. Null if it has nothing.
    #[schema(value_type = Option<i64>)]
    pub oldest_us: Option<UnixMicros>,
    /// How far the camera's clock is ahead of the recorder's.
    pub clock_offset_us: i64,
    /// The reason for the state. May be empty.
    pub detail: String,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum CardState {
    /// The camera has no recording search or no replay.
    None,
    Working,
    Empty,
    /// It has stopped recording, or can't be searched or played.
    Failing,
    /// The camera hasn't been asked yet.
    #[default]
    #[serde(other)]
    Unknown,
}

impl CardStatus {
    /// For example `works, 3 d 4 h back`.
    pub fn description(&self, now: UnixMicros) -> String {
        match (self.state, self.oldest_us) {
            (CardState::Working, Some(oldest)) => {
                format!("works, {} back", human::duration(now.since(oldest)))
            }
            (CardState::Working, None) => "works".to_owned(),
            (CardState::None, _) => "none".to_owned(),
            (CardState::Empty, _) => "empty".to_owned(),
            (CardState::Failing, _) => "FAILING".to_owned(),
            (CardState::Unknown, _) => "not known yet".to_owned(),
        }
    }
}

impl From<CardStatus> for proto::Card {
    fn from(CardStatus { state, oldest_us, clock_offset_us, mut detail }: CardStatus) -> Self {
        let state = match state {
            CardState::None => proto::CardState::None,
            CardState::Working => proto::CardState::Working,
            CardState::Empty => proto::CardState::Empty,
            CardState::Failing => proto::CardState::Failing,
            CardState::Unknown => proto::CardState::Unspecified,
        };
        while detail.len() > DETAIL_BYTES_MAX {
            detail.pop();
        }
        Self { state: state.into(), oldest_us: oldest_us.unwrap_or_default().0, clock_offset_us, detail }
    }
}

impl From<&proto::Card> for CardStatus {
    fn from(sent: &proto::Card) -> Self {
        Self {
            state: match sent.state() {
                proto::CardState::None => CardState::None,
                proto::CardState::Working => CardState::Working,
                proto::CardState::Empty => CardState::Empty,
                proto::CardState::Failing => CardState::Failing,
                proto::CardState::Unspecified => CardState::Unknown,
            },
            oldest_us: (sent.oldest_us > 0).then_some(UnixMicros(sent.oldest_us)),
            clock_offset_us: sent.clock_offset_us,
            detail: excerpt(&sent.detail),
        }
    }
}
