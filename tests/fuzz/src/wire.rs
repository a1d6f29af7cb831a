//! Fuzz targets for the wire protocol.

use bytes::Bytes;
use prost::Message;
use sender::batch;
use wire::chain::ChainHead;
use wire::entry::{Entry, part_offset_and_length};
use wire::frame::{CONTROL_BYTES_MAX, Decoder};
use wire::proto::{self, HubMessage, Part, SiteMessage, hub_message};
use wire::session::recall::RecallSender;
use wire::session::site::{LedgerSummary, SiteSession, SiteSessionLimits, recovered_from};
use wire::transport::tunnel::{PACKET_BYTES_MAX, put_packet, take_packet};
use wire::{LedgerId, OriginId, RangeSet, Seq, UnixMicros};

/// Decodes frames as every message type, and checks that chunking doesn't affect the result.
pub(crate) fn frames(input: &[u8]) -> bool {
    let Some((size, bytes)) = input.split_first() else { return false };
    let whole = read_all::<SiteMessage>(bytes, usize::MAX);
    let pieces = read_all::<SiteMessage>(bytes, usize::from(*size) + 1);
    assert_eq!(whole, pieces, "chunking changed the decoded messages");
    let others = [
        read_all::<HubMessage>(bytes, usize::MAX).len(),
        read_all::<Part>(bytes, usize::MAX).len(),
        read_all::<proto::Watched>(bytes, usize::MAX).len(),
        read_all::<proto::Fetch>(bytes, usize::MAX).len(),
        read_all::<proto::Fetched>(bytes, usize::MAX).len(),
        read_all::<proto::Chunk>(bytes, usize::MAX).len(),
        read_all::<proto::Recall>(bytes, usize::MAX).len(),
        read_all::<proto::Recalled>(bytes, usize::MAX).len(),
        read_all::<proto::UpdateOrder>(bytes, usize::MAX).len(),
        read_all::<proto::UpdateReport>(bytes, usize::MAX).len(),
    ];
    !whole.is_empty() || others.iter().any(|count| *count > 0)
}

/// Splits what a tunnel carries into packets, which together must be what was taken.
pub(crate) fn tunnel(input: &[u8]) -> bool {
    let (mut rest, mut again) = (input, Vec::new());
    while let Ok(Some(packet)) = take_packet(&mut rest) {
        assert!((1..=PACKET_BYTES_MAX).contains(&packet.len()));
        put_packet(&mut again, packet);
    }
    assert_eq!([&again, rest].concat(), input);
    rest.is_empty()
}

/// All messages up to the first that can't be read.
pub(crate) fn read_all<M: Message + Default>(bytes: &[u8], piece: usize) -> Vec<M> {
    let mut decoder = Decoder::new(CONTROL_BYTES_MAX);
    let mut messages = Vec::new();
    for mut piece in bytes.chunks(piece.min(bytes.len().max(1))) {
        loop {
            match decoder.feed(&mut piece) {
                Ok(Some(message)) => messages.push(message),
                Ok(None) => break,
                Err(_) => return messages,
            }
        }
    }
    messages
}

/// Decodes a single entry or a batch of entries.
pub(crate) fn entries(input: &[u8]) -> bool {
    let input = Bytes::copy_from_slice(input);
    let entries = match Entry::decode(input.clone()) {
        Ok(entry) => vec![entry],
        Err(_) => proto::Entries::decode(input)
            .map(|all| batch::unpack(&all).unwrap_or_default())
            .unwrap_or_default(),
    };
    for entry in &entries {
        let _ = entry.at();
        if let Some(segment) = entry.segment() {
            let _ = (
                recovered_from(segment),
                part_offset_and_length(segment, 0),
                part_offset_and_length(segment, u32::MAX),
            );
        }
    }
    !entries.is_empty()
}

/// Decodes what stands for pruned entries, with its extents.
pub(crate) fn pruned(input: &[u8]) -> bool {
    let unpacked = proto::Pruned::decode(input).ok().and_then(|message| batch::unpack_pruned(&message).ok());
    unpacked.is_some_and(|pruned| pruned.check().is_ok())
}

/// A ledger with some entries.
fn facts(origin: u8, ended: bool) -> LedgerSummary {
    let ledger = LedgerId { origin: OriginId([origin; 16]), stream: stream() };
    let head = ChainHead::genesis(&ledger);
    let (gone, acked, opened) = (RangeSet::from(0..1), RangeSet::from(0..2), UnixMicros(0));
    LedgerSummary { ledger, next: Seq(9), head, ended, gone, acked, opened }
}

fn stream() -> wire::StreamId {
    "till-1/main".parse().unwrap_or_else(|_| unreachable!("it is a stream's name"))
}

/// Feeds a hub's control stream to a site session.
pub(crate) fn hub_messages(input: &[u8]) -> bool {
    let messages = read_all::<HubMessage>(input, usize::MAX);
    let known = !messages.is_empty();
    // The origin of the vectors in docs/protocol-vectors.txt, and another.
    let mut mine = facts(0, false);
    mine.ledger.origin = OriginId(std::array::from_fn(|at| at as u8));
    let mut session =
        SiteSession::new(proto::Hello::default(), vec![mine, facts(2, true)], SiteSessionLimits::default());
    let welcome = hub_message::Kind::Welcome(proto::Welcome {
        protocol: wire::PROTOCOL,
        vault: Bytes::from_static(&[3; 16]),
        generation: 1,
        ..Default::default()
    });
    let have = hub_message::Kind::Have(proto::Have { last: true, ..Default::default() });
    let first = [welcome, have].map(|kind| HubMessage { kind: Some(kind) });
    let head_at = |ledger: &LedgerId, _: Seq| Some(ChainHead::genesis(ledger));
    for message in first.into_iter().chain(messages) {
        if session.handle_message(message, &head_at).is_err() {
            break;
        }
        while session.poll_output().is_some() {}
    }
    let mut sender = RecallSender::default();
    let known_to_site = read_all::<proto::Recall>(input, usize::MAX);
    let _ = known_to_site.iter().try_for_each(|recall| sender.handle_inventory(recall));
    known
}
