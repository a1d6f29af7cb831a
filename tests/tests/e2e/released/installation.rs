//! A release's installation, run by today's programs at the date when it was stopped, in a network of its own.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Command, Output, Stdio};
use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::clock::faketime_library;
use nix::sched::{CloneFlags, unshare};
use serde_json::Value;
use testbed::rig::{CameraPlan, Process, programs, wait_until};
use ureq::http::{Request, header};
use wire::UnixMicros;

use super::frozen_file;

pub(super) const HUB: &str = "hub";
pub(super) const NODES: [&str; 3] = ["hub-1", "hub-2", "hub-3"];
pub(super) const SHOP: &str = "shop-1";
pub(super) const PATIENCE: Duration = Duration::from_secs(90);

pub(super) struct Installation {
    pub(super) expected: Value,
    pub(super) running: BTreeMap<String, Process>,
    /// Seconds that the programs' clock is ahead.
    shift_s: i64,
    agent: ureq::Agent,
    dir: tempfile::TempDir,
    /// Of the installation, within `dir`.
    folder: &'static str,
}

pub(super) struct Answer {
    pub(super) status: i32,
    pub(super) content_type: String,
    pub(super) body: Vec<u8>,
}

impl Answer {
    pub(super) fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or_default()
    }
}

pub(super) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub(super) fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

impl Installation {
    /// Moves this thread, and so all that it starts, into a new network namespace: the configurations have fixed ports.
    pub(super) fn unpack(release: &str) -> anyhow::Result<Self> {
        unshare(CloneFlags::CLONE_NEWNET).context("make a network namespace: this test needs root")?;
        ensure!(Command::new("ip").args(["link", "set", "lo", "up"]).status()?.success(), "no loopback");
        let dir = tempfile::Builder::new().prefix("holdfast-released-").tempdir()?;
        let mut tar = Command::new("tar");
        let mut tar = tar.args(["--no-same-owner", "-xpC"]).arg(dir.path()).stdin(Stdio::piped()).spawn()?;
        let packed = File::open(frozen_file(release, "installation.tar.zst"))?;
        zstd::stream::copy_decode(packed, tar.stdin.take().context("tar's input")?)?;
        ensure!(tar.wait()?.success(), "tar failed");
        let expected: Value = serde_json::from_slice(&fs::read(dir.path().join("expected.json"))?)?;
        let stopped_us = expected["stopped_us"].as_i64().context("stopped_us")?;
        let shift_s = (stopped_us - wire::clock::wall().0) / 1_000_000 + 600;
        // This process keeps the real date, at which the certificates may have expired.
        let provider = wire::crypto_provider();
        let tls = ureq::tls::TlsConfig::builder()
            .disable_verification(true)
            .unversioned_rustls_crypto_provider(provider);
        let config =
            ureq::Agent::config_builder().http_status_as_error(false).proxy(None).tls_config(tls.build());
        let agent = config.timeout_global(Some(PATIENCE)).max_idle_connections(0).build().into();
        Ok(Self { expected, running: BTreeMap::new(), shift_s, agent, dir, folder: "" })
    }

    /// Goes on with a further installation of the pack, such as `with-store`.
    pub(super) fn in_folder(mut self, folder: &'static str) -> Self {
        self.folder = folder;
        self.expected = self.expected[folder.replace('-', "_")].take();
        self
    }

    pub(super) fn path(&self, relative: &str) -> PathBuf {
        self.dir.path().join(self.folder).join(relative)
    }

    pub(super) fn now(&self) -> UnixMicros {
        UnixMicros(wire::clock::wall().0 + self.shift_s * 1_000_000)
    }

    pub(super) fn sites(&self) -> Vec<String> {
        items(&self.expected["sites"]).iter().map(|site| text(site).to_owned()).collect()
    }

    /// The program of a daemon, its configuration and its data.
    pub(super) fn files(daemon: &str) -> (&'static str, String, String) {
        match daemon {
            node if node.starts_with(HUB) => ("dc-hub", format!("{node}/hub.toml"), format!("{node}/vault")),
            site => ("site-agent", format!("sites/{site}/site.toml"), format!("sites/{site}/archive")),
        }
    }

    pub(super) fn edit_config(&self, daemon: &str, edit: impl FnOnce(&str) -> String) -> anyhow::Result<()> {
        let file = self.path(&Self::files(daemon).1);
        let before = fs::read_to_string(&file)?;
        let after = edit(&before);
        ensure!(after != before, "the configuration of {daemon} has not changed");
        Ok(fs::write(file, after)?)
    }

    fn command_line(&self, line: &str) -> anyhow::Result<Vec<String>> {
        let mut words = line.split_whitespace().map(str::to_owned);
        let program = programs::sibling_binary(&words.next().context("a program")?)?;
        let prefix = [
            "env".to_owned(),
            format!("--chdir={}", self.path("").display()),
            format!("LD_PRELOAD={}", faketime_library()?.display()),
            format!("FAKETIME={:+}", self.shift_s),
            "FAKETIME_DONT_FAKE_MONOTONIC=1".to_owned(),
            "NO_FAKE_STAT=1".to_owned(),
            program.display().to_string(),
        ];
        Ok(prefix.into_iter().chain(words).collect())
    }

    pub(super) fn run(&self, line: &str) -> anyhow::Result<Output> {
        let line = self.command_line(line)?;
        Ok(Command::new(&line[0]).args(&line[1..]).stdin(Stdio::null()).output()?)
    }

    pub(super) fn must_run(&self, line: &str) -> anyhow::Result<String> {
        let Output { status, stdout, stderr } = self.run(line)?;
        let [printed, errors] = [stdout, stderr].map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
        ensure!(status.success(), "`{line}` failed: {printed}{errors}");
        Ok(printed)
    }

    pub(super) fn start(&mut self, daemon: &str) -> anyhow::Result<()> {
        let (program, config, _) = Self::files(daemon);
        let line = self.command_line(&format!("{program} run --config {config}"))?;
        let mut process = Process::start(program, &line, None, &self.path(&format!("{daemon}.log")))?;
        process.await_line("serving HTTP", PATIENCE)?;
        self.running.insert(daemon.to_owned(), process);
        Ok(())
    }

    /// Starts the three [`NODES`] of an installation whose store is a folder beside them.
    pub(super) fn start_nodes(&mut self) -> anyhow::Result<()> {
        let store = self.path("store").display().to_string();
        for node in NODES {
            self.edit_config(node, |config| config.replace(&format!("/srv/{}/store", self.folder), &store))?;
            self.start(node)?;
            let token = fs::read_to_string(self.path(&format!("{node}/vault/http-token")))?;
            self.expected["tokens"][node] = token.trim().into();
        }
        Ok(())
    }

    pub(super) fn stop(&mut self, daemon: &str) -> anyhow::Result<()> {
        self.running.remove(daemon).map_or(Ok(()), Process::stop)
    }

    /// The camera of [`SHOP`].
    pub(super) fn start_camera(&mut self) -> anyhow::Result<()> {
        let spec = "size=320x180,fps=5,gop=5,kbit=40,onvif_metadata=1,user=viewer,password=camera-throw-away";
        let line =
            programs::cameras("127.0.0.1", 8554, &self.path("cameras"), &[CameraPlan::new("till-1", spec)])?;
        let mut process = Process::start("cameras", &line, None, &self.path("cameras.log"))?;
        process.await_line("ready", PATIENCE)?;
        self.running.insert("cameras".to_owned(), process);
        Ok(())
    }

    fn url(&self, daemon: &str) -> anyhow::Result<String> {
        let config = fs::read_to_string(self.path(&Self::files(daemon).1))?;
        let scheme = if config.contains("\ncertificate = \"https") { "https" } else { "http" };
        let port = match daemon {
            "hub-2" => "8092".to_owned(),
            "hub-3" => "8093".to_owned(),
            _ => format!("808{}", daemon.strip_prefix("shop-").unwrap_or("0")),
        };
        Ok(format!("{scheme}://127.0.0.1:{port}"))
    }

    /// `METHOD PATH [BODY]` with the daemon's token, or a `holdfast` command, of which the last line counts.
    pub(super) fn ask(&self, daemon: &str, request: &str) -> anyhow::Result<Answer> {
        let (url, token) = (self.url(daemon)?, text(&self.expected["tokens"][daemon]));
        if request.starts_with("holdfast ") {
            let output = self.run(&format!("{request} --at {url} --token {token} --ca hub/ca.pem"))?;
            let printed = String::from_utf8(output.stdout)?;
            let body = printed.lines().last().map_or(output.stderr, |line| line.as_bytes().to_vec());
            return Ok(Answer {
                status: output.status.code().unwrap_or(-1),
                content_type: String::new(),
                body,
            });
        }
        let mut parts = request.splitn(3, ' ');
        let (method, path) = (parts.next().unwrap_or_default(), parts.next().unwrap_or_default());
        let request = Request::builder().method(method).uri(format!("{url}{path}"));
        let request = request.header(header::AUTHORIZATION, format!("Bearer {token}"));
        let mut response = match parts.next() {
            Some(body) => {
                self.agent.run(request.header(header::CONTENT_TYPE, "application/json").body(body)?)?
            }
            None => self.agent.run(request.body(())?)?,
        };
        let content_type =
            response.headers().get(header::CONTENT_TYPE).map_or(Ok(""), |kind| kind.to_str())?;
        let content_type = content_type.split(';').next().unwrap_or_default().to_owned();
        Ok(Answer {
            status: response.status().as_u16().into(),
            content_type,
            body: response.body_mut().read_to_vec()?,
        })
    }

    /// Below `/api/v1`.
    pub(super) fn get(&self, daemon: &str, path: &str) -> anyhow::Result<Answer> {
        let answer = self.ask(daemon, &format!("GET /api/v1{path}"))?;
        ensure!(answer.status == 200, "{daemon}: {path}: {}", answer.json());
        Ok(answer)
    }

    pub(super) fn wait_for(
        &self,
        what: &str,
        daemon: &str,
        path: &str,
        holds: impl Fn(&Value) -> bool,
    ) -> anyhow::Result<()> {
        let mut last = Value::Null;
        let waited = wait_until(what, PATIENCE, || {
            last = self.ask(daemon, &format!("GET /api/v1{path}"))?.json();
            Ok(holds(&last))
        });
        waited.map(drop).with_context(|| format!("the last answer: {last}"))
    }
}
