//! The server as a background worker of a daemon, which records whatever happens to it.

use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serve::{ReloadingCertificate, RtspAddresses, RtspState, Viewing};
use service::config::HttpConfig;
use service::metrics::Encoder;
use service::workers::{Task, Worker, Workers};

use crate::{Metrics, Server, Settings};

const RETRY: Duration = Duration::from_secs(5);

/// Exists before the API does, whose metrics include the server's.
#[derive(Clone)]
pub struct Service {
    settings: Settings,
    http: HttpConfig,
    metrics: Arc<Mutex<Metrics>>,
}

impl Service {
    pub fn new(settings: Settings, http: HttpConfig) -> Self {
        Self { settings, http, metrics: Arc::default() }
    }

    pub fn encode_metrics(&self, encoder: &mut Encoder) {
        self.metrics.lock().encode(encoder);
    }

    /// Serves until the task is stopped. While it can't, it is a failed worker in the status, and keeps trying.
    pub fn start(self, viewing: Viewing, workers: &Workers) -> Task {
        viewing.set_rtsp_state(RtspState::Down("it is starting".to_owned()));
        workers.keep_running_graceful("RTSP server", (self, viewing), |(service, viewing), worker| {
            Box::pin(service.keep_serving(viewing, worker))
        })
    }

    async fn keep_serving(&self, viewing: &Viewing, worker: &Worker) {
        let stop = worker.stop_token();
        let mut reported = String::new();
        while let Err(error) = self.serve(viewing, worker, &mut reported).await {
            let error = wire::text::format_error_chain(&*error);
            if error != reported {
                viewing.set_rtsp_state(RtspState::Down(error.clone()));
                worker.fail(&error);
                reported = error;
            }
            if stop.run_until_cancelled(tokio::time::sleep(RETRY)).await.is_none() {
                return;
            }
        }
    }

    async fn serve(&self, viewing: &Viewing, worker: &Worker, reported: &mut String) -> anyhow::Result<()> {
        let files = self.http.tls.clone().filter(|_| self.settings.tls_listen.is_some());
        let certificate =
            files.map(|files| ReloadingCertificate::load(files.certificate, files.key)).transpose()?;
        let server = Server::bind(&self.settings).await?;
        let (plain, tls) = (server.address(), server.tls_address());
        *self.metrics.lock() = server.metrics();
        let public_url = self.settings.public_url.clone();
        viewing.set_rtsp_state(RtspState::Listening(RtspAddresses { plain, tls, public_url }));
        worker.set_running();
        reported.clear();
        tracing::info!(?plain, ?tls, "serving RTSP");
        server.run(viewing.clone(), certificate, worker.stop_token()).await
    }
}

/// The keys whose addresses can't be used, and why. Not for a running daemon, which uses them itself.
pub fn listen_problems(settings: &Settings, http: &HttpConfig) -> Vec<(&'static str, String)> {
    let problem = |listen: SocketAddr| {
        let (own, other) = (listen.ip(), http.listen.ip());
        let overlaps = own == other || own.is_unspecified() || other.is_unspecified();
        if overlaps && listen.port() != 0 && listen.port() == http.listen.port() {
            return Some("has the port of http.listen; choose another".to_owned());
        }
        TcpListener::bind(listen).err().map(|error| format!("can't listen for RTSP on {listen}: {error}"))
    };
    let keys = [("rtsp.listen", settings.listen), ("rtsp.tls_listen", settings.tls_listen)];
    keys.into_iter().filter_map(|(key, listen)| Some((key, problem(listen?)?))).collect()
}
