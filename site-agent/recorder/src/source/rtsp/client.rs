//! One RTSP connection: sends requests with the login, and reads what comes back.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use tokio::io::AsyncReadExt;
use url::Url;
use wire::version::USER_AGENT;

use super::error::RtspError;
use super::http_tunnel::HttpTunnel;
use super::login::{Challenge, Login};
use super::message::{Head, Message, Reader, Response};
use super::transport::{Route, write_all};
use crate::source::access::tunnel::ByteStream;
use crate::source::device::login::{AuthScheme, SessionLogin};

const READ_BYTES: usize = 32 << 10;
/// Of packets that come before the answer to PLAY.
const EARLY_BYTES_MAX: usize = 4 << 20;

pub(super) struct Request<'a> {
    pub(super) method: &'static str,
    pub(super) url: &'a Url,
    /// Each ends with a line break.
    pub(super) headers: &'a str,
}

pub(super) struct Client {
    pub(super) route: Route,
    pub(super) session: Option<String>,
    stream: Box<dyn ByteStream>,
    /// With it, `stream` is only read.
    http: Option<HttpTunnel>,
    reader: Reader,
    sequence: u32,
    /// How often the connection was replaced.
    reconnects: u32,
    login: Option<Login>,
    challenge: Option<Challenge>,
    /// Whether the camera has accepted the password.
    is_logged_in: bool,
    /// Whether requests go without the password, because it was refused in a running session.
    is_login_withheld: bool,
    /// Whether it has answered on this connection.
    has_answered: bool,
    early: VecDeque<(u8, Bytes)>,
}

impl Client {
    pub(super) async fn connect(route: Route, login: Option<Login>) -> Result<Self, RtspError> {
        Ok(Self {
            stream: route.open().await?,
            route,
            session: None,
            http: None,
            reader: Reader::default(),
            sequence: 0,
            reconnects: 0,
            login,
            challenge: None,
            is_logged_in: false,
            is_login_withheld: false,
            has_answered: false,
            early: VecDeque::new(),
        })
    }

    /// From now on, RTSP goes through the web server at the same address.
    pub(super) async fn change_to_http(&mut self, url: &Url) -> Result<(), RtspError> {
        self.http = Some(HttpTunnel::new(url));
        self.reconnect().await
    }

    /// Whether the camera has answered on this connection, or asked for a login on an earlier one.
    pub(super) fn has_spoken(&self) -> bool {
        self.has_answered || self.challenge.is_some()
    }

    pub(super) async fn reconnect(&mut self) -> Result<(), RtspError> {
        self.stream = match &mut self.http {
            Some(tunnel) => tunnel.open(&self.route, self.login.as_ref()).await?,
            None => self.route.open().await?,
        };
        (self.reader, self.has_answered) = (Reader::default(), false);
        self.reconnects = self.reconnects.wrapping_add(1);
        Ok(())
    }

    /// The answer, whatever its status. Logs in if the camera asks for that, and again if its nonce has expired.
    pub(super) async fn request(&mut self, request: &Request<'_>) -> Result<Response, RtspError> {
        let mut may_renew = true;
        loop {
            let connection = self.reconnects;
            let response = self.exchange(request).await?;
            // A web server gets the password only with a request that it understands.
            let is_web_server =
                response.head.is_http() && request.method == "DESCRIBE" && self.challenge.is_none();
            let Some(login) = self.login.as_ref().filter(|_| !is_web_server) else { return Ok(response) };
            let (attempt, has_sent_password) = (login.attempt.clone(), self.challenge.is_some());
            let challenge = (response.status == 401).then(|| Challenge::of(&response.head));
            match challenge {
                Some(challenge) if !has_sent_password => {
                    let challenge = challenge.map_err(|why| RtspError::Unsupported(why.to_owned()))?;
                    attempt.approve(challenge.scheme).await.map_err(RtspError::Denied)?;
                    self.challenge = Some(challenge);
                }
                Some(Ok(challenge))
                    if may_renew
                        && challenge.scheme == AuthScheme::Digest
                        && (self.is_logged_in || challenge.is_stale) =>
                {
                    (self.challenge, may_renew) = (Some(challenge), false);
                }
                // It keeps hanging up, as a full device does, and its nonces are valid for one connection only.
                Some(_) if self.is_logged_in && self.reconnects != connection => {
                    return Err(RtspError::Closed);
                }
                _ => {
                    self.is_logged_in |= has_sent_password && ![401, 403].contains(&response.status);
                    attempt.handle_response(response.status).await;
                    return Ok(response);
                }
            }
        }
    }

    /// Takes the new nonce from a 401 in mid-session. Returns whether a request is worth repeating.
    pub(super) fn renew_nonce(&mut self, head: &Head) -> bool {
        let Some(known) = self.challenge.as_mut().filter(|_| !self.is_login_withheld) else { return false };
        let is_new = |offered: &Challenge| offered.scheme == AuthScheme::Digest && !offered.repeats(known);
        Challenge::of(head).ok().filter(is_new).map(|offered| *known = offered).is_some()
    }

    /// Finds out whether the next request within the session carries the password. It waits for the requests of other sessions
    /// for at most `wait_max`.
    pub(super) fn turn_in_session(&mut self, wait_max: Duration) -> SessionLogin {
        let login = self.login.as_ref().filter(|_| self.challenge.is_some());
        let turn = login.map_or(SessionLogin::Send, |login| login.attempt.turn_in_session(wait_max));
        self.is_login_withheld = turn == SessionLogin::Withheld;
        turn
    }

    /// The camera has accepted a request within the session. Only a request for parameters shows that the password is right.
    pub(super) fn note_accepted(&self, method: &str) {
        self.sent_login()
            .iter()
            .for_each(|login| login.attempt.accepted_in_session(method.ends_with("PARAMETER")));
    }

    /// The camera has refused the login of a request within the session.
    pub(super) fn note_refused(&self) {
        self.sent_login().iter().for_each(|login| login.attempt.refused_in_session());
    }

    /// The login that requests carry at present.
    fn sent_login(&self) -> Option<&Login> {
        self.login.as_ref().filter(|_| self.challenge.is_some() && !self.is_login_withheld)
    }

    /// Whether packets can go within the connection. Within a POST, they make live555 misread the requests that follow.
    pub(super) fn carries_packets(&self) -> bool {
        self.http.is_none()
    }

    /// Some cameras close the connection after an answer, above all after a 401. Before there is a session, a new one will do.
    async fn exchange(&mut self, request: &Request<'_>) -> Result<Response, RtspError> {
        match self.exchange_once(request).await {
            Err(RtspError::Closed | RtspError::Broken(_)) if self.has_answered && self.session.is_none() => {
                self.reconnect().await?;
                self.exchange_once(request).await
            }
            done => done,
        }
    }

    /// Only one request is under way, so the next answer is taken, whichever `CSeq` it has.
    async fn exchange_once(&mut self, request: &Request<'_>) -> Result<Response, RtspError> {
        self.send(request).await?;
        let mut early_bytes = 0;
        loop {
            match self.read().await? {
                Message::Response(response) if response.status < 200 => {}
                Message::Response(response) => {
                    self.has_answered = true;
                    return Ok(response);
                }
                Message::Packet { channel, bytes }
                    if request.method == "PLAY" && early_bytes < EARLY_BYTES_MAX =>
                {
                    early_bytes += bytes.len();
                    self.early.push_back((channel, Bytes::copy_from_slice(&bytes)));
                }
                Message::Packet { .. } | Message::Request(_) => {}
            }
        }
    }

    /// Returns the request's `CSeq`.
    pub(super) async fn send(
        &mut self,
        Request { method, url, headers }: &Request<'_>,
    ) -> Result<u32, RtspError> {
        self.sequence = self.sequence.wrapping_add(1);
        let mut text = format!(
            "{method} {url} RTSP/1.0\r\nCSeq: {}\r\nUser-Agent: {USER_AGENT}\r\n{headers}",
            self.sequence
        );
        if let Some(session) = &self.session {
            text += &format!("Session: {session}\r\n");
        }
        if let (Some(login), Some(challenge), false) =
            (&self.login, &mut self.challenge, self.is_login_withheld)
        {
            text += &login.header(challenge, method, url.as_str())?;
        }
        self.write(&(text + "\r\n")).await?;
        Ok(self.sequence)
    }

    pub(super) async fn write(&mut self, text: &str) -> Result<(), RtspError> {
        self.route.transcript.sent(text);
        self.write_bytes(text.as_bytes()).await
    }

    pub(super) async fn send_packet(&mut self, channel: u8, packet: &[u8]) -> Result<(), RtspError> {
        let [high, low] = (packet.len() as u16).to_be_bytes();
        let framed = [&[b'$', channel, high, low][..], packet].concat();
        self.write_bytes(&framed).await
    }

    async fn write_bytes(&mut self, bytes: &[u8]) -> Result<(), RtspError> {
        match &mut self.http {
            Some(tunnel) => tunnel.write(&self.route, self.login.as_ref(), bytes).await,
            None => write_all(&mut self.stream, bytes).await,
        }
    }

    /// A message that is here already.
    pub(super) fn buffered(&mut self) -> Option<Message> {
        let early = self.early.pop_front().map(|(channel, bytes)| Message::Packet { channel, bytes });
        early.or_else(|| self.next_message())
    }

    fn next_message(&mut self) -> Option<Message> {
        self.reader.next().inspect(|message| match message {
            Message::Response(Response { head, body, .. }) => self.route.transcript.received(&head.0, body),
            Message::Request(head) => self.route.transcript.received(&head.0, ""),
            Message::Packet { .. } => {}
        })
    }

    /// Waits for more bytes. Cancel safe.
    pub(super) async fn fill(&mut self) -> Result<(), RtspError> {
        self.reader.buffer.reserve(READ_BYTES);
        match self.stream.read_buf(&mut self.reader.buffer).await {
            Ok(0) => Err(RtspError::Closed),
            Ok(_) => Ok(()),
            Err(error) if error.kind() == std::io::ErrorKind::UnexpectedEof => Err(RtspError::Closed), // in TLS
            Err(error) => Err(RtspError::Broken(error)),
        }
    }

    pub(super) async fn read(&mut self) -> Result<Message, RtspError> {
        loop {
            match self.next_message() {
                Some(message) => return Ok(message),
                None => self.fill().await?,
            }
        }
    }
}
