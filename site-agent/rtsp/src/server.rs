//! The listeners.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use serve::{ReloadingCertificate, Viewing};
use socket2::SockRef;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;

use crate::connection::{Connection, Entrance, LOBBY_TIME_MAX};
use crate::link::Link;
use crate::lobby::{Lobby, Ticket};
use crate::metrics::Metrics;
use crate::session::{Context, session_places};
use crate::settings::{Settings, is_local};
use crate::source::Broadcasts;
use crate::udp::{Ends, Ports};

/// What the kernel may queue for one client. Otherwise a slow one would hold megabytes, and see old pictures.
const UNSENT_BYTES_MAX: u32 = 256 << 10;
/// When the process has no file descriptor left, for example.
const AFTER_FAILED_ACCEPT: Duration = Duration::from_millis(200);

pub struct Server {
    plain: Option<TcpListener>,
    tls: Option<TcpListener>,
    ports: Option<Arc<Ports>>,
    sessions_max: usize,
    metrics: Metrics,
}

impl Server {
    pub async fn bind(settings: &Settings) -> anyhow::Result<Self> {
        let ports = settings.listen.map(|listen| Ports::bind(listen, settings.udp_port));
        let ports = ports.transpose().context("can't open the UDP ports for RTSP; see rtsp.udp_port");
        Ok(Self {
            plain: listen("rtsp.listen", settings.listen).await?,
            tls: listen("rtsp.tls_listen", settings.tls_listen).await?,
            ports: ports?.map(Arc::new),
            sessions_max: settings.sessions_max,
            metrics: Metrics::default(),
        })
    }

    pub fn metrics(&self) -> Metrics {
        self.metrics.clone()
    }

    /// With the actual port, if the settings say 0.
    pub fn address(&self) -> Option<SocketAddr> {
        self.plain.as_ref()?.local_addr().ok()
    }

    pub fn tls_address(&self) -> Option<SocketAddr> {
        self.tls.as_ref()?.local_addr().ok()
    }

    /// Serves until `cancel`, and then says goodbye to the viewers.
    pub async fn run(
        self,
        viewing: Viewing,
        certificate: Option<ReloadingCertificate>,
        cancel: CancellationToken,
    ) -> anyhow::Result<()> {
        anyhow::ensure!(
            self.tls.is_none() || certificate.is_some(),
            "rtsp.tls_listen needs http.certificate"
        );
        let (metrics, lobby) = (self.metrics.clone(), Lobby::default());
        let context = Arc::new(Context {
            viewing,
            broadcasts: Broadcasts::default(),
            metrics,
            sessions: session_places(self.sessions_max),
        });
        let entrance = |ports, is_exposed| {
            Arc::new(Entrance { context: context.clone(), lobby: lobby.clone(), ports, is_exposed })
        };
        let plain = entrance(self.ports.clone(), !self.address().is_some_and(is_local));
        let tls = entrance(None, false);
        let tls_config = certificate.as_ref().map(ReloadingCertificate::config);
        let mut connections = JoinSet::new();
        let accept_all = async {
            loop {
                let (entrance, tls_config, (stream, client)) = tokio::select! {
                    accepted = accept(self.plain.as_ref()) => (&plain, None, accepted),
                    accepted = accept(self.tls.as_ref()) => (&tls, tls_config.as_ref(), accepted),
                    Some(_) = connections.join_next() => continue,
                };
                let Some(ticket) = lobby.enter(client.ip()) else {
                    self.metrics.count_refusal();
                    continue;
                };
                let acceptor = tls_config.map(|config| {
                    let mut config = (*config.get_inner()).clone();
                    config.alpn_protocols.clear();
                    TlsAcceptor::from(Arc::new(config))
                });
                let arrival = Arrival { entrance: entrance.clone(), stream, client, acceptor, ticket };
                connections.spawn(arrival.serve(cancel.child_token()));
            }
        };
        let hear_reports = async {
            match &self.ports {
                Some(ports) => ports.listen().await,
                None => std::future::pending().await,
            }
        };
        let follow_certificate = async {
            match certificate {
                Some(certificate) => certificate.follow_files().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            () = accept_all => {}
            () = follow_certificate => {}
            () = hear_reports => {}
            () = cancel.cancelled() => {}
        }
        drop(self);
        while connections.join_next().await.is_some() {}
        Ok(())
    }
}

async fn listen(key: &str, address: Option<SocketAddr>) -> anyhow::Result<Option<TcpListener>> {
    let Some(address) = address else { return Ok(None) };
    TcpListener::bind(address)
        .await
        .map(Some)
        .with_context(|| format!("can't listen on {address}, which is {key}"))
}

async fn accept(listener: Option<&TcpListener>) -> (TcpStream, SocketAddr) {
    let Some(listener) = listener else { return std::future::pending().await };
    loop {
        match listener.accept().await {
            Ok(accepted) => return accepted,
            Err(error) => tracing::warn!(%error, "can't accept an RTSP connection"),
        }
        tokio::time::sleep(AFTER_FAILED_ACCEPT).await;
    }
}

struct Arrival {
    entrance: Arc<Entrance>,
    stream: TcpStream,
    client: SocketAddr,
    acceptor: Option<TlsAcceptor>,
    ticket: Ticket,
}

impl Arrival {
    async fn serve(self, stop: CancellationToken) {
        let Self { entrance, stream, client, acceptor, ticket } = self;
        let greet = async {
            stream.set_nodelay(true)?;
            // Not every kernel has it, and all else works without.
            let _ = SockRef::from(&stream).set_tcp_notsent_lowat(UNSENT_BYTES_MAX);
            let ends = Ends { server: stream.local_addr()?.ip(), client };
            let link = match acceptor {
                Some(acceptor) => {
                    Link::new(tokio::time::timeout(LOBBY_TIME_MAX, acceptor.accept(stream)).await??)
                }
                None => Link::new(stream),
            };
            io::Result::Ok((link, ends))
        };
        let greeted = stop.run_until_cancelled(greet).await;
        match greeted {
            Some(Ok((link, ends))) => Connection::new(entrance, link, ends, ticket, stop).run().await,
            Some(Err(error)) => tracing::debug!(%client, %error, "an RTSP connection has failed"),
            None => {}
        }
    }
}
