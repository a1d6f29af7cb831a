//! Copies one segment from a former keeper, for a site that restores or repairs it.

use anyhow::{Context, ensure};
use archive::{ArchiveReader, SegmentEntry};
use cluster::relay::{Raw, call};
use decide::NodeId;
use serde::{Deserialize, Serialize};
use wire::{LedgerId, RangeSet, Seq};

use super::Keepers;

call!(pub(super) SEGMENT = "keepers/segment": Piece => Raw);
/// The most bytes in one answer.
const PIECE_BYTES: u64 = 8 << 20;

#[derive(Serialize, Deserialize)]
pub(super) struct Piece {
    ledger: LedgerId,
    seq: Seq,
    offset: u64,
}

pub(super) fn read(archive: &ArchiveReader, Piece { ledger, seq, offset }: Piece) -> anyhow::Result<Raw> {
    let entry = archive.entry(&ledger, seq)?.filter(|_| archive.holds(&ledger, seq));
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
        let mut data = Vec::new();
        while (data.len() as u64) < placed.segment.bytes {
            let piece = Piece { ledger: placed.ledger.clone(), seq: placed.seq, offset: data.len() as u64 };
            let Raw(bytes) = self.relay.ask(node, SEGMENT, &piece).await?;
            ensure!(!bytes.is_empty(), "its copy is too short");
            data.extend_from_slice(&bytes);
        }
        ensure!(self.vault.store_segment(placed, data).await?, "its copy is damaged");
        Ok(())
    }
}
