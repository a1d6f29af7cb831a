//! The HTTP surface over a real archive with real video.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic")]

mod audit_flood;
mod audit_search;
mod clip;
mod event_import;
mod event_search;
mod export;
mod forgery;
mod gaps;
mod hls;
mod live;
mod long_requests;
mod other_archives;
mod released;
mod revocation;
mod scene;
mod shares;
mod sight;
mod sources;
mod tampering;
mod timeline;
mod verifiers;
mod viewing_copies;
mod wrong_clocks;
