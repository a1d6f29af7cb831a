//! Telling people about problems.

mod message;
mod silences;

pub use message::{AlertEvent, AlertItem, AlertMessage, AlertTest, ChannelResult, ITEMS_MAX};
pub use silences::{NewSilence, SilenceList};

pub use crate::status::Silence;
