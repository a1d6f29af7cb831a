//! Files with pictures or sound, plain or encrypted. An archive's [`FootageKeys`] decide whether a new file is encrypted, and
//! open both kinds. `docs/design/encryption.md` has the format and its reasons.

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
