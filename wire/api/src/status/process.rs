//! Background workers and certificates of a daemon.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct Worker {
    pub name: String,
    pub state: WorkerState,
    #[schema(value_type = i64)]
    pub since_us: UnixMicros,
    pub waiting_for: Option<String>,
    pub last_error: Option<WorkerError>,
}

impl Worker {
    /// What a failed worker waits for if it can't be started again by itself.
    pub const DAEMON_RESTART: &str = "a restart of the daemon";
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum WorkerState {
    #[default]
    Running,
    Waiting,
    Failed,
    Stopped,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct WorkerError {
    #[schema(value_type = i64)]
    pub at_us: UnixMicros,
    pub message: String,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct CertificateStatus {
    /// For example `site shop-1` or `authority`.
    pub holder: String,
    #[schema(value_type = i64)]
    pub expires_us: UnixMicros,
    /// Set from 30 days before it expires.
    pub warning: Option<String>,
}

impl CertificateStatus {
    pub(crate) fn site(&self) -> Option<&str> {
        self.holder.strip_prefix("site ")
    }
}
