//! Answers that don't end: live pictures and events.

use std::io::{BufRead, BufReader, Read};
use std::net::TcpStream;

use anyhow::{Context, bail, ensure};
use holdfast_tests::cluster::CAMERA;
use serde_json::json;
use testbed::rig::Daemon;
use tungstenite::Message;
use tungstenite::client::IntoClientRequest;

use super::findings::{Findings, SETTLING};
use super::stage::Stage;
use crate::ask::{self, SILENCE, at_once};

/// More than a viewer gets at once from the last keyframe on, so some were recorded while it watched.
const FRAGMENTS: usize = 4;
/// The tile and a time, before the MP4 in a message of the WebSocket.
const TILE_HEADER_BYTES: usize = 12;

/// Each of `nodes` shows the cameras of `sites`, as an MP4 and in a WebSocket.
pub(super) fn check_live(stage: &Stage, nodes: &[&Daemon], sites: &[usize], findings: &Findings) {
    let views: Vec<_> = nodes.iter().flat_map(|node| sites.iter().map(move |site| (*node, *site))).collect();
    at_once(&views, |(node, site)| findings.check("live sends pictures", || watch_file(stage, node, *site)));
    at_once(nodes, |node| {
        let watch = || watch_socket(stage, node, sites).with_context(|| format!("{}: GET /live", node.name));
        findings.check("the WebSocket sends pictures", watch)
    });
}

fn watch_file(stage: &Stage, node: &Daemon, site: usize) -> anyhow::Result<()> {
    let mut live = ask::open(node, &format!("{}/live.mp4", stage.camera_path(site)))?.succeeded()?;
    let (mut video, mut buffer) = (Vec::new(), [0; 16_384]);
    while fragments(&video) < FRAGMENTS {
        let read = live.body.read(&mut buffer).with_context(|| live.request.clone())?;
        ensure!(read > 0, "{} ended after {} bytes", live.request, video.len());
        video.extend(&buffer[..read]);
    }
    Ok(())
}

fn watch_socket(stage: &Stage, node: &Daemon, sites: &[usize]) -> anyhow::Result<()> {
    let stream = node.beside_api(|| Ok(TcpStream::connect(node.http())?))?;
    stream.set_read_timeout(Some(SILENCE))?;
    let mut request = format!("ws://{}/api/v1/live", node.http()).into_client_request()?;
    request.headers_mut().insert("authorization", format!("Bearer {}", ask::own_token(node)?).parse()?);
    let (mut socket, _) = tungstenite::client(request, stream)?;
    for (tile, site) in sites.iter().enumerate() {
        let watch =
            json!({ "type": "watch", "tile": tile, "site": stage.sites[*site].name, "camera": CAMERA });
        socket.send(Message::text(watch.to_string()))?;
    }
    let (began, mut tiles, mut events) = (wire::clock::now(), vec![Vec::new(); sites.len()], Vec::new());
    while let Some(tile) = tiles.iter().position(|video| fragments(video) < FRAGMENTS) {
        let lacking =
            || format!("no pictures of {}; the events were {events:?}", stage.sites[sites[tile]].name);
        ensure!(began.elapsed() < SILENCE, lacking());
        match socket.read().with_context(lacking)? {
            Message::Binary(bytes) => {
                let (header, video) =
                    bytes.split_first_chunk::<TILE_HEADER_BYTES>().context("a short message")?;
                tiles.get_mut(usize::from(header[3])).context("an unknown tile")?.extend(video);
            }
            Message::Text(event) => events.push(event.to_string()),
            _ => {}
        }
    }
    Ok(())
}

fn fragments(video: &[u8]) -> usize {
    video.windows(4).filter(|name| name == b"moof").count()
}

/// A node's stream of changes.
pub(super) struct Changes {
    lines: BufReader<Box<dyn Read + Send>>,
    request: String,
}

impl Changes {
    /// Whatever changes after this has returned is in the stream.
    pub(super) fn follow(node: &Daemon) -> anyhow::Result<Self> {
        let opened = ask::open(node, "/changes")?.succeeded()?;
        Self { lines: BufReader::new(opened.body), request: opened.request }.await_text("ready")
    }

    /// Reads on until a line contains `text`.
    pub(super) fn await_text(mut self, text: &str) -> anyhow::Result<Self> {
        let (began, mut seen) = (wire::clock::now(), String::new());
        while !seen.contains(text) {
            if began.elapsed() > SETTLING || self.lines.read_line(&mut seen).unwrap_or(0) == 0 {
                bail!("{} sent no {text}, only {seen:?}", self.request);
            }
        }
        Ok(self)
    }
}
