//! Tunnels to cameras: one QUIC stream for each connection that the gateway makes.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll, ready};

use anyhow::{Context as _, ensure};
use futures::future::BoxFuture;
use recorder::recording::camera::{ByteStream, TunnelDialer};
use tokio::io::{AsyncRead, ReadBuf};
use wire::gateway::TUNNEL_MESSAGE_BYTES_MAX;
use wire::proto::{self, TunnelKind};
use wire::text::{excerpt, format_error_chain};
use wire::{SiteId, StreamId, frame};

use super::link::{GatewayLink, ListState};
use super::registry::Gateways;

/// Opens tunnels over whatever connection one gateway has at the time.
pub(crate) struct GatewayDialer {
    gateways: Arc<Gateways>,
    site: SiteId,
    gateway: String,
    full_name: String,
}

impl GatewayDialer {
    pub(crate) fn new(gateways: Arc<Gateways>, site: &SiteId, gateway: &str) -> Self {
        Self {
            gateways,
            site: site.clone(),
            gateway: gateway.to_owned(),
            full_name: format!("{site}/{gateway}"),
        }
    }

    /// Fails for requests that the gateway is known to refuse, since it reports refusals to all nodes.
    fn link_for(&self, stream: &StreamId, kind: TunnelKind) -> anyhow::Result<Arc<GatewayLink>> {
        let site = self.gateways.site(&self.site);
        let link =
            site.links.get(&self.gateway).filter(|link| link.is_connected()).context("not connected")?;
        let state = link.state();
        ensure!(!state.switched_off, "switched off");
        if let Some(ours) = &site.list {
            let list_state = state.compare_list(&ours.verified);
            // Other tunnels are opened only to cameras that have answered a probe, and must not wait.
            ensure!(
                list_state != ListState::Updating || kind != TunnelKind::Probe,
                "it is receiving the camera list"
            );
            ensure!(
                matches!(list_state, ListState::Newer | ListState::Rejected)
                    || ours.verified.list.streams.contains_key(stream),
                "the site's recorder has not listed this stream"
            );
        }
        Ok(link.clone())
    }
}

impl TunnelDialer for GatewayDialer {
    fn name(&self) -> &str {
        &self.full_name
    }

    fn allows_plaintext_login(&self, stream: &StreamId) -> bool {
        let Some(ours) = self.gateways.site(&self.site).list else { return false };
        ours.verified.list.streams.get(stream).is_some_and(|listed| listed.plaintext_login)
    }

    fn passes(&self, stream: &StreamId) -> bool {
        let list = self.gateways.site(&self.site).list;
        list.is_some_and(|ours| ours.verified.list.streams.contains_key(stream))
    }

    fn passes_replay(&self, stream: &StreamId) -> bool {
        let site = self.gateways.site(&self.site);
        let listed = site.list.as_ref().and_then(|ours| ours.verified.list.streams.get(stream));
        listed.is_some_and(|listed| listed.card.is_some())
            && site.links.get(&self.gateway).is_some_and(|link| link.passes_replay)
    }

    fn open(
        &self,
        stream: &StreamId,
        kind: TunnelKind,
    ) -> BoxFuture<'static, io::Result<Box<dyn ByteStream>>> {
        let (link, gateway) = (self.link_for(stream, kind), self.gateway.clone());
        let request = proto::OpenTunnel { stream: stream.to_string(), kind: kind.into() };
        Box::pin(async move {
            let opened = async { open_tunnel(link?, &request).await }.await;
            opened.map_err(|error| {
                io::Error::other(format!("gateway {gateway}: {}", excerpt(&format_error_chain(&*error))))
            })
        })
    }
}

async fn open_tunnel(
    link: Arc<GatewayLink>,
    request: &proto::OpenTunnel,
) -> anyhow::Result<Box<dyn ByteStream>> {
    let (mut send, receive) = link.connection.open_bi().await?;
    frame::write(&mut send, request).await?;
    let answer = Some(frame::Decoder::new(TUNNEL_MESSAGE_BYTES_MAX));
    Ok(Box::new(tokio::io::join(TunnelReader { receive, link, answer }, send)))
}

struct TunnelReader {
    receive: quinn::RecvStream,
    link: Arc<GatewayLink>,
    /// Until the gateway has answered. Requests don't wait for that, so a probe takes a single round trip.
    answer: Option<frame::Decoder>,
}

impl TunnelReader {
    fn poll_camera(&mut self, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        while let Some(decoder) = &mut self.answer {
            // One at a time, because the camera's bytes follow.
            let mut byte = [0];
            if ready!(self.receive.poll_read(cx, &mut byte))? == 0 {
                return Poll::Ready(Err(io::ErrorKind::UnexpectedEof.into()));
            }
            match decoder.feed(&mut &byte[..]).map_err(io::Error::other)? {
                Some(proto::TunnelAnswer { refusal: Some(refusal) }) => {
                    return Poll::Ready(Err(io::Error::other(refusal.detail)));
                }
                Some(proto::TunnelAnswer { refusal: None }) => self.answer = None,
                None => {}
            }
        }
        AsyncRead::poll_read(Pin::new(&mut self.receive), cx, buf)
    }
}

impl AsyncRead for TunnelReader {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        // Unlike a socket, a QUIC stream never yields while it has data: a flood would occupy the thread.
        let budget = ready!(tokio::task::coop::poll_proceed(cx));
        let before = buf.filled().len();
        let read = ready!(self.poll_camera(cx, buf));
        budget.made_progress();
        self.link.bytes_in.fetch_add((buf.filled().len() - before) as u64, Ordering::Relaxed);
        Poll::Ready(read.map_err(|error| {
            let (gateway, why) = (&self.link.certificate.name, excerpt(&error.to_string()));
            io::Error::new(error.kind(), format!("gateway {gateway}: {why}"))
        }))
    }
}
