//! The QUIC connection under test: the production transport, carrying zeros.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::mpsc::SyncSender;
use std::time::Duration;

use anyhow::{Context, Result};
use bytes::Bytes;
use quinn::congestion::BbrConfig;
use quinn::{Connection, RecvStream, TransportConfig};
use tokio::runtime::Handle;
use tokio::task::JoinSet;
use wire::transport::{self, Egress, TransportSettings, bind_hub_endpoint};

use crate::live;
use crate::options::{Congestion, Options};
use crate::stage::Stage;

/// The first byte of a bulk stream.
const BULK: u8 = 0;
/// The payload of each write, shared to avoid copies.
static BLOCK: [u8; 1 << 16] = [0; 1 << 16];
/// Maximum chunks per read. Each chunk comes from one packet.
const READ: usize = 32;
/// How often a limited source writes.
const TRICKLE: Duration = Duration::from_millis(40);
/// Connect timeout: several round trips on the slowest link.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

fn settings(options: &Options) -> TransportSettings {
    let ceiling = options.ceiling_mbit.map(|mbit| (mbit * 125_000.0) as u64);
    let congestion = match options.congestion {
        Congestion::Holdfast => transport::CongestionAlgorithm::Holdfast { ceiling },
        // For BBR, `sending` overrides the sender's controller.
        Congestion::Cubic | Congestion::Bbr => transport::CongestionAlgorithm::Cubic,
    };
    let standard = TransportSettings::default();
    let stream_receive_window =
        options.stream_window_kib.map_or(standard.stream_receive_window, |kib| kib * 1024);
    let socket_buffer_bytes =
        options.socket_buffer_kib.map_or(standard.socket_buffer_bytes, |kib| kib * 1024);
    TransportSettings { congestion, stream_receive_window, socket_buffer_bytes, ..standard }
}

/// Applies measurement-only overrides to the sender's transport configuration.
fn sending(options: &Options, config: &mut TransportConfig) {
    config.enable_segmentation_offload(!options.no_gso);
    if options.congestion == Congestion::Bbr {
        config.congestion_controller_factory(Arc::new(BbrConfig::default()));
    }
}

/// The site's end, on a thread in its namespace.
pub(crate) async fn send(stage: Arc<Stage>, hub: SocketAddr) -> Result<()> {
    let from = Egress { address: Some((stage.lab.a.address, 0).into()), ..Egress::default() };
    let (settings, quic) = (settings(&stage.options), Handle::current().into());
    let adjust = |config: &mut TransportConfig| sending(&stage.options, config);
    let endpoint = transport::bind_client_endpoint(
        &from,
        &stage.keys.site,
        transport::Protocol::Site,
        &settings,
        &quic,
        adjust,
    )?;
    let at = Duration::from_secs_f64(stage.options.ours_at);
    stage.until(at.min(stage.options.end())).await;
    if at >= stage.options.end() {
        return Ok(());
    }
    let connection = transport::connect(&endpoint, hub, CONNECT_TIMEOUT).await?;
    let connection = stage.ours.near.get_or_init(|| connection);
    let mut streams = JoinSet::new();
    for index in 0..stage.options.streams {
        streams.spawn(bulk(connection.clone(), Arc::clone(&stage), index == 0));
    }
    if let Some(kbit) = stage.options.live_kbit {
        streams.spawn(live::send(connection.clone(), Arc::clone(&stage), kbit));
    }
    tokio::select! {
        Some(ended) = streams.join_next() => ended??,
        () = stage.until(stage.options.end()) => {}
    }
    connection.close(0_u32.into(), b"done");
    Ok(())
}

/// Writes as fast as the stream allows. While the source is limited, only the first stream sends.
async fn bulk(connection: Connection, stage: Arc<Stage>, first: bool) -> Result<()> {
    let mut stream = connection.open_uni().await.context("open a stream")?;
    stream.write_all(&[BULK]).await.context("write to a stream")?;
    loop {
        let bytes = match stage.options.source_limit_at(stage.now()) {
            None => BLOCK.len(),
            Some((kbit, until)) => {
                stage.until(if first { stage.now() + TRICKLE } else { until }).await;
                (kbit * 125.0 * TRICKLE.as_secs_f64()) as usize
            }
        };
        let part = Bytes::from_static(&BLOCK[..bytes.min(BLOCK.len())]);
        stream.write_chunk(part).await.context("write to a stream")?;
    }
}

/// Runs the hub's end on a thread in its namespace. Signals `ready` once it is listening.
pub(crate) async fn receive(stage: Arc<Stage>, listen: SocketAddr, ready: SyncSender<()>) -> Result<()> {
    let endpoint =
        bind_hub_endpoint(listen, &stage.keys.hub, &settings(&stage.options), &Handle::current().into())?;
    let _ = ready.send(());
    let accept = async {
        let dialled = endpoint.accept().await.context("accept a connection")?;
        anyhow::Ok(dialled.await?)
    };
    let connection = tokio::select! {
        connection = accept => connection?,
        () = stage.until(stage.options.end()) => return Ok(()),
    };
    let connection = stage.ours.far.get_or_init(|| connection);
    let mut streams = JoinSet::new();
    loop {
        tokio::select! {
            opened = connection.accept_uni() => {
                streams.spawn(read(opened.context("accept a stream")?, Arc::clone(&stage)));
            }
            Some(ended) = streams.join_next() => ended??,
            () = stage.until(stage.options.end()) => return Ok(()),
        }
    }
}

async fn read(mut stream: RecvStream, stage: Arc<Stage>) -> Result<()> {
    let mut kind = [0];
    stream.read_exact(&mut kind).await.context("read from a stream")?;
    if kind == [live::KIND] {
        return live::receive(stream, stage).await;
    }
    let mut chunks = [const { Bytes::new() }; READ];
    while let Some(count) = stream.read_chunks(&mut chunks).await.context("read from a stream")? {
        let bytes = chunks[..count].iter().map(Bytes::len).sum::<usize>() as u64;
        stage.ours.arrivals.count(stage.now(), bytes);
    }
    Ok(())
}
