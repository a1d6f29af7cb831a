//! The RTSP server of site and hub: live and recorded video for players and video management systems, with the rights
//! and the audit log of the HTTP API. `docs/design/rtsp-server.md` explains it.
//!
//! Each connection is one task with at most one session. [`request`] reads what the client sends and [`rtp`] makes
//! packets; both are pure. All live viewers of a stream send the same packets from one shared backlog.

mod connection;
mod daemon;
mod delivery;
mod link;
mod lobby;
mod metrics;
pub mod request;
mod response;
pub mod rtp;
mod server;
mod session;
mod settings;
mod source;
mod udp;

pub use daemon::{Service, listen_problems};
pub use metrics::Metrics;
pub use server::Server;
pub use settings::{Section, Settings};
