//! The protocol between sites and the hub: ids and time, ledger entries and their hash chain, messages and
//! framing, replication sessions as pure state machines, and QUIC with mutual TLS. It doesn't know about
//! archives, cameras or databases.
//!
//! Start at [`proto`] for the messages, [`session`] for their order, [`chain`] for what is hashed.

pub mod backoff;
pub mod camera_tls;
pub mod chain;
pub mod clock;
pub mod commit;
pub mod congestion;
pub mod dial;
pub mod discover;
pub mod durable;
pub mod entry;
pub mod expiry;
pub mod footage_key;
pub mod frame;
pub mod gateway;
pub mod holds;
pub mod id;
mod key;
pub mod limits;
mod origin_kind;
pub mod permit;
pub mod policy;
pub mod race;
pub mod range;
pub mod recovery;
pub mod seal;
pub mod session;
pub mod shares;
pub mod signing;
pub mod text;
pub mod time;
mod time_range;
pub mod token_bucket;
pub mod transport;
pub mod update_stream;
pub mod version;

/// The protobuf messages, generated from `proto/holdfast.proto`, where they are documented.
#[allow(missing_docs, clippy::large_enum_variant)]
pub mod proto {
    include!(concat!(env!("OUT_DIR"), "/holdfast.v1.rs"));

    impl std::fmt::Debug for LogIn {
        fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            f.write_str("LogIn(…)")
        }
    }
}

pub use id::{
    IssuerId, LedgerId, MachineFingerprint, NameError, OriginId, SegmentNumber, Seq, SiteId, StreamId,
    VaultId,
};
pub use input::crypto::crypto_provider;
pub use key::new_key;
pub use origin_kind::OriginKind;
pub use policy::{ReplicationMode, StreamPolicies, StreamPolicy};
pub use range::RangeSet;
pub use time::UnixMicros;
pub use time_range::TimeRange;

/// The protocol version of this build; see `docs/protocol.md`, "Versions".
pub const PROTOCOL: u32 = 3;
/// The highest number of paths between a site and the hub.
pub const PATHS_MAX: usize = 4;
/// The interval of a site's heartbeats while all nodes ask it to slow down. They count a recorder as running for 1.5 s after each.
pub const SLOW_HEARTBEAT_INTERVAL: std::time::Duration = std::time::Duration::from_millis(1_250);
