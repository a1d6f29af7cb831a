//! A hub node or a site's agent: started, configured and asked.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::ops::Deref;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Context, ensure};
use ops::client::Client;
use serde_json::Value;
use wan::netns::Netns;

use super::machine::Machine;
use super::network::Place;
use super::plan::Timeouts;
use super::process::programs;
use super::runner::Runner;

#[derive(Clone, Copy, Debug)]
pub enum Role {
    Node,
    Agent,
}

impl Role {
    fn program(self) -> &'static str {
        match self {
            Self::Node => "dc-hub",
            Self::Agent => "site-agent",
        }
    }

    /// The log line that shows that a node accepts sites, or that an agent records and serves HTTP.
    fn ready_line(self) -> &'static str {
        match self {
            Self::Node => "listening",
            Self::Agent => "serving HTTP",
        }
    }
}

/// A daemon whose files exist.
pub struct Installed {
    pub role: Role,
    /// The node's name, or the site's id.
    pub name: String,
    /// In the folder with its certificate and key.
    pub config: PathBuf,
    /// The vault, or the archive.
    pub store: PathBuf,
    pub log: PathBuf,
    /// The certificate of the installation's authority.
    pub authority: PathBuf,
}

/// Signals and ends are those of its [`Runner`].
pub struct Daemon {
    /// The node's name, or the site's id.
    pub name: String,
    /// In the folder with its certificate and key.
    pub config: PathBuf,
    /// The vault, or the archive.
    pub store: PathBuf,
    pub(super) authority: PathBuf,
    pub(super) role: Role,
    pub(super) timeouts: Timeouts,
    pub(super) machine: Machine,
    runner: Runner,
    place: Place,
    is_https: AtomicBool,
}

impl Deref for Daemon {
    type Target = Runner;

    fn deref(&self) -> &Runner {
        &self.runner
    }
}

impl Daemon {
    pub fn new(installed: Installed, place: Place, timeouts: Timeouts) -> Self {
        let Installed { role, name, config, store, log, authority } = installed;
        let runner = Runner::new(role.program(), place.namespace.clone(), log);
        // `holdfast init` configures HTTPS for any address but loopback.
        let is_https = AtomicBool::new(!place.http.ip().is_loopback());
        let machine = Machine::default();
        Self { name, config, store, authority, role, timeouts, machine, runner, place, is_https }
    }

    /// Starts it and waits until it is ready.
    pub fn start(&self) -> anyhow::Result<()> {
        self.start_with(&[])
    }

    /// With environment variables, as `NAME=value`.
    pub fn start_with(&self, environment: &[String]) -> anyhow::Result<()> {
        let daemon = programs::daemon_in_file(&self.program_file()?, &self.config);
        let command = [self.machine.wrappers(environment), daemon].concat();
        self.launch(&command, |process| {
            process.await_line(self.role.ready_line(), self.timeouts.start).map(drop)
        })
    }

    /// Changes its configuration file. Fails if nothing changes.
    pub fn change(&self, changed: impl FnOnce(&str) -> String) -> anyhow::Result<()> {
        let text = std::fs::read_to_string(&self.config).context("read the configuration")?;
        let changed = changed(&text);
        ensure!(changed != text, "{} is configured otherwise", self.name);
        std::fs::write(&self.config, changed).context("write the configuration")
    }

    /// From its next start on, also on loopback.
    pub fn serve_https(&self) -> anyhow::Result<()> {
        self.is_https.store(true, Ordering::Relaxed);
        let files = "\n[http]\ncertificate = \"https.pem\"\nkey = \"https-key.pem\"\n";
        self.change(|text| text.replace("\n[http]\n", files))
    }

    pub(super) fn is_https(&self) -> bool {
        self.is_https.load(Ordering::Relaxed)
    }

    pub fn address(&self) -> Ipv4Addr {
        self.place.address
    }

    pub fn http(&self) -> SocketAddrV4 {
        self.place.http
    }

    /// Of its HTTP API.
    pub fn url(&self) -> String {
        let scheme = if self.is_https() { "https" } else { "http" };
        format!("{scheme}://{}", self.place.http)
    }

    pub fn token_file(&self) -> PathBuf {
        self.store.join("http-token")
    }

    /// With the daemon's local token. If it listens on another namespace's loopback, use [`Self::ask`].
    pub fn client(&self) -> anyhow::Result<Client> {
        let (url, token, silence) = (self.url(), self.token_file(), self.timeouts.silence);
        match self.is_https() {
            false => Client::open(&url, &token, silence),
            true => Client::open_with_ca(&url, &token, silence, &self.authority),
        }
    }

    /// Runs `work` where the API can be reached, on a thread that ends with it.
    pub fn ask<T: Send>(&self, work: impl FnOnce(Client) -> anyhow::Result<T> + Send) -> anyhow::Result<T> {
        self.beside_api(|| work(self.client()?))
    }

    /// GETs a path under `/api/v1`.
    pub fn get(&self, path: &str) -> anyhow::Result<Value> {
        self.ask(|client| client.get(path))
    }

    pub fn post(&self, path: &str, body: &Value) -> anyhow::Result<Value> {
        self.ask(|client| client.post(path, body))
    }

    pub fn download(&self, path: &str) -> anyhow::Result<Vec<u8>> {
        self.ask(|client| {
            let mut file = Vec::new();
            client.download(path)?.1.read_to_end(&mut file)?;
            Ok(file)
        })
    }

    pub fn metrics(&self) -> anyhow::Result<String> {
        self.ask(|client| client.metrics())
    }

    /// The body of `/healthz`, regardless of the status code. Only on loopback.
    pub fn health(&self) -> anyhow::Result<String> {
        self.probe("healthz")
    }

    /// The same of `/readyz`.
    pub fn readiness(&self) -> anyhow::Result<String> {
        self.probe("readyz")
    }

    fn probe(&self, path: &str) -> anyhow::Result<String> {
        self.beside_api(|| {
            let config = ureq::Agent::config_builder().http_status_as_error(false).proxy(None).build();
            let answer = ureq::Agent::new_with_config(config).get(format!("{}/{path}", self.url())).call();
            answer.context("ask for its health")?.body_mut().read_to_string().context("read its health")
        })
    }

    /// Runs `work` in a namespace from which the API can be reached. Its sockets and child processes stay there.
    pub fn beside_api<T: Send>(&self, work: impl FnOnce() -> anyhow::Result<T> + Send) -> anyhow::Result<T> {
        self.api_namespace().map_or(Netns::Own, Netns::Named).inside(work)?
    }

    pub(super) fn api_namespace(&self) -> Option<String> {
        self.namespace.clone().filter(|_| self.place.http.ip().is_loopback())
    }
}
