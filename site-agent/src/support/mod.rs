//! What a support desk can ask of this site through the hub: its log, its state, and restarts. There is no shell and no tunnel.
//!
//! | module | content |
//! |---|---|
//! | `runs` | why the agent has started, and which restarts were asked for |
//! | `restarts` | restarts the agent or a camera, within the site's limits |
//! | `machine` | load, memory and temperature |
//! | `secrets` | takes passwords and tokens out of what is sent (pure) |

mod machine;
mod restarts;
mod runs;
mod secrets;

use std::path::PathBuf;
use std::sync::Arc;

use api::status::AgentStatus;
use api::support::{LINES_MAX, RecorderLog};
use provision::messages::{Response, SupportRequest};
use recorder::recording::virtual_server::StreamStatuses;
use serde_json::json;
use service::workers::Workers;

use crate::config::RunningConfig;
pub use restarts::RestartRequested;
pub(crate) use runs::Runs;
use secrets::Secrets;

/// The most bytes of log lines in one answer. Even if JSON has to escape all their characters, they fit into a message.
const LOG_BYTES_MAX: usize = 400 << 10;

/// Answers a support desk's requests.
pub(crate) struct SupportDesk {
    pub(crate) config: RunningConfig,
    pub(crate) config_file: PathBuf,
    pub(crate) runs: Arc<Runs>,
    pub(crate) statuses: Arc<StreamStatuses>,
    pub(crate) workers: Workers,
    /// Returns the agent's status. It may read the disk.
    pub(crate) status: Box<dyn Fn() -> AgentStatus + Send + Sync>,
    /// Locked from the check of a restart until the restart is carried out.
    pub(crate) restarting: tokio::sync::Mutex<()>,
}

impl SupportDesk {
    /// Carries out a request. The log and the overview are collected on a blocking thread, since they read the disk.
    pub(crate) async fn answer(self: Arc<Self>, request: SupportRequest) -> Response {
        let reading = match request {
            SupportRequest::Restart(restart) => return self.restart(restart).await,
            SupportRequest::Log { lines } => tokio::task::spawn_blocking(move || self.log(lines)),
            SupportRequest::Overview => tokio::task::spawn_blocking(move || self.overview()),
        };
        reading.await.unwrap_or_else(|error| Response::Failed(error.to_string()))
    }

    /// Returns up to `count` of the newest log lines without secrets, the agent's last starts, and the state of the machine and its disks.
    fn log(&self, count: u32) -> Response {
        let secrets = self.secrets();
        let lines = service::recent_log::newest(count.min(LINES_MAX) as usize, LOG_BYTES_MAX, |_| true);
        Response::Log(Box::new(RecorderLog {
            lines: lines.iter().map(|line| secrets.hide_in_text(line)).collect(),
            starts: self.runs.starts(),
            machine: machine::read(),
            disks: (self.status)().archive.disks,
        }))
    }

    /// Returns the agent's status and the settings in its configuration file, both without secrets.
    fn overview(&self) -> Response {
        let secrets = self.secrets();
        // The error itself is not sent, since it could quote a line of the file.
        let unreadable = |_| json!("the file can't be read: run `site-agent check` at the site");
        let file = service::config::loader::read_as_json(&self.config_file);
        let mut settings = file.map_or_else(unreadable, secrets::harmless_settings);
        // `partner_key` is a public key, but a report must contain no key at all.
        let mut status = json!(AgentStatus { partner_key: None, ..(self.status)() });
        secrets.hide_in(&mut settings);
        secrets.hide_in(&mut status);
        Response::Overview { status, settings }
    }

    /// Returns the secrets of all configured streams, which answers must hide.
    fn secrets(&self) -> Secrets {
        let config = self.config.now();
        Secrets::new(
            config.all_cameras().flat_map(|camera| &camera.streams).flat_map(|stream| stream.secrets()),
        )
    }
}
