//! A hub that receives heartbeats and discards them. It measures the cost of QUIC alone, a lower bound for any hub.
//!
//! Endpoint, settings, threads and sites are those of a real hub. There is no TLS over TCP, no control log and no disk.

use std::net::SocketAddr;
use std::path::PathBuf;

use anyhow::Context;
use wire::proto::{hub_message, site_message};
use wire::seal::OpeningKey;
use wire::transport::{self, Identity, QuicThreads, TransportSettings};
use wire::{frame, proto};

/// What a beat is answered with.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Answer {
    /// As a hub does: with an ack that says that its program has read it
    Acks,
    /// With nothing but QUIC's own acknowledgement
    Nothing,
}

impl Answer {
    /// As on the command line.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Acks => "acks",
            Self::Nothing => "nothing",
        }
    }
}

/// Where a stand-in for the hub listens, and as who.
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct ListenArgs {
    /// Where the hub's certificate is
    folder: PathBuf,
    listen: SocketAddr,
}

/// Arguments of the process that is measured.
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Args {
    #[command(flatten)]
    at: ListenArgs,
    answer: Answer,
}

/// Receives heartbeats until stopped.
pub(crate) fn run(args: &Args) -> anyhow::Result<bool> {
    listen(&args.at, |incoming| serve(incoming, args.answer))
}

/// Serves each connection until stopped, with the endpoint and the threads of a hub.
pub(crate) fn listen<F>(args: &ListenArgs, serve: impl Fn(quinn::Incoming) -> F) -> anyhow::Result<bool>
where
    F: Future<Output = anyhow::Result<()>> + Send + 'static,
{
    let [ca, certificate, key] = ["ca.pem", "hub.pem", "hub-key.pem"].map(|name| args.folder.join(name));
    let identity = Identity::load(&ca, &certificate, &key)?;
    let threads = QuicThreads::start_for_hub(QuicThreads::of_this_hub()).context("start QUIC's threads")?;
    let quic = threads.handle();
    let endpoint =
        transport::bind_hub_endpoint(args.listen, &identity, &TransportSettings::default(), &quic)?;
    eprintln!("listening");
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        while let Some(incoming) = endpoint.accept().await {
            let served = serve(incoming);
            quic.threads().spawn(async move {
                if let Err(error) = served.await {
                    eprintln!("{error:#}");
                }
            });
        }
    });
    Ok(true)
}

async fn serve(incoming: quinn::Incoming, answer: Answer) -> anyhow::Result<()> {
    let connection = incoming.await.context("accept")?;
    let (mut control, receive) = connection.accept_bi().await.context("accept control stream")?;
    let mut reader = frame::Reader::new(receive, frame::CONTROL_BYTES_MAX);
    while let Some(message) = reader.next::<proto::SiteMessage>().await? {
        let kind = match message.kind {
            Some(site_message::Kind::Hello(_)) => hub_message::Kind::Welcome(proto::Welcome {
                vault: vec![0; 16].into(),
                sealing_key: OpeningKey::derive(&[0; 32]).sealing_key().to_bytes(),
                ..Default::default()
            }),
            _ => hub_message::Kind::Have(proto::Have { last: true, ..Default::default() }),
        };
        let last = matches!(kind, hub_message::Kind::Have(_));
        say(&mut control, kind).await?;
        if last {
            break;
        }
    }
    let (mut send, receive) = connection.accept_bi().await.context("accept heartbeat stream")?;
    let mut beats = frame::Reader::new(receive, frame::CONTROL_BYTES_MAX);
    while let Some(message) = beats.next::<proto::SiteMessage>().await? {
        if let (Answer::Acks, Some(site_message::Kind::Beat(beat))) = (answer, message.kind) {
            let ack = proto::BeatAck { number: beat.number, ..Default::default() };
            say(&mut send, hub_message::Kind::BeatAck(ack)).await?;
        }
    }
    Ok(())
}

async fn say(send: &mut quinn::SendStream, kind: hub_message::Kind) -> anyhow::Result<()> {
    frame::write(send, &proto::HubMessage { kind: Some(kind) }).await.context("write to the site")
}
