//! The RTSP requests that recording one stream needs.
//!
//! The recorder's list allows one path. All other paths, and all sessions, must have been named by the camera in
//! its answers. So a node can't reach the camera's other streams, its recordings, or the recorder's session.
//!
//! A replay has a filter of its own, for the path of the listed recording.

use std::collections::VecDeque;

use input::url::{ControlUrls, SPELLINGS_MAX};
use url::Url;
use wire::SiteId;
use wire::gateway::UrlPathHash;

use super::Verdict;
use super::request::Request;
use super::response::Response;
use super::values::{is_authority, is_authorization, is_number};
use crate::refusal::Refusal;

const SESSIONS_MAX: usize = 16;
const CONTROLS_MAX: usize = 15;
const PATHS_MAX: usize = (CONTROLS_MAX + 2) * SPELLINGS_MAX;
const REMEMBERED_BYTES_MAX: usize = 1024;
const REQUIRE_REPLAY: &str = "Require: onvif-replay\r\n";

/// Shared by a node's tunnels to one stream, since TEARDOWN may come on a new connection.
pub struct RtspFilter {
    site: SiteId,
    listed_path: UrlPathHash,
    is_for_replay: bool,
    described: Option<Url>,
    paths: VecDeque<String>,
    sessions: VecDeque<String>,
}

impl RtspFilter {
    pub fn new(site: SiteId, listed_path: UrlPathHash) -> Self {
        Self {
            site,
            listed_path,
            is_for_replay: false,
            described: None,
            paths: VecDeque::new(),
            sessions: VecDeque::new(),
        }
    }

    pub fn for_replay(site: SiteId, listed_path: UrlPathHash) -> Self {
        Self { is_for_replay: true, ..Self::new(site, listed_path) }
    }

    pub fn check(&mut self, request: &Request<'_>) -> Result<Verdict, Refusal> {
        let mut head = start_request(request)?;
        let is_own_session = |id: &str| self.sessions.iter().any(|known| known == id);
        if request.method == "TEARDOWN" && !request.header("Session").is_some_and(is_own_session) {
            // An honest node asks for this after the gateway has restarted.
            let sequence = request.required("CSeq", is_number)?;
            return Ok(Verdict::Reply(format!("RTSP/1.0 454 Session Not Found\r\n{sequence}\r\n")));
        }
        self.check_target(request)?;
        // The login comes last, so that nothing in it is found before a checked header.
        let end =
            request.optional("Authorization", |value| is_authorization(value, request.target))? + "\r\n";
        match request.method {
            "DESCRIBE" => {
                self.described = Url::parse(request.target).ok();
                head += "Accept: application/sdp\r\n";
            }
            "SETUP" => {
                head += &request.optional("Session", is_own_session)?;
                head += &request.required("Transport", is_interleaved)?;
                if self.is_for_replay {
                    head += REQUIRE_REPLAY;
                }
                return Ok(Verdict::Setup(head + &end));
            }
            "PLAY" if self.is_for_replay => {
                head += &request.required("Session", is_own_session)?;
                head += &request.required("Range", is_period)?;
                return Ok(Verdict::Play(head + REQUIRE_REPLAY + "Rate-Control: no\r\n" + &end));
            }
            "PLAY" => {
                head += &request.required("Session", is_own_session)?;
                head += &request
                    .optional("Range", |range| matches!(range, "npt=0.000-" | "npt=0-" | "npt=now-"))?;
                return Ok(Verdict::Play(head + &end));
            }
            "OPTIONS" => head += &request.optional("Session", is_own_session)?,
            // Without a body, the first two only keep the session alive.
            "GET_PARAMETER" | "SET_PARAMETER" | "TEARDOWN" => {
                head += &request.required("Session", is_own_session)?
            }
            method => return Err(Refusal::forbidden_request(format!("recording doesn't need {method}"))),
        }
        Ok(Verdict::Forward(head + &end))
    }

    fn check_target(&self, request: &Request<'_>) -> Result<(), Refusal> {
        let is_allowed = path_of(request.target).is_some_and(|path| {
            UrlPathHash::new(&self.site, path) == self.listed_path
                || (request.method != "DESCRIBE" && self.paths.iter().any(|known| known == path))
        });
        if is_allowed || is_probe(request) {
            return Ok(());
        }
        Err(Refusal::forbidden_request(format!("{} for a URL that isn't this stream's", request.method)))
    }

    /// Learns the paths and the session that the camera names.
    pub fn handle_response(&mut self, response: &Response) {
        let Some(described) = self.described.as_ref().filter(|_| response.is_success()) else { return };
        if let Some(session) = response.header("Session").and_then(|value| value.split(';').next()) {
            remember(&mut self.sessions, session.trim(), SESSIONS_MAX);
        }
        if response.body.is_empty() {
            return;
        }
        let base = response.header("Content-Base").or(response.header("Content-Location"));
        let lines = response.body.lines().map(str::trim);
        let session = lines.clone().take_while(|line| !line.starts_with("m=")).filter_map(control).last();
        let urls = ControlUrls::new(described, base, session);
        let tracks = lines.filter_map(control).take(CONTROLS_MAX).flat_map(|name| urls.of_track(Some(name)));
        for url in tracks.chain(urls.of_session()).chain(urls.of_track(None)) {
            if let Some(path) = path_of(url.as_str()) {
                remember(&mut self.paths, path, PATHS_MAX);
            }
        }
    }
}

/// A probe only asks whether the camera answers, without a login.
pub fn check_probe(request: &Request<'_>) -> Result<Verdict, Refusal> {
    let head = start_request(request)?;
    if !is_probe(request) {
        return Err(Refusal::forbidden_request("a probe may only be OPTIONS for the whole camera"));
    }
    Ok(Verdict::Forward(head + "\r\n"))
}

fn is_probe(request: &Request<'_>) -> bool {
    request.method == "OPTIONS"
        && (request.target == "*" || matches!(path_of(request.target), Some("" | "/")))
}

fn start_request(request: &Request<'_>) -> Result<String, Refusal> {
    let Request { method, target, .. } = request;
    if request.version != "RTSP/1.0" {
        return Err(Refusal::forbidden_request("only RTSP may be sent to a camera's RTSP port"));
    }
    if !request.body.is_empty() {
        return Err(Refusal::forbidden_request(format!("{method} may not have a body")));
    }
    let sequence = request.required("CSeq", is_number)?;
    Ok(format!("{method} {target} RTSP/1.0\r\n{sequence}User-Agent: holdfast-gateway\r\n"))
}

/// Everything after the host and port, not normalized.
fn path_of(url: &str) -> Option<&str> {
    let rest = url.strip_prefix("rtsp://").or_else(|| url.strip_prefix("rtsps://"))?;
    let (authority, path) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
    is_authority(authority).then_some(path)
}

fn control(line: &str) -> Option<&str> {
    line.strip_prefix("a=control:").map(str::trim)
}

/// With any other transport, a node could have the camera send packets to an address of its choice.
fn is_interleaved(transport: &str) -> bool {
    let channels =
        transport.strip_prefix("RTP/AVP/TCP;unicast;interleaved=").and_then(|pair| pair.split_once('-'));
    let is_channel = |text: &str| is_number(text) && text.parse::<u8>().is_ok();
    channels.is_some_and(|(rtp, rtcp)| is_channel(rtp) && is_channel(rtcp))
}

/// Such as `clock=20260101T120000Z-20260101T120100Z`.
fn is_period(range: &str) -> bool {
    let shape: String = range.chars().map(|sign| if sign.is_ascii_digit() { '0' } else { sign }).collect();
    shape == "clock=00000000T000000Z-00000000T000000Z"
}

fn remember(recent: &mut VecDeque<String>, value: &str, most: usize) {
    if value.len() <= REMEMBERED_BYTES_MAX {
        recent.retain(|known| known != value);
        recent.truncate(most - 1);
        recent.push_front(value.to_owned());
    }
}
