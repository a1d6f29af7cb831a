//! What a hub node keeps of its sites: an archive of complete segments, and a journal of unfinished ones.
//!
//! | module | content |
//! |---|---|
//! | [`Vault`] | both together, as replication sessions see them |
//! | [`journal`] | parts of unfinished segments, group-synced |
//! | [`backlog`] | writes segments whose entry is known straight into their files |
//! | `assemble` | assembles segments from their parts |
//! | `cut_short` | keeps what arrived of a segment beyond the end that its entry names |
//! | [`salvage`] | saves unfinished segments whose recorder is lost, or has no disk |
//! | [`quota`] | how much room a site may take |
//!
//! It knows neither networks nor the control log.

mod assemble;
pub mod backlog;
mod copies;
mod cut_short;
mod finished;
#[cfg(test)]
mod fixtures;
pub mod journal;
pub mod quota;
pub mod salvage;
mod segment_locks;
mod vault;

pub use copies::{CopiesView, ReturnedEntries};
pub use vault::{SenderVaultView, Vault, VaultError};
