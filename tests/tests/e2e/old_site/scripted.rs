//! A site that speaks the protocol by script, so that it can name any release.

use std::net::SocketAddr;
use std::sync::Arc;

use anyhow::{Context, bail};
use bytes::Bytes;
use holdfast_tests::cluster::CAMERA;
use holdfast_tests::scene::PATIENCE;
use parking_lot::Mutex;
use prost::Message;
use wire::entry::Entry;
use wire::proto::{hub_message, site_message};
use wire::transport::{self, Egress, Identity, TransportSettings};
use wire::update_stream::STREAM_MARK;
use wire::{LedgerId, OriginId, frame, proto};

const ORIGIN: OriginId = OriginId([7; 16]);

/// What the hub has sent on the streams that it has opened.
#[derive(Debug, Default)]
pub(super) struct Asked {
    /// The names of its requests, such as `Settings`.
    pub(super) requests: Vec<String>,
    pub(super) has_offered_update: bool,
}

pub(super) struct ScriptedSite {
    connection: quinn::Connection,
    control: quinn::SendStream,
    reader: frame::Reader<quinn::RecvStream>,
    pub(super) asked: Arc<Mutex<Asked>>,
}

/// The hello of a session, without any of the flags.
pub(super) fn hello(version: &str) -> proto::Hello {
    let camera =
        proto::Camera { id: CAMERA.to_owned(), name: String::new(), streams: vec!["main".to_owned()] };
    proto::Hello {
        protocol_min: wire::PROTOCOL,
        protocol_max: wire::PROTOCOL,
        software: format!("holdfast site-agent {version}"),
        origin: Bytes::copy_from_slice(&ORIGIN.0),
        cameras: vec![camera],
        purpose: proto::Purpose::Session.into(),
        path: "wan".to_owned(),
        ..Default::default()
    }
}

impl ScriptedSite {
    /// Sends the hello, without waiting for an answer.
    pub(super) async fn connect(
        identity: &Identity,
        hub: SocketAddr,
        hello: proto::Hello,
    ) -> anyhow::Result<Self> {
        let quic = tokio::runtime::Handle::current().into();
        let endpoint = transport::bind_site_endpoint(
            &Egress::default(),
            identity,
            &TransportSettings::default(),
            &quic,
        )?;
        let connection = transport::connect(&endpoint, hub, PATIENCE).await?;
        let (control, receive) = connection.open_bi().await?;
        let asked = Arc::<Mutex<Asked>>::default();
        tokio::spawn(note_streams(connection.clone(), asked.clone()));
        let reader = frame::Reader::new(receive, frame::CONTROL_BYTES_MAX);
        let mut site = Self { connection, control, reader, asked };
        site.send(site_message::Kind::Hello(hello)).await?;
        Ok(site)
    }

    async fn send(&mut self, kind: site_message::Kind) -> anyhow::Result<()> {
        Ok(frame::write(&mut self.control, &proto::SiteMessage { kind: Some(kind) }).await?)
    }

    /// The hub's next message, or `None` once it has ended the control stream.
    pub(super) async fn next(&mut self) -> anyhow::Result<Option<hub_message::Kind>> {
        let message = tokio::time::timeout(PATIENCE, self.reader.next::<proto::HubMessage>()).await??;
        Ok(message.and_then(|message| message.kind))
    }

    /// Sends one segment in a new ledger, and returns once the hub has acknowledged it.
    pub(super) async fn send_footage(&mut self) -> anyhow::Result<()> {
        let ledger = LedgerId { origin: ORIGIN, stream: format!("{CAMERA}/main").parse()? }.to_proto();
        let now = wire::clock::wall();
        let state =
            proto::LedgerState { ledger: Some(ledger.clone()), opened_us: now.0, ..Default::default() };
        self.send(site_message::Kind::Offer(proto::Offer { last: true, ..Default::default() })).await?;
        self.send(site_message::Kind::Opened(proto::Opened { ledger: Some(state) })).await?;

        let file = Bytes::from_static(b"a header, a fragment");
        let header = file.slice(..10);
        let fragment = file.slice(10..);
        let hash = |bytes: &[u8]| Bytes::copy_from_slice(blake3::hash(bytes).as_bytes());
        let listed = proto::Fragment {
            bytes: fragment.len() as u32,
            key: true,
            start_us: now.0 - 1_000_000,
            video_frames: 1,
            frames_hash: hash(&fragment),
            ..Default::default()
        };
        let segment = proto::Segment {
            start_us: listed.start_us,
            end_us: now.0,
            bytes: file.len() as u64,
            hash: hash(&file),
            header_bytes: header.len() as u32,
            header_hash: hash(&header),
            fragments: vec![listed],
            codecs: "avc1.42c01f".to_owned(),
            ..Default::default()
        };
        let entry = Entry::new(now, proto::entry::Kind::Segment(segment));
        let batch =
            proto::EntryBatch { entries: vec![entry.bytes().clone()], receipts: Vec::new() }.encode_to_vec();
        let entries = proto::Entries {
            ledger: Some(ledger.clone()),
            count: 1,
            encoding: proto::Encoding::Plain.into(),
            batch_bytes: batch.len() as u32,
            batch: batch.into(),
            ..Default::default()
        };
        self.send(site_message::Kind::Entries(entries)).await?;

        let mut stream = self.connection.open_uni().await?;
        for (part, running_hash, data) in [(0, hash(&header), header), (1, hash(&file), fragment)] {
            let part =
                proto::Part { ledger: Some(ledger.clone()), part, running_hash, data, ..Default::default() };
            frame::write(&mut stream, &part).await?;
        }
        stream.finish()?;
        loop {
            match self.next().await?.context("the hub has ended the session")? {
                hub_message::Kind::Ack(ack) if ack.ledger.as_ref() == Some(&ledger) => return Ok(()),
                hub_message::Kind::Refuse(refuse) => bail!("refused: {}", refuse.detail),
                _ => {}
            }
        }
    }

    pub(super) fn close(self) {
        self.connection.close(0u32.into(), b"");
    }
}

/// Answers nothing, and keeps the streams open until the connection ends.
async fn note_streams(connection: quinn::Connection, asked: Arc<Mutex<Asked>>) -> anyhow::Result<()> {
    let mut open = Vec::new();
    loop {
        let (send, mut receive) = connection.accept_bi().await?;
        open.push(send);
        let mut first = [0];
        receive.read_exact(&mut first).await?;
        if first == [STREAM_MARK] {
            let order =
                frame::Reader::new(receive, frame::CONTROL_BYTES_MAX).next::<proto::UpdateOrder>().await?;
            asked.lock().has_offered_update |= order.is_some_and(|order| order.offer.is_some());
        } else {
            let rest = String::from_utf8(receive.read_to_end(1 << 20).await?)?;
            asked.lock().requests.push(rest.split('"').nth(1).unwrap_or(&rest).to_owned());
        }
    }
}
