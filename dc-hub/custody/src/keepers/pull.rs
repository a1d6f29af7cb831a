//! Copies one segment from another node: from a former keeper for a site that restores or repairs it, and from any node that has
//! its file while the object store can't be read.

use anyhow::{Context, ensure};
use archive::{ArchiveReader, SegmentEntry};
use bytes::Bytes;
use cluster::relay::{NodeReach, Raw, Relay, call};
use decide::NodeId;
use serde::{Deserialize, Serialize};
use wire::{LedgerId, RangeSet, Seq, SiteId};

use super::Keepers;

call!(pub(super) SEGMENT = "keepers/segment": Piece => Raw);
/// The most bytes in one answer.
const PIECE_BYTES: u64 = 8 << 20;

#[derive(Serialize, Deserialize)]
pub(super) struct Piece {
    ledger: LedgerId,
    seq: Seq,
    offset: u64,
    /// The node that is asked must not turn to the store.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    only_from_file: bool,
}

pub(super) fn read(archive: &ArchiveReader, piece: Piece) -> anyhow::Result<Raw> {
    let Piece { ledger, seq, offset, only_from_file } = piece;
    ensure!(!only_from_file || archive.has_file(&ledger, seq), "it has no file of it");
    let entry = archive.entry(&ledger, seq)?.filter(|_| archive.is_present(&ledger, seq));
    let segment = entry.as_ref().and_then(|entry| entry.segment()).context("it doesn't have it any more")?;
    let length = PIECE_BYTES.min(segment.bytes.saturating_sub(offset));
    Ok(Raw(archive.reader(&ledger, segment)?.range(offset, length)?))
}

impl Keepers {
    /// The error says where the segment is, and why it can't be had.
    pub async fn pull_segment(&self, placed: &SegmentEntry) -> Result<(), String> {
        let at_other_nodes = self.vault.archive().ledger(&placed.ledger).unwrap_or_default().at_other_nodes;
        let mut why = "no node has it any more".to_owned();
        for at in at_other_nodes.iter().filter(|at| RangeSet::from_proto(&at.ranges).contains(placed.seq.0)) {
            let Err(error) = self.pull_from(NodeId(at.node), placed).await else { return Ok(()) };
            why = format!("it is on {}, which kept this site before: {error}", self.name_of(NodeId(at.node)));
        }
        Err(why)
    }

    async fn pull_from(&self, node: NodeId, placed: &SegmentEntry) -> anyhow::Result<()> {
        let data = download(&self.relay, node, placed, false).await?;
        ensure!(self.vault.store_segment(placed, data).await?, "its copy is damaged");
        Ok(())
    }
}

async fn download(
    relay: &Relay,
    node: NodeId,
    placed: &SegmentEntry,
    only_from_file: bool,
) -> anyhow::Result<Vec<u8>> {
    let mut data = Vec::new();
    while (data.len() as u64) < placed.segment.bytes {
        let piece = Piece {
            ledger: placed.ledger.clone(),
            seq: placed.seq,
            offset: data.len() as u64,
            only_from_file,
        };
        let Raw(bytes) = relay.ask(node, SEGMENT, &piece).await?;
        ensure!(!bytes.is_empty(), "its copy is too short");
        data.extend_from_slice(&bytes);
    }
    Ok(data)
}

/// Has the store ask the other nodes for the segments that it can't read, the site's keeper first.
pub(super) async fn back_the_store(keepers: &Keepers) {
    let store = keepers.storage.ready().await;
    let (log, relay) = (keepers.log.clone(), keepers.relay.clone());
    store.fall_back_on(Box::new(move |site: SiteId, placed: SegmentEntry| {
        let (state, relay) = (log.state(), relay.clone());
        let is_other = |node: &NodeId| *node != relay.me() && relay.reach(*node) == NodeReach::Up;
        let mut nodes = Vec::from_iter(state.full_voters().filter(is_other));
        nodes.sort_by_key(|node| state.site(&site).and_then(|site| site.vault) != Some(*node));
        Box::pin(async move {
            for node in nodes {
                if let Ok(data) = download(&relay, node, &placed, true).await {
                    return Some(Bytes::from(data));
                }
            }
            None
        })
    }));
}
