//! Playback checks: ffmpeg decodes a file and counts its frames, VLC and a browser play it to the end.

pub mod seek;

use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::mpsc::RecvTimeoutError;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use testbed::rig::wait_until;

use crate::web::Server;

/// A player that takes longer is considered hung.
const PATIENCE: Duration = Duration::from_secs(60);
/// Debian's `nobody`: VLC does not run as root.
const NOBODY: &str = "65534";
/// Otherwise ffmpeg rounds times to whole frames, and complains when two get the same.
const EXACT_TIMES: [&str; 2] = ["-enc_time_base:v", "1:90000"];

/// Counts the frames that ffmpeg decodes from a file or URL. Any diagnostic is an error.
pub fn decoded_frames(input: &str) -> anyhow::Result<u64> {
    let mut ffprobe = Command::new("ffprobe");
    ffprobe.args(["-v", "error", "-count_frames", "-select_streams", "v:0"]);
    ffprobe.args(["-show_entries", "stream=nb_read_frames", "-of", "csv=p=0", input]);
    let output = quiet(ffprobe, "ffprobe")?;
    let text = String::from_utf8_lossy(&output.stdout);
    // A playlist's stream is listed once more below its program.
    let count = text.lines().next().unwrap_or_default().trim_end_matches(',');
    count.parse().with_context(|| format!("ffprobe counted `{text}`"))
}

/// Decodes `seconds` of a live stream. Any diagnostic from ffmpeg is an error.
pub fn decodes(input: &str, seconds: u32) -> anyhow::Result<()> {
    let mut ffmpeg = Command::new("ffmpeg");
    ffmpeg.args(["-nostdin", "-v", "error", "-i", input, "-t", &seconds.to_string()]);
    ffmpeg.args(EXACT_TIMES).args(["-f", "null", "-"]);
    quiet(ffmpeg, "ffmpeg").map(drop)
}

/// Checks that VLC plays a file to the end without decoder or demuxer errors.
pub fn vlc_plays(file: &Path, seconds: f64) -> anyhow::Result<()> {
    let folder = VlcFolder::with(file)?;
    vlc_plays_address(&folder.video().to_string_lossy(), seconds)
}

/// Has a copy of a video that VLC may read.
struct VlcFolder(tempfile::TempDir);

impl VlcFolder {
    fn with(video: &Path) -> anyhow::Result<Self> {
        let folder = Self(tempfile::tempdir().context("make a folder for VLC")?);
        open_to_nobody(folder.path())?;
        std::fs::copy(video, folder.video()).context("copy the video")?;
        open_to_nobody(&folder.video())?;
        Ok(folder)
    }

    fn path(&self) -> &Path {
        self.0.path()
    }

    fn video(&self) -> PathBuf {
        self.path().join("video.mp4")
    }
}

fn vlc(home: &Path) -> Command {
    let mut vlc = Command::new("setpriv");
    vlc.args(["--reuid", NOBODY, "--regid", NOBODY, "--clear-groups", "--pdeathsig", "KILL", "vlc"]);
    vlc.args(["-I", "dummy", "--aout", "dummy", "--no-audio", "--play-and-exit", "--no-plugins-cache"]);
    vlc.env("HOME", home).env("XDG_RUNTIME_DIR", home);
    vlc
}

/// Like [`vlc_plays`], for a URL.
pub fn vlc_plays_address(address: &str, seconds: f64) -> anyhow::Result<()> {
    let home = tempfile::tempdir().context("make a home for VLC")?;
    open_to_nobody(home.path())?;
    let mut vlc = vlc(home.path());
    vlc.args(["--vout", "dummy", "--rate", "4", "-vv"]).arg(address).arg("vlc://quit");
    let output = finish(vlc, "VLC", PATIENCE + Duration::from_secs_f64(seconds))?;
    let printed = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "VLC ended with {}: {printed}", output.status);
    ensure!(
        printed.contains(address)
            && printed.contains("using video decoder module")
            && printed.contains("EOF reached"),
        "VLC did not play to the end: {printed}"
    );
    let decoding = ["[h264 @", "[hevc @", "avcodec", "mp4 demux", "mp4 stream", "packetizer"];
    let wrong = printed.lines().filter(|line| {
        let line = line.to_lowercase();
        line.contains("error") && decoding.iter().any(|part| line.contains(part))
    });
    let wrong: Vec<_> = wrong.collect();
    ensure!(wrong.is_empty(), "VLC complains: {wrong:#?}");
    Ok(())
}

/// A browser's report after playing a video.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct PlaybackReport {
    /// The duration according to the browser.
    pub duration_s: f64,
    /// The width at the end of playback.
    pub width: u32,
    /// The height at the end of playback.
    pub height: u32,
}

/// Chromium plays a file: from the start to its end, and again from the middle after seeking.
pub fn chromium_plays(file: &Path) -> anyhow::Result<PlaybackReport> {
    played(&Browser::Chromium.report(PAGE, "", file)?)
}

#[derive(Clone, Copy, Debug)]
pub enum Browser {
    Chromium,
    Firefox,
}

impl Browser {
    /// Opens a page with `fragment` in its address, and returns the first thing that it reports.
    fn report(self, page: &'static str, fragment: &str, video: &Path) -> anyhow::Result<String> {
        let server = Server::start(page, video)?;
        let profile = tempfile::tempdir().context("make a profile for the browser")?;
        let mut browser = self.command(profile.path());
        browser.arg(format!("http://{}/#{fragment}", server.address));
        browser.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        let _browser = ChildGuard(browser.spawn().with_context(|| format!("start {self:?}"))?);
        match server.received.recv_timeout(PATIENCE) {
            Ok(printed) => Ok(printed),
            Err(RecvTimeoutError::Timeout) => {
                bail!("{self:?} reported nothing within {PATIENCE:?}: has ops/setup.sh installed it?")
            }
            Err(RecvTimeoutError::Disconnected) => bail!("the web server is gone"),
        }
    }

    fn command(self, profile: &Path) -> Command {
        let mut browser = Command::new("setpriv");
        browser.args(["--pdeathsig", "KILL"]);
        match self {
            Self::Chromium => {
                browser.args(["/usr/lib/chromium/chromium-headless-shell", "--no-sandbox", "--disable-gpu"]);
                browser.args([
                    "--disable-quic",
                    "--no-first-run",
                    "--disable-background-networking",
                    "--disable-sync",
                ]);
                browser.args(["--disable-component-update", "--disable-dev-shm-usage", "--mute-audio"]);
                browser.args(["--autoplay-policy=no-user-gesture-required", "--remote-debugging-port=0"]);
                browser.arg(format!("--user-data-dir={}", profile.display()));
            }
            Self::Firefox => {
                browser.args(["firefox-esr", "--headless", "--no-remote", "--profile"]).arg(profile);
                browser.env("HOME", profile);
            }
        }
        browser
    }
}

/// Plays the video and reports the result once.
const PAGE: &str = r#"<!doctype html><meta charset="utf-8"><video id="v" muted src="video.mp4"></video><script>
const v = document.getElementById("v");
const say = (what) => { say.once ??= fetch("/said?" + new URLSearchParams(what)); };
let ends = 0;
v.onerror = () => say({ error: v.error.code + " " + v.error.message });
v.onended = () => {
  ends += 1;
  if (ends == 1) {
    v.currentTime = v.duration / 2;
    v.play();
  } else {
    say({ duration: v.duration, width: v.videoWidth, height: v.videoHeight });
  }
};
v.onloadedmetadata = () => { v.playbackRate = 4; v.play().catch((error) => say({ error })); };
</script>"#;

fn played(printed: &str) -> anyhow::Result<PlaybackReport> {
    let mut played = PlaybackReport::default();
    for (key, value) in printed.split('&').filter_map(|pair| pair.split_once('=')) {
        let context = || format!("Chromium said {printed}");
        match key {
            "duration" => played.duration_s = value.parse().with_context(context)?,
            "width" => played.width = value.parse().with_context(context)?,
            "height" => played.height = value.parse().with_context(context)?,
            _ => bail!("{}", context()),
        }
    }
    Ok(played)
}

/// A child process that is killed on drop.
struct ChildGuard(Child);

impl Drop for ChildGuard {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn quiet(command: Command, name: &str) -> anyhow::Result<Output> {
    let output = finish(command, name, PATIENCE)?;
    let printed = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success() && printed.is_empty(), "{name} ended with {}: {printed}", output.status);
    Ok(output)
}

/// Runs a command with a timeout, capturing stdout and stderr.
fn finish(mut command: Command, name: &str, limit: Duration) -> anyhow::Result<Output> {
    let (out, err) = (tempfile::NamedTempFile::new()?, tempfile::NamedTempFile::new()?);
    command.stdin(Stdio::null()).stdout(out.reopen()?).stderr(err.reopen()?);
    let child = command.spawn().with_context(|| format!("start {name}: run ops/setup.sh --tests"))?;
    let mut child = ChildGuard(child);
    let mut ended = None;
    let over = || {
        ended = child.0.try_wait().with_context(|| format!("wait for {name}"))?;
        Ok(ended.is_some())
    };
    wait_until(&format!("{name} has ended"), limit, over)?;
    let status = ended.context("it has ended")?;
    Ok(Output { status, stdout: std::fs::read(out.path())?, stderr: std::fs::read(err.path())? })
}

fn open_to_nobody(path: &Path) -> anyhow::Result<()> {
    use std::os::unix::fs::{PermissionsExt, chown};
    let nobody = NOBODY.parse().ok();
    chown(path, nobody, nobody).with_context(|| format!("give {} to nobody", path.display()))?;
    let mode = if path.is_dir() { 0o700 } else { 0o600 };
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(mode))?;
    Ok(())
}
