//! Opens and closes the tunnel of a connection, and switches its socket, as [`CarrierChoice`],
//! [`SpeedContest`] and [`PortChoice`] decide.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::FutureExt;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::choice::{CarrierChoice, Step, Traffic};
use super::contest::SpeedContest;
use super::port_choice::{PortChoice, PortStep};
use super::socket::Routing;
use crate::clock;
use crate::transport::carrier::Carrier;
use crate::transport::refusal::explain_io;
use crate::transport::runtime::QuicHandle;
use crate::transport::tcp::{TcpError, TunnelDialer};
use crate::transport::tunnel::{self, Outbox};

const TICK: Duration = Duration::from_millis(250);
const OPEN_TIMEOUT: Duration = Duration::from_secs(5);
const UDP_BLOCKED: &str = "UDP doesn't get through";

/// An open tunnel. It is closed when this is dropped.
pub(super) struct Tunnel {
    pub(super) outbox: Arc<Outbox>,
    /// How long it took to open: two round trips, or more.
    pub(super) setup: Duration,
    task: JoinSet<String>,
}

impl Tunnel {
    pub(super) async fn open(
        tcp: &TunnelDialer,
        routing: &Routing,
        quic: &QuicHandle,
        timeout: Duration,
    ) -> Result<Self, String> {
        let began = clock::now();
        let stream = tcp.open(timeout).await.map_err(|error| why_not_open(&error))?;
        let (outbox, mut task) = (Arc::<Outbox>::default(), JoinSet::new());
        let (ends, sent, inbox) = (routing.ends, outbox.clone(), routing.inbox_sender.clone());
        let carry = async move { explain_io(&tunnel::carry(stream, ends, &sent, &[inbox]).await) };
        task.spawn_on(carry, quic.threads());
        Ok(Self { outbox, setup: began.elapsed(), task })
    }

    /// Returns why it has ended.
    pub(super) async fn ended(&mut self) -> String {
        self.task.join_next().await.and_then(Result::ok).unwrap_or_default()
    }
}

fn why_not_open(error: &TcpError) -> String {
    use rustls::AlertDescription::NoApplicationProtocol;
    match error {
        TcpError::Timeout { .. } => "no answer".to_owned(),
        TcpError::Io { error, .. } => match error.get_ref().and_then(|inner| inner.downcast_ref()) {
            Some(rustls::Error::AlertReceived(NoApplicationProtocol)) => {
                "this version of the hub takes only heartbeats there, so update it".to_owned()
            }
            _ => explain_io(error),
        },
        TcpError::Names { source, .. } => source.to_string(),
        TcpError::Proxy { why, direct: None } => why.clone(),
        TcpError::Proxy { why, direct: Some(direct) } => {
            format!("{why}; without the proxy: {}", why_not_open(direct))
        }
    }
}

pub(super) struct Monitor {
    routing: Arc<Routing>,
    tcp: TunnelDialer,
    quic: QuicHandle,
    choice: CarrierChoice,
    contest: SpeedContest,
    ports: PortChoice,
    /// Why the carrier was last changed, for the log.
    reason: &'static str,
    tunnel: Option<Tunnel>,
    opening: JoinSet<Result<Tunnel, String>>,
    shown: watch::Sender<Carrier>,
}

impl Monitor {
    /// `tunnel` is the one in use, if any. `ceiling` is the connection's, in bytes per second.
    pub(super) fn new(
        routing: Arc<Routing>,
        tcp: TunnelDialer,
        quic: QuicHandle,
        tunnel: Option<Tunnel>,
        ceiling: Option<f64>,
    ) -> (Self, watch::Receiver<Carrier>) {
        let choice = CarrierChoice::new(clock::now(), tunnel.as_ref().map(|tunnel| tunnel.setup));
        let (shown, carrier) = watch::channel(choice.carrier());
        let contest = SpeedContest::new(clock::now(), ceiling);
        let ports = PortChoice::new(clock::now());
        let reason = if routing.forced.is_some() { "it is configured" } else { UDP_BLOCKED };
        (
            Self {
                routing,
                tcp,
                quic,
                choice,
                contest,
                ports,
                reason,
                tunnel,
                opening: JoinSet::new(),
                shown,
            },
            carrier,
        )
    }

    pub(super) async fn run(mut self) -> Infallible {
        if self.choice.carrier() == Carrier::Tcp {
            self.log(Carrier::Tcp);
        }
        loop {
            tokio::time::sleep(TICK).await;
            self.follow_tunnel();
            let (traffic, carrier) = (self.routing.take_traffic(), self.choice.carrier());
            if traffic.heard && *self.shown.borrow() != carrier {
                self.shown.send_replace(carrier);
                self.log(carrier);
            }
            self.decide(clock::now(), traffic);
        }
    }

    fn decide(&mut self, now: Instant, traffic: Traffic) {
        let (before, progress) = (self.choice.carrier(), self.routing.delivery.take_progress());
        let forced = self.routing.forced;
        let wished = forced.or_else(|| self.contest.update(now, before, progress));
        let is_on_udp = before == Carrier::Udp && wished != Some(Carrier::Tcp);
        if let Some(step) = self.ports.update(now, is_on_udp, progress, traffic.probe_answered) {
            self.take_port_step(step);
        }
        self.choice.wish(wished);
        let Some(step) = self.choice.update(now, traffic) else { return };
        self.take(step);
        let after = self.choice.carrier();
        if after == before || forced.is_some() {
            return;
        }
        self.reason = if wished == Some(after) {
            self.routing.delivery.note_new_way();
            "the other way falls behind"
        } else if after == Carrier::Tcp {
            UDP_BLOCKED
        } else {
            "UDP gets through"
        };
    }

    fn follow_tunnel(&mut self) {
        let lost = match self.opening.try_join_next() {
            Some(Ok(Ok(tunnel))) => {
                self.choice.tunnel_opened(clock::now(), tunnel.setup);
                self.tunnel = Some(tunnel);
                None
            }
            Some(Ok(Err(why))) => Some(why),
            Some(Err(error)) => Some(error.to_string()),
            None => self.tunnel.as_mut().and_then(|tunnel| tunnel.ended().now_or_never()),
        };
        if let Some(why) = lost {
            tracing::debug!(hub = %self.routing.hub, why, "no tunnel over TCP");
            self.choice.tunnel_lost(clock::now());
            self.take(Step::CloseTunnel);
        }
    }

    fn take(&mut self, step: Step) {
        match step {
            Step::OpenTunnel => {
                let (tcp, routing, quic) = (self.tcp.clone(), self.routing.clone(), self.quic.clone());
                self.opening.spawn(async move { Tunnel::open(&tcp, &routing, &quic, OPEN_TIMEOUT).await });
            }
            Step::UseTunnel => {
                self.routing.send_through(self.tunnel.as_ref().map(|tunnel| tunnel.outbox.clone()));
            }
            Step::UseUdp => self.routing.send_through(None),
            Step::CloseTunnel => {
                self.tunnel = None;
                self.routing.send_through(None);
            }
            Step::ProbeUdp => self.routing.probe_udp(&*self.routing.udp.used()),
        }
    }

    fn take_port_step(&self, step: PortStep) {
        tracing::debug!(hub = %self.routing.hub, ?step, "trying a new UDP port, since the line is too thin");
        match step {
            PortStep::Open => self.routing.udp.renew_other(),
            PortStep::Probe => {
                if let Some(other) = self.routing.udp.other() {
                    self.routing.probe_udp(&*other);
                }
            }
            PortStep::Move | PortStep::MoveBack => self.routing.udp.swap(),
        }
    }

    fn log(&self, carrier: Carrier) {
        let hub = self.routing.hub;
        tracing::info!(%hub, "using {carrier} to reach the hub, because {}", self.reason);
    }
}
