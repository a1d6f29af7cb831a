//! HTTP API of one archive: timelines, playlists, live video, exports. At a site it also works while the internet connection is
//! down; at the hub it covers all sites. `docs/reference/openapi.json` describes it.
//!
//! Except for `/healthz`, the files of the web interface and signing in, each request must show who sends it, and each route declares the right that it needs. Whoever
//! changes something, sees footage or is refused gets into the audit log. Files are read on blocking threads, a few at a time,
//! and a slow client occupies only a few chunks of memory. This crate doesn't know who records.

mod app;
mod audit_details;
mod audit_query;
mod audit_quota;
mod audit_trail;
mod audit_views;
mod auth;
mod background;
mod bar_span;
mod bars;
mod camera_info;
mod cameras;
mod change_log;
mod changes;
mod client;
pub mod compat;
mod coverage;
mod disks;
mod dry_run;
mod error;
mod events;
mod export;
mod export_jobs;
mod exports;
mod gaps;
mod hls;
mod holdings;
mod live;
mod openapi;
mod page;
mod params;
mod present;
pub mod reconcile;
mod rights;
mod router;
mod scrub;
mod server;
mod sign_in;
mod sites;
mod slots;
mod status;
mod still;
mod stream;
mod strips;
mod token;
mod ui;
mod verifier;
mod work_queue;

pub use crate::audit_details::AuditDetails;
pub use app::{ApiSources, ApiState, DaemonRole};
pub use auth::{
    Authenticator, Credentials, LOCAL_SESSION_COOKIE, SESSION_COOKIE, bearer_token, find_cookie, forbidden,
    session_cookie,
};
pub use camera_info::{CameraInfo, CameraInfoSource, SiteStatus, StreamInfo};
pub use change_log::TopicSnapshotFn;
pub use client::{ListenerInfo, RemoteClient};
pub use dry_run::{Audited, DryRun};
pub use error::{ApiError, ErrorKind};
pub use openapi::openapi_document;
pub use page::PageQuery;
pub use params::{Flag, Range, TimeParam};
pub use rights::{Reach, needs, unlisted_get};
pub use router::{DaemonRoutes, archive_routes, router};
pub use server::{ReloadingCertificate, bind, serve};
pub use status::archive_status;
pub use token::Token;
pub use verifier::VERIFIER_PAGE;
pub use work_queue::{WorkError, WorkQueue};
