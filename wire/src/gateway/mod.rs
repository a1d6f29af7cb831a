//! What a camera gateway, its site's recorder and the hub must agree on. `docs/design/gateway.md` has the reasons.
//!
//! The recorder signs with a [`RecorderKey`] that no authority vouches for. A gateway connects only to what is in
//! a [`CameraList`] signed by that key, and a voter believes only that key's answer to a [`Nonce`].

mod challenge;
mod key;
mod list;
mod mac;

use std::time::Duration;

pub use challenge::{CHALLENGE_BYTES, Nonce};
pub use key::{RecorderKey, RecorderPublicKey, SignatureError};
pub use list::{
    CameraList, CameraListError, KEY_ROTATIONS_MAX, ListedCard, ListedOnvifService, ListedStream,
    STREAMS_MAX, UrlPathHash, VerifiedCameraList,
};
pub use mac::MacAddress;

/// The version of the messages in `proto/gateway.proto`.
pub const PROTOCOL: u32 = 1;
/// What a gateway lets through. A node of the previous release sends no receiver reports to one that names 0.
pub const FILTER_VERSION: u32 = 1;
pub const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(500);
/// The longest message on the control stream.
pub const MESSAGE_BYTES_MAX: usize = list::LIST_BYTES_MAX + 1024;
/// The longest `OpenTunnel` or `TunnelAnswer`.
pub const TUNNEL_MESSAGE_BYTES_MAX: usize = 1024;
/// Hub nodes that a gateway connects to.
pub const NODES_MAX: usize = crate::limits::NODES_OF_GATEWAY.max;
