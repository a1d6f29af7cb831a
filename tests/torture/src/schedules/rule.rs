//! Durability rules that can be disabled, to show that the schedules detect their absence.

use clap::ValueEnum;

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Rule {
    /// Confirm writes only once they are durable; if disabled, confirm them first
    SyncBeforeAck,
    /// Sync a segment's file before indexing it; if disabled, segment syncs are ignored
    FileBeforeIndex,
    /// Use a new origin for each run; if disabled, reuse the archive's latest origin
    NewOrigin,
}

impl Rule {
    /// The rule's command-line name.
    pub(super) fn name(self) -> String {
        self.to_possible_value().map_or_else(String::new, |value| value.get_name().to_owned())
    }
}
