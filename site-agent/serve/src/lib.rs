//! HTTP API of one archive: timelines, playlists, live video, exports. At a site it also works while the internet connection is
//! down; at the hub it covers all sites. `docs/reference/openapi.json` describes it.
//!
//! Except for `/healthz`, `/readyz`, the files of the web interface, signing in and the links of cases, each request must show who sends it, and each route declares the right that it needs. Whoever
//! changes something, sees footage or is refused gets into the audit log. Files are read on blocking threads, a few at a time,
//! and a slow client occupies only a few chunks of memory. This crate doesn't know who records.

mod bodies;
mod context;
mod guard;
mod http;
mod intake;
mod openapi;
pub mod overview;
mod partner_rights;
mod relayed;
mod router;
mod timeline;
mod ui;
mod video;
mod viewing;

pub use crate::http::audit_details::AuditDetails;
pub use bodies::{LongLabelsFn, fuzz_request_body};
pub use context::app::{ApiSources, ApiState, DaemonRole};
pub use context::camera_info::{CameraInfo, CameraInfoSource, FootageSummary, SiteStatus, StreamInfo};
pub use context::change_log::TopicSnapshotFn;
pub use context::dry_run::{Audited, DryRun};
pub use context::export_jobs::{Exports, LinkSecret, OwnCase};
pub use context::fetches::{FootageFetcher, WantedFootage};
pub use context::holds::HoldPlacer;
pub use context::hub_cases::{CaseFileReader, HubCases};
pub use context::link_address::{LinkAddress, LinkAddressFn};
pub use context::other_nodes::OtherNodes;
pub use context::params::{Flag, Range, TimeParam};
pub use context::rtsp_state::{RtspAddresses, RtspState};
pub use guard::auth::{
    Authenticator, Credentials, LOCAL_SESSION_COOKIE, SESSION_COOKIE, bearer_token, find_cookie, forbidden,
    only_root_under_four_eyes, session_cookie,
};
pub use guard::relayed::AuditedByOtherNode;
pub use guard::rights::{Reach, needs};
pub use guard::sight::sight;
pub use guard::token::Token;
pub use http::client::{ListenerInfo, RemoteClient};
pub use http::error::{ApiError, ErrorKind};
pub use http::page::PageQuery;
pub use http::server::{ReloadingCertificate, bind, serve, serve_with};
pub use http::work_queue::{WorkError, WorkQueue};
pub use intake::{Arrival, EventIntake, IntakePlace, Posting};
pub use openapi::openapi_document;
pub use overview::status::{archive_status, diagnosed};
pub use playback::ffmpeg::sandbox_gaps as ffmpeg_sandbox_gaps;
pub use relayed::RelayedApi;
pub use router::{DaemonApi, DaemonRoutes, archive_routes, daemon_api, link_routes, router};
pub use timeline::survey::{FootageSurvey, SurveyedSite};
pub use ui::set_web_interface;
pub use video::exports::links::could_be_link;
pub use video::exports::typed::line as typed_line;
pub use video::verifier::VERIFIER_PAGE;
pub use viewing::{Replay, Viewer, Viewing, Watch};
