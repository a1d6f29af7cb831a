//! `holdfast try` as a user without rights, outside the checkout. The browser's steps are in
//! `ops/web/browser/try.spec.ts`.

use std::fs::{self, File, Permissions};
use std::io::{Read, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};

use anyhow::{Context, ensure};
use holdfast_tests::browser;
use holdfast_tests::scene::PATIENCE;
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::sys::termios::{LocalFlags, tcgetattr};
use serde_json::{Value, json};
use tempfile::TempDir;
use testbed::rig::{CameraPlan, Process, eventually, programs, wait_until};

const USER: &str = "joseph";
const PASSWORD: &str = "pa@ss#77word";
const PATH: &str = "k3y-front";

/// A network of the test's own, and a home for the user nobody.
struct Stranger(TempDir);

impl Stranger {
    fn new() -> anyhow::Result<Self> {
        browser::isolate_network();
        let home = tempfile::Builder::new().prefix("holdfast-stranger-").tempdir()?;
        fs::set_permissions(&home, Permissions::from_mode(0o755))?;
        for folder in ["bin", "tmp"] {
            fs::create_dir(home.path().join(folder))?;
        }
        fs::set_permissions(home.path().join("tmp"), Permissions::from_mode(0o777))?;
        Ok(Self(home))
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// The programs are mounted into the home, since the checkout may be closed to other users. Each wrapper becomes the next.
    fn command(&self, wrapper: &str, arguments: &[&str]) -> anyhow::Result<Command> {
        let script = format!(
            r#"mount --bind "$0" bin && exec {wrapper} setpriv --reuid 65534 --regid 65534 --clear-groups --pdeathsig KILL bin/holdfast try "$@""#
        );
        let mut command = Command::new("unshare");
        command.args(["--mount", "sh", "-c", &script]);
        command.arg(programs::sibling_binary("holdfast")?.with_file_name("")).args(arguments);
        command.current_dir(&self.0).env_clear().env("PATH", "/usr/bin:/bin").env("TMPDIR", self.path("tmp"));
        command.envs(std::env::vars_os().filter(|(name, _)| name == "HOLDFAST_UI_DIR"));
        // It must not reach the daemons, which can't write there.
        command.env("HOLDFAST__ARCHIVE__DIR", self.path("installed"));
        Ok(command)
    }

    /// Whether it has succeeded, and its standard output.
    fn run(&self, arguments: &[&str]) -> anyhow::Result<(bool, String)> {
        let output = self.command("", arguments)?.output()?;
        let printed = String::from_utf8(output.stdout)?;
        eprintln!("{}{printed}", String::from_utf8_lossy(&output.stderr));
        self.has_nothing_left()?;
        Ok((output.status.success(), printed))
    }

    fn run_in_terminal(&self, arguments: &[&str]) -> anyhow::Result<Terminal> {
        let pair = nix::pty::openpty(None, None)?;
        // Unlike the originals, the copies aren't inherited.
        let (screen, inside) = (File::from(pair.master.try_clone()?), pair.slave.try_clone()?);
        drop(pair);
        fcntl(&screen, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
        let mut command = self.command("setsid --ctty", arguments)?;
        let child = command.stdin(inside.try_clone()?).stdout(inside.try_clone()?).stderr(inside).spawn()?;
        Ok(Terminal { screen, child, shown: Vec::new() })
    }

    /// The command lines that name the trial's folder.
    fn processes(&self) -> anyhow::Result<Vec<String>> {
        let lines =
            fs::read_dir("/proc")?.flatten().flat_map(|process| fs::read(process.path().join("cmdline")));
        let lines = lines.map(|line| String::from_utf8_lossy(&line).replace('\0', " "));
        Ok(lines.filter(|line| line.contains(&*self.path("tmp").to_string_lossy())).collect())
    }

    fn has_nothing_left(&self) -> anyhow::Result<()> {
        let (processes, files) = (self.processes()?, fs::read_dir(self.path("tmp"))?.count());
        ensure!(processes.is_empty() && files == 0, "{files} folders and {processes:?} are left");
        Ok(())
    }
}

struct Terminal {
    screen: File,
    child: Child,
    shown: Vec<u8>,
}

impl Terminal {
    /// Returns all that was shown.
    fn await_text(&mut self, text: &str) -> anyhow::Result<String> {
        eventually(&format!("the terminal shows `{text}`"), PATIENCE, || {
            let _ = self.screen.read_to_end(&mut self.shown); // it stops where it would have to wait
            let shown = String::from_utf8_lossy(&self.shown).into_owned();
            ensure!(shown.contains(text), "{shown}");
            Ok(shown)
        })
    }

    fn echoes(&self) -> anyhow::Result<bool> {
        Ok(tcgetattr(&self.screen)?.local_flags.contains(LocalFlags::ECHO))
    }

    fn press(&mut self, keys: &str) -> anyhow::Result<()> {
        Ok(self.screen.write_all(keys.as_bytes())?)
    }
}

/// On port 8554, with H.264 and AAC at [`PATH`], and nothing at `idle`.
fn start_mediamtx(dir: &Path) -> anyhow::Result<Process> {
    let sender = format!(
        "ffmpeg -nostdin -v error -re -f lavfi -i testsrc2=size=320x180:rate=10 -f lavfi -i sine=sample_rate=16000 \
         -c:v libx264 -preset ultrafast -tune zerolatency -g 20 -c:a aac -f rtsp -rtsp_transport tcp rtsp://127.0.0.1:8554/{PATH}"
    );
    let config = json!({
        "rtspAddress": "127.0.0.1:8554", "rtspTransports": ["tcp"], "rtmp": false, "hls": false, "webrtc": false, "srt": false,
        "authInternalUsers": [
            { "user": "any", "permissions": [{ "action": "publish" }] },
            { "user": USER, "pass": PASSWORD, "permissions": [{ "action": "read" }] },
        ],
        "paths": { PATH: { "runOnInit": sender }, "idle": {} },
    });
    fs::write(dir.join("mediamtx.yml"), config.to_string())?;
    let command =
        [programs::tool("mediamtx")?, dir.join("mediamtx.yml")].map(|path| path.display().to_string());
    let mut server = Process::start("MediaMTX", &command, None, &dir.join("mediamtx.log"))?;
    server.await_line("is publishing to path", PATIENCE)?;
    Ok(server)
}

fn holds_no_secret(report: &str) -> anyhow::Result<()> {
    let secrets =
        [USER, PASSWORD, "77word", "wr0ng", PATH, "rtsp:", "127.0.0.1", "localhost", ":8554", "/tmp"];
    let found = secrets.into_iter().find(|secret| report.contains(secret));
    ensure!(found.is_none(), "the report has {found:?}");
    Ok(())
}

#[test]
fn a_generated_picture_is_recorded_and_taken_over() -> anyhow::Result<()> {
    let (succeeded, printed) = Stranger::new()?.run(&["--for", "2s", "--takeover", "--json"])?;
    let report: Value = serde_json::from_str(&printed)?;
    let camera = &report["cameras"][0];
    ensure!(succeeded && report["ok"] == true && camera["frames_at_hub"].as_u64() >= Some(50));
    ensure!(camera["video"]["codec"] == "H.264" && camera["keyframe_interval_s"] == 1.0);
    ensure!(camera["login"] == "none" && camera["takeovers"][0]["gap_ms"].is_u64());
    holds_no_secret(&printed)
}

#[test]
fn nothing_is_left_when_it_is_killed() -> anyhow::Result<()> {
    let stranger = Stranger::new()?;
    let mut terminal = stranger.run_in_terminal(&[])?;
    terminal.await_text("Press k")?;
    let running = stranger.processes()?;
    ensure!(
        ["dc-hub run", "site-agent run"].iter().all(|name| running.iter().any(|line| line.contains(name)))
    );
    terminal.child.kill()?;
    terminal.child.wait()?;
    eventually("all is gone", PATIENCE, || stranger.has_nothing_left())
}

#[test]
#[ignore = "long: several trials, and MediaMTX; ops/test.sh --long"]
fn a_camera_of_mediamtx_is_taken_over_and_each_mistake_has_its_sentence() -> anyhow::Result<()> {
    let stranger = Stranger::new()?;
    let _server = start_mediamtx(stranger.0.path())?;
    let right = format!("rtsp://{USER}:{PASSWORD}@127.0.0.1:8554/{PATH}");
    let by_name = format!("rtsp://{USER}:{}@localhost:8554/{PATH}", PASSWORD.replace('@', "%40"));
    let (succeeded, printed) = stranger.run(&[&by_name, "--audio", "--takeover", "--json"])?;
    let report: Value = serde_json::from_str(&printed)?;
    let camera = &report["cameras"][0];
    ensure!(
        succeeded && report["picture_at_hub_s"].is_f64() && camera["frames_at_hub"].as_u64() >= Some(190)
    );
    ensure!(
        camera["video"]["width"] == 320 && camera["keyframe_interval_s"] == 2.0 && camera["plays"] == true
    );
    ensure!(camera["login"] == "Basic" && camera["transport"] == "TCP" && camera["server"] == "gortsplib");
    ensure!(
        camera["sound"] == "mpeg4-generic/16000/1 is recorded" && camera["takeovers"][0]["gap_ms"].is_u64()
    );
    holds_no_secret(&printed)?;

    let mistakes = [
        (format!("rtsp://{USER}:wr0ng@127.0.0.1:8554/{PATH}"), "refused the password (401)"),
        (format!("rtsp://127.0.0.1:8554/{PATH}"), "requires a login: add --user"),
        (format!("{right}2"), "doesn't accept this path (400)"),
        (right.replace(PATH, "idle"), "has no stream at this path (404)"),
        (right.replace("8554", "8555"), "is unreachable"),
    ];
    for (url, sentence) in &mistakes {
        let (succeeded, printed) = stranger.run(&[url])?;
        ensure!(!succeeded && printed.contains(&format!("camera-1: FAILED: the camera {sentence}")));
        holds_no_secret(&printed)?;
    }
    let (succeeded, printed) = stranger.run(&[&mistakes[2].0, &right, "--for", "1s", "--takeover"])?;
    ensure!(!succeeded && printed.contains("camera-1: FAILED") && printed.contains("camera-2: works"));
    ensure!(printed.contains("a gap of") && printed.contains("--audio records it"));
    holds_no_secret(&printed)
}

#[test]
#[ignore = "long: a camera server; ops/test.sh --long"]
fn a_password_is_typed_unseen_and_a_closed_terminal_ends_everything() -> anyhow::Result<()> {
    let stranger = Stranger::new()?;
    let spec = format!("size=320x180,fps=10,gop=10,user={USER},password={PASSWORD},onvif=wsse");
    let command = programs::cameras("127.0.0.1", 8554, stranger.0.path(), &[CameraPlan::new(PATH, spec)])?;
    let mut server = Process::start("camera server", &command, None, &stranger.path("cameras.log"))?;
    server.await_line("ready", PATIENCE)?;
    let (url, onvif) =
        (format!("127.0.0.1:8554/{PATH}"), format!("127.0.0.1:8555/{PATH}/onvif/device_service"));
    let start = |password: &str| {
        let mut terminal = stranger.run_in_terminal(&[&url, "--user", USER, "--onvif", &onvif])?;
        terminal.await_text("Camera password")?;
        wait_until("the terminal hides what is typed", PATIENCE, || Ok(!terminal.echoes()?))?;
        terminal.press(&format!("{password}\n"))?;
        anyhow::Ok(terminal)
    };

    let mut terminal = start("wr0ng")?;
    terminal.await_text("FAILED: the camera refused the password")?;
    terminal.child.wait()?;
    ensure!(fs::read_to_string(stranger.path("logins"))?.lines().count() == 1, "cameras count failed logins");

    let mut terminal = start(PASSWORD)?;
    terminal.await_text("Press k")?;
    ensure!(!stranger.processes()?.concat().contains(PASSWORD));
    terminal.press("\x03")?;
    let shown = terminal.await_text("not tried\r\n")?;
    eprintln!("{shown}");
    ensure!(terminal.child.wait()?.success() && terminal.echoes()? && !shown.contains(PASSWORD));
    let report = shown.split_once("Report of").context("no report")?.1;
    ensure!(report.contains("Digest") && !report.contains("--onvif asks") && !report.contains("0451"));
    ensure!(
        !report.contains(" every ") || report.contains(" every 1.00 s"),
        "a requested keyframe was counted"
    );
    holds_no_secret(report)?;

    let mut terminal = start(PASSWORD)?;
    terminal.await_text("Press k")?;
    drop(terminal.screen);
    terminal.child.wait()?;
    eventually("all is gone", PATIENCE, || stranger.has_nothing_left())
}

#[test]
#[ignore = "long: a browser and a takeover; ops/test.sh --long"]
fn the_link_shows_the_picture_in_a_browser_while_keys_move_the_recording() -> anyhow::Result<()> {
    let stranger = Stranger::new()?;
    let mut terminal = stranger.run_in_terminal(&["--port", "8099"])?;
    let shown = terminal.await_text("Press k")?;
    let link = shown
        .split_whitespace()
        .find(|word| word.starts_with("http://127.0.0.1:8099/"))
        .context("no link")?;
    browser::run_described("try", stranger.0.path(), json!({ "link": link }), None, |action| {
        terminal.press("k")?;
        let done =
            if action.starts_with("kill-agent") { "The hub records" } else { "handed the cameras back" };
        terminal.await_text(done).map(drop)
    })?;
    terminal.press("q")?;
    terminal.await_text("generated: works")?;
    ensure!(terminal.child.wait()?.success());
    stranger.has_nothing_left()
}
