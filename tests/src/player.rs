//! Real RTSP clients, and the frames that they receive. `tests/testbed/player.py` runs them.

use std::collections::HashMap;
use std::fmt;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use serde::Deserialize;
use testbed::oracle::Sent;
use testbed::rig::{Process, RtspServer, programs, wait_until};
use wire::UnixMicros;

use crate::scene::PATIENCE;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Client {
    Ffmpeg,
    /// Its `rtspsrc`.
    GStreamer,
    /// With ffmpeg as its reader.
    MediaMtx,
}

impl Client {
    /// Without MediaMTX where it is missing, since Debian has no package of it.
    pub fn installed() -> Vec<Self> {
        let mediamtx = programs::has_tool("mediamtx").then_some(Self::MediaMtx);
        [Self::Ffmpeg, Self::GStreamer].into_iter().chain(mediamtx).collect()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transport {
    Tcp,
    Udp,
    Tls,
}

impl Transport {
    pub const ALL: [Self; 3] = [Self::Tcp, Self::Udp, Self::Tls];
}

/// What a player asks for, and how.
#[derive(Clone, Debug)]
pub struct Watch {
    pub client: Client,
    pub transport: Transport,
    pub token: String,
    /// `SITE/CAMERA/STREAM`, with or without a query.
    pub path: String,
    /// Whether the stream must have sound.
    pub sound: bool,
    /// For `Range: clock=`, in whole seconds. Only MediaMTX sends it.
    pub range_from: Option<UnixMicros>,
}

impl Watch {
    /// With ffmpeg over TCP.
    pub fn new(token: &str, path: &str) -> Self {
        let (token, path) = (token.to_owned(), path.to_owned());
        Self {
            client: Client::Ffmpeg,
            transport: Transport::Tcp,
            token,
            path,
            sound: false,
            range_from: None,
        }
    }

    /// The same with each client, over each transport.
    pub fn in_every_way(&self) -> Vec<Self> {
        let ways = |client| Transport::ALL.map(|transport| Self { client, transport, ..self.clone() });
        Client::installed().into_iter().flat_map(ways).collect()
    }

    /// The same with each client, over a transport of its own.
    pub fn with_each_client(&self) -> Vec<Self> {
        let ways = Client::installed().into_iter().zip([Transport::Udp, Transport::Tls, Transport::Tcp]);
        ways.map(|(client, transport)| Self { client, transport, ..self.clone() }).collect()
    }
}

impl fmt::Display for Watch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let range = if self.range_from.is_some() { " with a range" } else { "" };
        write!(f, "{:?} over {:?} at {}{range}", self.client, self.transport, self.path)
    }
}

#[derive(Clone, Debug, Deserialize)]
pub struct Frame {
    /// As in a camera's log.
    pub sha256: String,
    pub arrived: UnixMicros,
    /// When the client would show it, from an arbitrary start.
    pub pts_us: i64,
    /// Its time according to sender reports. Only GStreamer tells it.
    pub reported: Option<UnixMicros>,
}

/// What a player has received so far.
#[derive(Clone, Debug, Default)]
pub struct Seen {
    pub video: Vec<Frame>,
    pub audio: Vec<Frame>,
    /// No player connects a second time.
    pub ended: bool,
    /// The client's warnings and errors.
    pub messages: String,
}

/// The camera's line for each frame that was seen.
#[derive(Clone, Debug)]
pub struct Matched {
    pub video: Vec<Sent>,
    pub audio: Vec<Sent>,
    /// Frames that are missing between those of one run of the camera.
    pub video_skipped: u64,
    pub audio_skipped: u64,
}

impl Seen {
    /// The longest wait for a video frame, after the first.
    pub fn longest_break(&self) -> Duration {
        self.video.windows(2).map(|pair| pair[1].arrived.since(pair[0].arrived)).max().unwrap_or_default()
    }

    /// Fails if a frame isn't the camera's, is repeated or is out of order. Read the log after the frames.
    pub fn compare(&self, log: &[Sent]) -> anyhow::Result<Matched> {
        let (video, audio) = (find(&self.video, log, "video")?, find(&self.audio, log, "audio")?);
        Ok(Matched { video_skipped: skipped(&video), audio_skipped: skipped(&audio), video, audio })
    }
}

fn find(frames: &[Frame], log: &[Sent], kind: &str) -> anyhow::Result<Vec<Sent>> {
    let mut by_hash: HashMap<&str, Vec<&Sent>> = HashMap::new();
    for sent in log.iter().filter(|sent| sent.t == kind) {
        by_hash.entry(&sent.sha256).or_default().push(sent);
    }
    let mut found: Vec<Sent> = Vec::new();
    for (index, frame) in frames.iter().enumerate() {
        let which = || format!("{kind} frame {index} of {}", frames.len());
        let equal = by_hash.get(frame.sha256.as_str());
        let equal = equal.with_context(|| format!("{} is not the camera's", which()))?;
        let last = found.last().map(|last| (last.run, last.n));
        let next = equal.iter().find(|sent| Some((sent.run, sent.n)) > last);
        let next = next.with_context(|| format!("{} is {:?}, and follows {last:?}", which(), equal[0]))?;
        found.push((*next).clone());
    }
    Ok(found)
}

fn skipped(sent: &[Sent]) -> u64 {
    sent.windows(2).filter(|pair| pair[0].run == pair[1].run).map(|pair| pair[1].n - pair[0].n - 1).sum()
}

/// Ends when it is dropped, and with the thread that started it.
pub struct Player {
    pub client: Client,
    name: String,
    _process: Process,
    dir: tempfile::TempDir,
}

impl Player {
    pub fn start(server: &RtspServer, watch: &Watch) -> anyhow::Result<Self> {
        let url = match watch.transport {
            Transport::Tls => server.tls_url(&watch.token, &watch.path)?,
            Transport::Tcp | Transport::Udp => server.url(&watch.token, &watch.path),
        };
        let mut arguments = vec![
            format!("{:?}", watch.client).to_lowercase(),
            format!("{:?}", watch.transport).to_lowercase(),
            url,
            format!("--authority={}", server.authority.display()),
        ];
        arguments.extend(watch.sound.then(|| "--sound".to_owned()));
        if watch.client == Client::MediaMtx {
            arguments.push(format!("--mediamtx={}", programs::tool("mediamtx")?.display()));
            arguments.extend(watch.range_from.map(|from| format!("--range-from={}", from.0 / 1_000_000)));
        } else {
            ensure!(watch.range_from.is_none(), "{:?} sends no range", watch.client);
        }
        Self::launch(watch.client, watch.to_string(), &arguments, server.namespace.as_deref())
    }

    pub fn start_all(server: &RtspServer, watches: &[Watch]) -> anyhow::Result<Vec<Self>> {
        watches.iter().map(|watch| Self::start(server, watch)).collect()
    }

    /// ffmpeg, with the video of an SDP file.
    pub fn of_sdp(file: &Path, namespace: Option<&str>) -> anyhow::Result<Self> {
        let file = file.display().to_string();
        Self::launch(
            Client::Ffmpeg,
            format!("ffmpeg with {file}"),
            &["ffmpeg".into(), "sdp".into(), file],
            namespace,
        )
    }

    fn launch(
        client: Client,
        name: String,
        arguments: &[String],
        namespace: Option<&str>,
    ) -> anyhow::Result<Self> {
        let dir = tempfile::Builder::new().prefix("holdfast-player-").tempdir().context("make a folder")?;
        let mut command = programs::python("tests/testbed/player.py")?;
        command.extend_from_slice(arguments);
        command.push(format!("--dir={}", dir.path().display()));
        let _process = Process::start("player", &command, namespace, &dir.path().join("output"))?;
        Ok(Self { client, name, _process, dir })
    }

    pub fn seen(&self) -> anyhow::Result<Seen> {
        let output = std::fs::read_to_string(self.dir.path().join("output"))?;
        let mut seen = Seen::default();
        for line in output.split_inclusive('\n').filter(|line| line.ends_with('\n')) {
            match line.split_once(' ') {
                Some(("video", frame)) => seen.video.push(serde_json::from_str(frame)?),
                Some(("audio", frame)) => seen.audio.push(serde_json::from_str(frame)?),
                _ if line == "ended\n" => seen.ended = true,
                _ => seen.messages += line,
            }
        }
        Ok(seen)
    }

    /// Fails at once if the player ends before `enough` holds.
    pub fn await_seen(&self, what: &str, mut enough: impl FnMut(&Seen) -> bool) -> anyhow::Result<Seen> {
        let mut seen = Seen::default();
        let waited = wait_until(what, PATIENCE, || {
            seen = self.seen()?;
            let is_enough = enough(&seen);
            ensure!(is_enough || !seen.ended, "it ended before {what}");
            Ok(is_enough)
        });
        let (video, audio) = (seen.video.len(), seen.audio.len());
        waited.with_context(|| {
            format!("{self} has {video} pictures and {audio} sounds, and said:\n{}", seen.messages)
        })?;
        Ok(seen)
    }

    pub fn await_video(&self, count: usize) -> anyhow::Result<Seen> {
        self.await_video_after(UnixMicros(0), count)
    }

    /// Counts the frames that arrive after `time`.
    pub fn await_video_after(&self, time: UnixMicros, count: usize) -> anyhow::Result<Seen> {
        self.await_seen(&format!("{count} pictures have arrived"), |seen| {
            seen.video.iter().filter(|frame| frame.arrived > time).count() >= count
        })
    }

    pub fn await_end(&self) -> anyhow::Result<Seen> {
        self.await_seen("the player ends", |seen| seen.ended)
    }
}

impl fmt::Display for Player {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

/// Runs `check` for every player, and fails with all that went wrong.
pub fn check_each(players: &[Player], check: impl Fn(&Player) -> anyhow::Result<()>) -> anyhow::Result<()> {
    let failure = |player| check(player).err().map(|error| format!("{player}: {error:#}"));
    let failures: Vec<_> = players.iter().filter_map(failure).collect();
    ensure!(failures.is_empty(), "{}", failures.join("\n"));
    Ok(())
}
