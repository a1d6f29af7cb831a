//! A running installation, and helpers that wait for its state.
//!
//! Every wait is for a condition and has a timeout. The duration of a fault is measured in footage recorded or missed.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};
use ops::client::Client;
use parking_lot::{Mutex, MutexGuard};
use serde_json::Value;
use testbed::rig::{CameraPlan, Rig, Settings, SiteSpec, programs, wait_until};
use wire::{OriginId, ReplicationMode, Seq, SiteId, StreamId, UnixMicros};

/// Timeout for every wait, generous so that a busy machine fails no test.
pub const PATIENCE: Duration = Duration::from_secs(60);

/// Short segments and fragments. No standby, since its footage would not be in the site's archive.
pub const QUICK: Settings = Settings { segment_s: 2, fragment_ms: 500, failback_s: 600, tier: "none" };

/// Like `QUICK`, with a standby that fails back quickly.
pub const STANDBY: Settings = Settings { failback_s: 2, tier: "warm", ..QUICK };

/// A low resolution and frame rate save CPU time. The demo's cameras send 25 frames a second.
pub const CAMERA_SPEC: &str = "codec=h264,size=128x72,fps=10,gop=10,kbit=300";

/// Only one scene runs at a time, even if tests share a process.
static ALONE: Mutex<()> = Mutex::new(());

/// A running installation.
pub struct Scene {
    pub rig: Rig,
    /// Passwords and tokens that the test has created, to be searched for like those of the installation.
    pub secrets: Vec<String>,
    dir: tempfile::TempDir,
    done: bool,
    _alone: MutexGuard<'static, ()>,
}

/// The daemon to query.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    Site,
    Hub,
}

/// Identifies an entry.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct EntryName {
    pub origin: OriginId,
    pub stream: StreamId,
    pub seq: Seq,
}

/// A camera that needs little CPU.
pub fn camera(id: &str) -> CameraPlan {
    CameraPlan::new(id, CAMERA_SPEC)
}

pub fn site(id: &str, cameras: Vec<CameraPlan>) -> SiteSpec {
    SiteSpec::new(SiteId::new(id).unwrap_or_else(|error| panic!("{error}")), cameras)
}

/// Creates an installation and runs `story` in it. On error, panics with the end of the daemons' logs and keeps all files.
pub fn play(sites: &[SiteSpec], settings: &Settings, story: impl FnOnce(&mut Scene) -> anyhow::Result<()>) {
    try_play(sites, settings, story).unwrap_or_else(|error| panic!("{error:#}"));
}

/// Like `play`, but returns the error.
pub fn try_play<T>(
    sites: &[SiteSpec],
    settings: &Settings,
    story: impl FnOnce(&mut Scene) -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    let alone = ALONE.lock();
    let mut scene = Scene::new(sites, settings, alone).context("make the scene")?;
    // Ahead of the logs, since a long output is often cut short.
    let result = story(&mut scene).inspect_err(|error| eprintln!("failed: {error:#}"))?;
    scene.no_secret_is_logged()?;
    scene.done = true;
    Ok(result)
}

impl Scene {
    fn new(sites: &[SiteSpec], settings: &Settings, alone: MutexGuard<'static, ()>) -> anyhow::Result<Self> {
        let dir = tempfile::Builder::new().prefix("holdfast-test-").tempdir().context("make a folder")?;
        Ok(Self {
            rig: Rig::new(dir.path(), sites, settings)?,
            secrets: Vec::new(),
            dir,
            done: false,
            _alone: alone,
        })
    }

    /// Tokens, private keys and passwords.
    pub fn all_secrets(&self) -> Vec<String> {
        let mut secrets = self.secrets.clone();
        let configs = self.rig.sites.iter().map(|site| site.config.as_path()).chain([self.rig.hub_config()]);
        for folder in configs.filter_map(Path::parent) {
            for key in ["site-key.pem", "hub-key.pem", "https-key.pem", "gateway/gateway-key.pem"] {
                let text = std::fs::read_to_string(folder.join(key)).unwrap_or_default();
                secrets.extend(text.lines().nth(1).map(str::to_owned));
            }
        }
        for dir in self.rig.sites.iter().map(|site| &site.archive).chain([&self.rig.vault]) {
            secrets.extend(std::fs::read_to_string(dir.join("http-token")).ok());
        }
        let cameras = self.rig.sites.iter().flat_map(|site| &site.cameras);
        secrets.extend(cameras.filter_map(|camera| Some(camera.credentials.clone()?.1)));
        secrets.iter().map(|secret| secret.trim().to_owned()).filter(|secret| !secret.is_empty()).collect()
    }

    /// `source` names the text in the error.
    pub fn ensure_no_secret(&self, source: &str, text: &str) -> anyhow::Result<()> {
        let found = self.all_secrets().into_iter().find(|secret| text.contains(secret));
        ensure!(found.is_none(), "there is a secret in {source}: {found:?}");
        Ok(())
    }

    /// The logs include the hub's last answers and metrics.
    fn no_secret_is_logged(&self) -> anyhow::Result<()> {
        for log in std::fs::read_dir(self.rig.dir().join("logs"))? {
            let path = log?.path();
            let text = String::from_utf8_lossy(&std::fs::read(&path)?).into_owned();
            self.ensure_no_secret(&path.to_string_lossy(), &text)?;
            ensure!(!has_token(&text), "there is an API token or a join token in {}", path.display());
        }
        Ok(())
    }

    /// Starts everything and waits until the hub knows that every camera is recorded.
    pub fn start(&self) -> anyhow::Result<()> {
        self.rig.start()?;
        (0..self.rig.sites.len()).try_for_each(|site| self.await_recording(site))
    }

    /// Waits until the hub knows that every camera of a site is recorded.
    pub fn await_recording(&self, site: usize) -> anyhow::Result<()> {
        let expected = self.rig.sites[site].cameras.len();
        self.await_states(site, |states| {
            states.iter().filter(|state| *state == "recording").count() == expected
        })
    }

    /// Waits until the states that the hub reports for a site's streams satisfy `right`.
    pub fn await_states(&self, site: usize, right: impl Fn(&[String]) -> bool) -> anyhow::Result<()> {
        let id = self.rig.sites[site].id.clone();
        let holds = || {
            let status = self.rig.hub()?.get("/status")?;
            let state = &status["sites"][id.as_str()];
            let cameras = state["cameras"].as_array().map(Vec::as_slice).unwrap_or_default();
            let states: Vec<_> = cameras.iter().map(|one| text(&one["state"])).collect();
            Ok(state["connected"] == true && right(&states))
        };
        wait_until("the hub knows the cameras' states", PATIENCE, holds).map(drop)
    }

    /// Waits until `seconds` of a site's first camera have been recorded since `from`.
    pub fn await_recorded(
        &self,
        side: Side,
        site: usize,
        from: UnixMicros,
        seconds: f64,
    ) -> anyhow::Result<()> {
        let camera = self.first_camera(site)?;
        let enough = || {
            let coverage = self.coverage(side, site, &camera, (from, wire::clock::wall()))?;
            Ok(coverage["recorded_s"].as_f64().unwrap_or(0.0) >= seconds)
        };
        let what = format!("{seconds} s of {camera} are recorded ({side:?})");
        await_footage(&what, from, seconds, enough)
    }

    /// Waits until everything that a site recorded in a range is committed and acked. Footage from other recorders may
    /// still be restoring. Cameras that aren't replicated automatically are ignored.
    pub fn await_acked(&self, site: usize, (from, to): (UnixMicros, UnixMicros)) -> anyhow::Result<Duration> {
        let safe = |span: &Value| match span["state"].as_str() {
            Some("recorded") => !span["seq"].is_null() && span["acked"] == true,
            Some(state) => state == "gap" || state == "restoring",
            None => false,
        };
        let all = || {
            let sent = |camera: &&CameraPlan| camera.replicate == ReplicationMode::Live;
            for camera in self.rig.sites[site].cameras.iter().filter(sent) {
                let coverage = self.coverage(Side::Site, site, &camera.id, (from, to))?;
                if !spans(&coverage)?.iter().all(safe) {
                    return Ok(false);
                }
            }
            Ok(true)
        };
        wait_until("the hub has acked everything", PATIENCE, all)
    }

    /// The hub's report of who has authority over a site, and why.
    pub fn why(&self, site: usize) -> anyhow::Result<Value> {
        self.rig.why(0, site)
    }

    /// Waits until the hub could take over every camera of a site, and has no reason to.
    pub fn await_protected(&self, site: usize) -> anyhow::Result<()> {
        let cameras = self.rig.sites[site].cameras.len();
        let protected = || {
            let Ok(why) = self.why(site) else { return Ok(false) };
            let protection = why["protection"].as_object().cloned().unwrap_or_default();
            let all = protection.len() == cameras && protection.values().all(|how| how == "Protected");
            Ok(all && why["known"]["placement"].is_string() && why["verdict"]["telling"]["line"] == "Well")
        };
        wait_until("the site is protected", PATIENCE, protected).map(drop)
    }

    /// Waits until a site's authority state satisfies a condition.
    pub fn await_authority(
        &self,
        site: usize,
        what: &str,
        right: impl Fn(&Value) -> bool,
    ) -> anyhow::Result<Duration> {
        wait_until(what, PATIENCE, || Ok(right(&self.why(site)?["known"]["life"])))
    }

    /// How often authority over a site has moved since the hub started.
    pub fn authority_changes(&self, site: usize) -> anyhow::Result<usize> {
        let why = self.why(site)?;
        let decided = why["decided"].as_array().map(Vec::as_slice).unwrap_or_default();
        Ok(decided.iter().filter(|was| was["event"].get("Authority").is_some()).count())
    }

    /// Waits until the link of a site is up, or down.
    pub fn await_link(&self, site: usize, up: bool) -> anyhow::Result<Duration> {
        let what = format!("the link of {} is {}", self.rig.sites[site].id, if up { "up" } else { "down" });
        wait_until(&what, PATIENCE, || Ok(self.uplink(site)?["connected"] == up))
    }

    /// The uplink status that a site reports.
    pub fn uplink(&self, site: usize) -> anyhow::Result<Value> {
        Ok(self.rig.site(site)?.get("/status")?["uplink"].clone())
    }

    /// The timeline of a camera according to one side.
    pub fn coverage(
        &self,
        side: Side,
        site: usize,
        camera: &str,
        (from, to): (UnixMicros, UnixMicros),
    ) -> anyhow::Result<Value> {
        let to = to.0.max(from.0 + 1); // both may be the same microsecond
        let path = format!("{}/coverage?from={}&to={to}", self.camera_path(site, camera), from.0);
        self.client(side, site)?.get(&path)
    }

    /// Every segment of a camera that a site knows as acked.
    pub fn acked(&self, site: usize, camera: &str, from: UnixMicros) -> anyhow::Result<BTreeSet<EntryName>> {
        let coverage = self.coverage(Side::Site, site, camera, (from, wire::clock::wall()))?;
        named(&coverage, camera, |span| span["acked"] == true)
    }

    /// Every segment of a camera that the hub holds.
    pub fn held_at_hub(
        &self,
        site: usize,
        camera: &str,
        from: UnixMicros,
    ) -> anyhow::Result<BTreeSet<EntryName>> {
        let coverage = self.coverage(Side::Hub, site, camera, (from, wire::clock::wall()))?;
        named(&coverage, camera, |span| span["state"] == "recorded")
    }

    /// Relative to `/api/v1`.
    pub fn camera_path(&self, site: usize, camera: &str) -> String {
        format!("/sites/{}/cameras/{camera}", self.rig.sites[site].id)
    }

    /// A full hub URL including the token, for players.
    pub fn hub_url(&self, path: &str) -> anyhow::Result<String> {
        let token =
            std::fs::read_to_string(self.rig.vault.join("http-token")).context("read the hub's token")?;
        let joint = if path.contains('?') { '&' } else { '?' };
        Ok(format!("http://{}/api/v1{path}{joint}token={}", self.rig.hub_http, token.trim()))
    }

    /// Runs `holdfast --json` against one side and returns the last line of output.
    pub fn holdfast(&self, side: Side, site: usize, arguments: &[&str]) -> anyhow::Result<Value> {
        let (at, archive) = match side {
            Side::Site => (self.rig.site_http(site), &self.rig.sites[site].archive),
            Side::Hub => (format!("http://{}", self.rig.hub_http), &self.rig.vault),
        };
        let mut command = Command::new(programs::sibling_binary("holdfast")?);
        command
            .env("HOLDFAST_CA", self.rig.authority())
            .args(arguments)
            .args(["--json", "--at", &at])
            .arg("--token-file")
            .arg(archive.join("http-token"));
        let output = command.output().context("start holdfast")?;
        let printed = String::from_utf8_lossy(&output.stdout);
        self.ensure_no_secret(
            "the output of holdfast",
            &format!("{printed}{}", String::from_utf8_lossy(&output.stderr)),
        )?;
        let result: Value =
            serde_json::from_str(printed.lines().last().unwrap_or_default()).with_context(|| {
                format!("holdfast said `{printed}`, and `{}`", String::from_utf8_lossy(&output.stderr))
            })?;
        let right = output.status.success() == (result["ok"] == true);
        ensure!(right, "its exit status is {:?}: {result:#}", output.status);
        Ok(result)
    }

    /// A path for a test's own file.
    pub fn file(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// An HTTP client for one side.
    pub fn client(&self, side: Side, site: usize) -> anyhow::Result<Client> {
        match side {
            Side::Site => self.rig.site(site),
            Side::Hub => self.rig.hub(),
        }
    }

    fn first_camera(&self, site: usize) -> anyhow::Result<String> {
        Ok(self.rig.sites[site].cameras.first().context("the site has a camera")?.id.clone())
    }
}

impl Drop for Scene {
    fn drop(&mut self) {
        if self.done {
            return;
        }
        self.dir.disable_cleanup(true);
        self.rig.print_logs();
    }
}

/// Waits until `enough` finds `seconds` of footage since `from`. Polling begins when that much time has passed.
pub(crate) fn await_footage(
    what: &str,
    from: UnixMicros,
    seconds: f64,
    enough: impl FnMut() -> anyhow::Result<bool>,
) -> anyhow::Result<()> {
    let length = Duration::from_secs_f64(seconds);
    std::thread::sleep((from + length).since(wire::clock::wall()));
    wait_until(what, PATIENCE + length, enough).map(drop)
}

/// Recognizes tokens by their form, so that a test needn't report each one that it has created.
fn has_token(text: &str) -> bool {
    const RANDOM_CHARACTERS: usize = 43;
    let words = text.split(|character: char| !character.is_ascii_alphanumeric() && !"-_".contains(character));
    let mut rests = words.filter_map(|word| word.strip_prefix("holdfast_").or(word.strip_prefix("join_")));
    // Names of metrics have no capitals.
    rests.any(|rest| rest.len() >= RANDOM_CHARACTERS && rest.contains(char::is_uppercase))
}

pub fn spans(coverage: &Value) -> anyhow::Result<&Vec<Value>> {
    coverage["spans"].as_array().context("a timeline has spans")
}

/// A span's start and end.
pub fn ends(span: &Value) -> (UnixMicros, UnixMicros) {
    let instant = |value: &Value| UnixMicros(value.as_i64().unwrap_or_default());
    (instant(&span["from_us"]), instant(&span["to_us"]))
}

/// Reads a required number.
pub fn number(value: &Value) -> anyhow::Result<u64> {
    value.as_u64().with_context(|| format!("`{value}` is no number"))
}

fn named(
    coverage: &Value,
    camera: &str,
    wanted: impl Fn(&Value) -> bool,
) -> anyhow::Result<BTreeSet<EntryName>> {
    let stream = StreamId::new(camera, "main")?;
    let committed = spans(coverage)?.iter().filter(|span| !span["seq"].is_null() && wanted(span));
    committed
        .map(|span| {
            let origin = text(&span["origin"]).parse().context("origin")?;
            Ok(EntryName { origin, stream: stream.clone(), seq: Seq(number(&span["seq"])?) })
        })
        .collect()
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}
