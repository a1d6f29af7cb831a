//! Files with pictures or sound, plain or encrypted. An archive's [`FootageKeys`] decide which a new one is, and open both.
//! `docs/design/encryption.md` has the format and its reasons.

mod export;
pub(crate) mod format;
mod keys;
mod memory;
mod segment;

pub use export::ExportFile;
pub(crate) use keys::Stretch;
pub use keys::{FootageKeys, Locked, is_locked};
pub(crate) use segment::{EncryptedSegment, PartHashes};
pub use segment::{SegmentEncoder, rebuild_entry};
