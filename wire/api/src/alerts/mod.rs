//! Telling people about problems.

mod channels;
mod message;
mod silences;

pub use channels::{AlertChannel, AlertChannelList, ChannelFailure, ChannelPurpose};
pub use message::{
    AlertEvent, AlertItem, AlertMessage, AlertPlace, AlertTest, AlertedEvent, ChannelResult, ITEMS_MAX,
};
pub use silences::{NewSilence, SilenceList};

pub use crate::status::Silence;
