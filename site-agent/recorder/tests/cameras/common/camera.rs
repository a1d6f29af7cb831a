//! The camera server of `tests/testbed/camera`, as a child of the test.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc;
use std::time::Duration;

use sha2::{Digest, Sha256};
use url::Url;

/// Starting Python and GStreamer on a busy machine takes seconds.
const READY_WITHIN: Duration = Duration::from_secs(30);

/// A running camera server; killed when dropped.
pub(crate) struct CameraServer {
    child: Child,
    logs: tempfile::TempDir,
    cameras: Vec<String>,
    auth: &'static str,
    port: u16,
    /// All that it has announced.
    urls: Vec<Url>,
}

/// A line of a camera's log: a frame that went out.
#[derive(Clone, Debug, serde::Deserialize)]
pub(crate) struct LoggedFrame {
    pub(crate) t: String,
    pub(crate) run: u32,
    pub(crate) n: u32,
    pub(crate) wall_us: i64,
    pub(crate) pts_ns: i64,
    pub(crate) key: bool,
    pub(crate) sha256: String,
}

impl CameraServer {
    /// Starts cameras, each given as `NAME=SPEC` (see `tests/testbed/camera/README.md`), on a free port.
    pub(crate) fn start(cameras: &[&str]) -> Self {
        Self::start_with(cameras, "digest")
    }

    /// Starts cameras. Those with a password use the scheme `auth`: `digest` or `basic`.
    pub(crate) fn start_with(cameras: &[&str], auth: &'static str) -> Self {
        let logs = tempfile::tempdir().expect("make a folder for logs");
        let cameras: Vec<_> = cameras.iter().map(|&camera| camera.to_owned()).collect();
        let (child, urls) = spawn(logs.path(), &cameras, auth, 0);
        let port = urls[0].port().expect("a port");
        Self { child, logs, cameras, auth, port, urls }
    }

    pub(crate) fn port(&self) -> u16 {
        self.port
    }

    pub(crate) fn url(&self, name: &str) -> Url {
        url(self.port, name)
    }

    /// The ONVIF device service of camera `name`, if it has one.
    pub(crate) fn onvif(&self, name: &str) -> Option<Url> {
        self.urls.iter().find(|url| url.path().starts_with(&format!("/{name}/"))).cloned()
    }

    /// Of the first camera that speaks TLS.
    pub(crate) fn tls_url(&self) -> Option<Url> {
        self.urls.iter().find(|url| url.scheme() == "rtsps").cloned()
    }

    /// The ONVIF requests that camera `name` received and its responses, in order.
    pub(crate) fn onvif_log(&self, name: &str) -> Vec<(String, Option<u16>)> {
        let text =
            std::fs::read_to_string(self.logs.path().join(format!("{name}.onvif.log"))).unwrap_or_default();
        let line = |line: &str| {
            let asked: serde_json::Value = serde_json::from_str(line).expect("a line of the log");
            let status = asked["status"].as_u64().map(|status| u16::try_from(status).expect("a status"));
            (asked["asked"].as_str().expect("what was asked").to_owned(), status)
        };
        text.lines().map(line).collect()
    }

    /// The file of the events that camera `name` reports at its PullPoint.
    pub(crate) fn events_script(&self, name: &str) -> std::path::PathBuf {
        self.logs.path().join(format!("{name}.events"))
    }

    /// From now on it answers as another device.
    pub(crate) fn set_serial(&self, name: &str, serial: &str) {
        std::fs::write(self.logs.path().join(format!("{name}.serial")), serial)
            .expect("write the serial number");
    }

    /// Kills it at once, as if the power had gone.
    pub(crate) fn kill(&mut self) {
        self.child.kill().expect("kill the camera server");
        self.child.wait().expect("reap the camera server");
    }

    /// Starts it again after [`CameraServer::kill`], at the same port.
    pub(crate) fn restart(&mut self) {
        (self.child, _) = spawn(self.logs.path(), &self.cameras, self.auth, self.port);
    }

    /// The frames of kind `t` (`video` or `audio`) that camera `name` sent in `run`.
    pub(crate) fn log(&self, name: &str, t: &str, run: u32) -> Vec<LoggedFrame> {
        let text = std::fs::read_to_string(self.logs.path().join(format!("{name}.log"))).unwrap_or_default();
        let complete = &text[..text.rfind('\n').map_or(0, |end| end + 1)];
        let lines = complete
            .lines()
            .map(|line| serde_json::from_str::<LoggedFrame>(line).expect("a line of the log"));
        lines.filter(|frame| frame.t == t && frame.run == run).collect()
    }
}

impl Drop for CameraServer {
    fn drop(&mut self) {
        let _ = self.child.kill(); // it may be dead already
        let _ = self.child.wait();
    }
}

/// Where camera `name` is when its server, or a proxy before it, listens at `port`.
pub(crate) fn url(port: u16, name: &str) -> Url {
    Url::parse(&format!("rtsp://127.0.0.1:{port}/{name}")).expect("a camera's URL")
}

/// The digest the camera logs of a picture: of its coded slices, `data` having four-byte lengths.
pub(crate) fn slices_sha256(data: &[u8], h265: bool) -> String {
    let mut rest = data;
    let mut hash = Sha256::new();
    while let Some((length, after)) = rest.split_first_chunk::<4>() {
        let (nal, after) = after.split_at(u32::from_be_bytes(*length) as usize);
        let slice = if h265 { (nal[0] >> 1) & 0x3f <= 31 } else { (1..=5).contains(&(nal[0] & 0x1f)) };
        if slice {
            hash.update(nal);
        }
        rest = after;
    }
    assert!(rest.is_empty(), "a picture ends within a length");
    hex(hash)
}

/// The digest the camera logs of sound.
pub(crate) fn sha256(data: &[u8]) -> String {
    hex(Sha256::new_with_prefix(data))
}

fn hex(hash: Sha256) -> String {
    hash.finalize().iter().map(|byte| format!("{byte:02x}")).collect()
}

fn spawn(logs: &Path, cameras: &[String], auth: &str, port: u16) -> (Child, Vec<Url>) {
    // The hub's tests use this file too, from another folder.
    let folders = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors();
    let mut scripts = folders.map(|folder| folder.join("tests/testbed/camera/camera_server.py"));
    let script = scripts.find(|script| script.exists()).expect("the camera server's script");
    let mut command = Command::new("/usr/bin/python3");
    command.arg(script).args(["--address", "127.0.0.1", "--die-with-parent", "--port"]).arg(port.to_string());
    command.args(["--auth", auth]).arg("--log-dir").arg(logs);
    for camera in cameras {
        command.args(["--camera", camera]);
    }
    let mut child = command.stdout(Stdio::piped()).spawn().expect("start the camera server");
    let stdout = child.stdout.take().expect("its output");
    let (sender, ready) = mpsc::channel();
    std::thread::spawn(move || {
        let mut line = String::new();
        let _ = BufReader::new(stdout).read_line(&mut line); // an empty line says as much as an error
        let _ = sender.send(line);
    });
    let line = ready.recv_timeout(READY_WITHIN).unwrap_or_default();
    let urls = line.strip_prefix("ready ").into_iter().flat_map(str::split_whitespace);
    let urls: Vec<_> = urls.map_while(|url| Url::parse(url).ok()).collect();
    if urls.first().is_none_or(|url| url.port().is_none()) {
        let _ = child.kill();
        let _ = child.wait();
        panic!("the camera server did not start; it said {line:?}");
    }
    (child, urls)
}
