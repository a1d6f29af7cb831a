//! One client: answers its requests, and sends its session's frames between them.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rtsp_types::{StatusCode, headers};
use serve::Viewer;
use service::config::Secret;
use tokio::time::MissedTickBehavior;
use tokio_util::sync::CancellationToken;

use crate::delivery::Delivery;
use crate::link::Link;
use crate::lobby::{Lobby, Ticket};
use crate::request::{Action, Incoming, Request, Target};
use crate::response::{Answer, METHODS, Refusal};
use crate::rtp::{Packetizer, Packets};
use crate::session::{Context, Session, Subject, View};
use crate::udp::{Ends, Ports};

/// How long a connection may be without a session.
pub(crate) const LOBBY_TIME_MAX: Duration = Duration::from_secs(15);
/// What clients are told. Some send their keep-alive only when it is over, hence the grace.
const SESSION_TIMEOUT: Duration = Duration::from_secs(60);
const TIMEOUT_GRACE: Duration = Duration::from_secs(10);
/// Between sender reports, and between looks at the time-outs.
const TICK: Duration = Duration::from_secs(2);
/// BYE has another port than the last frames. ffmpeg reads that first, and would stop without them.
const BEFORE_UDP_GOODBYE: Duration = Duration::from_millis(500);
/// After BYE, a player may show its last frames and send `TEARDOWN`. Others only notice that the connection closes.
const AFTER_GOODBYE: Duration = Duration::from_secs(2);
const CLOSING_MAX: Duration = Duration::from_secs(1);
const FAILED_SIGN_INS_MAX: u32 = 3;

/// What the connections of one listener share.
pub(crate) struct Entrance {
    pub(crate) context: Arc<Context>,
    pub(crate) lobby: Lobby,
    /// `None` with TLS.
    pub(crate) ports: Option<Arc<Ports>>,
    /// Other machines can read what is sent.
    pub(crate) is_exposed: bool,
}

pub(crate) struct Connection {
    entrance: Arc<Entrance>,
    link: Link,
    ends: Ends,
    stop: CancellationToken,
    /// Many clients send their login only once.
    viewer: Option<Viewer>,
    failed_sign_ins: u32,
    session: Option<Session>,
    /// Held while there is no session.
    ticket: Option<Ticket>,
    deadline: Instant,
}

enum Event {
    Received(Result<Option<Incoming>, Refusal>),
    Due(Result<Vec<Packets>, String>),
    Tick,
}

impl Connection {
    pub(crate) fn new(
        entrance: Arc<Entrance>,
        link: Link,
        ends: Ends,
        ticket: Ticket,
        stop: CancellationToken,
    ) -> Self {
        let deadline = wire::clock::now() + LOBBY_TIME_MAX;
        Self {
            entrance,
            link,
            ends,
            stop,
            viewer: None,
            failed_sign_ins: 0,
            session: None,
            ticket: Some(ticket),
            deadline,
        }
    }

    pub(crate) async fn run(mut self) {
        let stop = self.stop.clone();
        if let Some(Err(error)) = stop.run_until_cancelled(self.converse()).await {
            tracing::debug!(client = %self.ends.client, %error, "an RTSP connection has failed");
        }
        let close = async {
            if let Some(session) = self.session.as_ref().filter(|session| session.is_playing()) {
                session.report(&mut self.link, Packetizer::goodbye).await?;
            }
            self.link.close().await
        };
        let _ = tokio::time::timeout(CLOSING_MAX, close).await;
    }

    async fn converse(&mut self) -> io::Result<()> {
        let mut ticks = tokio::time::interval(TICK);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        while self.failed_sign_ins < FAILED_SIGN_INS_MAX && (self.session.is_some() || self.ticket.is_some())
        {
            let due = async {
                match &mut self.session {
                    Some(session) => session.due_frames().await,
                    None => std::future::pending().await,
                }
            };
            let event = tokio::select! {
                received = self.link.next() => Event::Received(received),
                due = due => Event::Due(due),
                _ = ticks.tick() => Event::Tick,
            };
            match (event, &mut self.session) {
                (Event::Received(Ok(None)), _) => break,
                (Event::Received(Err(refusal)), _) => {
                    return self.link.write(&[Answer::from(refusal).encode(None)]).await;
                }
                (Event::Received(Ok(Some(incoming))), _) => {
                    if let Incoming::Request(request) = incoming {
                        // Boxed, since it is large and rare, and every connection would carry its size.
                        Box::pin(self.answer(*request)).await?;
                    }
                    self.note_life();
                }
                (Event::Due(Ok(frames)), Some(session)) => session.send(&mut self.link, frames).await?,
                (Event::Due(Err(reason)), _) => return self.say_goodbye(&reason).await,
                (Event::Due(Ok(_)), None) => {}
                (Event::Tick, _) => {
                    if !self.is_alive().await? {
                        return Err(io::Error::new(io::ErrorKind::TimedOut, "the client has been silent"));
                    }
                }
            }
        }
        Ok(())
    }

    fn note_life(&mut self) {
        if self.session.is_some() {
            self.deadline = wire::clock::now() + SESSION_TIMEOUT + TIMEOUT_GRACE;
        }
    }

    /// Sends the sender reports that keep the client waiting through a break.
    async fn is_alive(&mut self) -> io::Result<bool> {
        if let Some(session) = &self.session {
            if session.is_playing() {
                session.report(&mut self.link, Packetizer::report).await?;
            }
            // Some recorders never send a keep-alive over TCP. That they take the video is enough.
            if session.delivery.was_heard() || (session.is_playing() && !session.delivery.uses_udp()) {
                self.note_life();
            }
        }
        Ok(wire::clock::now() < self.deadline)
    }

    async fn say_goodbye(&mut self, reason: &str) -> io::Result<()> {
        let Some(session) = &mut self.session else { return Ok(()) };
        let Subject { site, stream, .. } = session.subject();
        tracing::info!(client = %self.ends.client, %site, %stream, reason, "an RTSP session has reached its end");
        session.pause();
        if session.delivery.uses_udp() {
            tokio::time::sleep(BEFORE_UDP_GOODBYE).await;
        }
        session.report(&mut self.link, Packetizer::goodbye).await?;
        let until_teardown = async {
            while let Ok(Some(incoming)) = self.link.next().await {
                let Incoming::Request(request) = incoming else { continue };
                let answer = match request.action {
                    Ok(Action::Teardown | Action::Pause | Action::KeepAlive | Action::Options) => {
                        Answer::ok()
                    }
                    _ => Refusal::new(StatusCode::SessionNotFound, reason).into(),
                };
                self.link.write(&[answer.encode(Some(request.sequence))]).await?;
            }
            Ok(())
        };
        tokio::time::timeout(AFTER_GOODBYE, until_teardown).await.unwrap_or(Ok(()))
    }

    async fn answer(&mut self, request: Request) -> io::Result<()> {
        let sequence = request.sequence;
        let mut answer = self.carry_out(request).await.unwrap_or_else(|refusal| {
            tracing::debug!(client = %self.ends.client, reason = refusal.reason, "refusing an RTSP request");
            refusal.into()
        });
        if let Some(session) = self.session.as_ref().filter(|session| session.is_set_up()) {
            answer = answer
                .with(headers::SESSION, format!("{};timeout={}", session.id, SESSION_TIMEOUT.as_secs()));
        }
        self.link.write(&[answer.encode(Some(sequence))]).await
    }

    async fn carry_out(&mut self, request: Request) -> Result<Answer, Refusal> {
        let Request { session: id, token, action, .. } = request;
        let action = action?;
        let is_known = id.is_none_or(|id| self.session.as_ref().is_some_and(|session| session.id == id));
        match action {
            Action::Options => Ok(Answer::ok().with(headers::PUBLIC, METHODS)),
            Action::Describe(target) => Ok(self.session_for(&target, token, false).await?.describe(&target)),
            _ if !is_known => Err(Refusal::new(
                StatusCode::SessionNotFound,
                "a session lasts only as long as its connection",
            )),
            Action::KeepAlive => Ok(Answer::ok()),
            Action::Setup { target, transports } => {
                self.session_for(&target, token, true).await?.set_up(&target, &transports)
            }
            Action::Play { range, has_scale } => {
                let answer = self.set_up_session()?.play(range).await?;
                Ok(if has_scale { answer.with(headers::SCALE, "1.0") } else { answer })
            }
            Action::Pause => {
                self.set_up_session()?.pause();
                Ok(Answer::ok())
            }
            Action::Teardown => {
                self.end_session();
                Ok(Answer::ok())
            }
        }
    }

    fn set_up_session(&mut self) -> Result<&mut Session, Refusal> {
        let session = self.session.as_mut().filter(|session| session.is_set_up());
        session.ok_or_else(|| Refusal::new(StatusCode::MethodNotValidInThisState, "send SETUP first"))
    }

    /// The connection stays, since ffmpeg uses it again when it changes from UDP to TCP.
    fn end_session(&mut self) {
        if self.session.take().is_some() {
            self.ticket = self.entrance.lobby.enter(self.ends.client.ip());
            self.deadline = wire::clock::now() + LOBBY_TIME_MAX;
        }
    }

    /// The present session if it is about this target, or else a new one.
    async fn session_for(
        &mut self,
        target: &Target,
        token: Option<Secret>,
        is_setup: bool,
    ) -> Result<&mut Session, Refusal> {
        let viewer = self.sign_in(token).await?;
        let (site, stream) =
            viewer.find(target.site.as_str(), &target.camera, target.stream.as_deref()).await?;
        let mut subject = Subject { site, stream, period: target.period };
        if let Some(session) = &self.session {
            // A client may drop the query when it makes a track's URL.
            subject.period = subject.period.or(session.subject().period.filter(|_| is_setup));
            if *session.subject() != subject {
                if session.is_set_up() {
                    let reason = "a connection plays one stream at a time: open another";
                    return Err(Refusal::new(StatusCode::MethodNotValidInThisState, reason));
                }
                subject.period = target.period;
                self.end_session();
            }
        }
        let session = match self.session.take() {
            Some(session) => session,
            None => {
                let view =
                    View { context: self.entrance.context.clone(), viewer, subject, stop: self.stop.clone() };
                Session::open(view, Delivery::new(self.ends, self.entrance.ports.clone())).await?
            }
        };
        self.ticket = None;
        Ok(self.session.insert(session))
    }

    async fn sign_in(&mut self, token: Option<Secret>) -> Result<Viewer, Refusal> {
        let Some(token) = token else {
            let reason =
                "sign in with Basic authentication: the user is `token`, and the password is a token";
            return self.viewer.clone().ok_or_else(|| Refusal::new(StatusCode::Unauthorized, reason));
        };
        self.failed_sign_ins += 1;
        let viewer = self.entrance.context.viewing.sign_in(token.reveal(), self.ends.client.ip()).await?;
        if self.entrance.is_exposed {
            viewer.accept_plain_text().await?;
        }
        self.failed_sign_ins -= 1;
        Ok(self.viewer.insert(viewer).clone())
    }
}
