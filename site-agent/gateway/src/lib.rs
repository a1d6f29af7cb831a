//! The camera gateway: it carries a standby's camera connections into a site's network, and nothing else.
//!
//! It trusts its configuration and the recorder's pinned key, but neither the hub nor the certificate authority.
//! `docs/design/gateway.md` says what they can and can't do. A request from the hub passes these modules in turn:
//!
//! | module | question |
//! |---|---|
//! | [`nodes`] | Is the hub node or the gateway revoked? |
//! | [`state`] | Has the recorder listed this stream? |
//! | `limits` | Does the node ask too much? |
//! | `network` | Is the address allowed, and the device there still the same? |
//! | [`filter`] | Does recording need this request? |
//! | `access_log` | Has it been written down? |
//!
//! Only `tunnel` and `challenge` send anything to the site's machines.

#![forbid(unsafe_code)]

mod access_log;
mod camera;
mod challenge;
pub mod commands;
pub mod config;
pub mod daemon;
mod dial;
pub mod filter;
pub mod join;
mod known_time;
mod limits;
mod network;
pub mod nodes;
pub mod refusal;
mod sandbox;
mod session;
mod shared;
pub mod state;
mod tunnel;
mod uplink;
