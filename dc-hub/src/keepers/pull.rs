//! Copies one segment from a former keeper, for a site that restores or repairs it.

use anyhow::{Context, ensure};
use archive::{Archive, SegmentEntry};
use bytes::Bytes;
use decide::NodeId;
use serde::{Deserialize, Serialize};
use wire::{LedgerId, RangeSet, Seq};

use super::Keepers;

const TOPIC: &str = "keepers/segment";
/// The most bytes in one answer.
const PIECE_BYTES: u64 = 8 << 20;

#[derive(Serialize, Deserialize)]
struct Piece {
    ledger: LedgerId,
    seq: Seq,
    offset: u64,
}

pub(super) fn answer(keepers: &Keepers) {
    let archive = keepers.vault.archive().clone();
    keepers.relay.answer_raw(TOPIC, move |_, question| {
        let archive = archive.clone();
        async move {
            let reading = tokio::task::spawn_blocking(move || read(&archive, &question));
            reading.await.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
        }
    });
}

fn read(archive: &Archive, question: &[u8]) -> anyhow::Result<Bytes> {
    let Piece { ledger, seq, offset } = serde_json::from_slice(question)?;
    let entry = archive.entry(&ledger, seq)?.filter(|_| archive.holds(&ledger, seq));
    let segment = entry.as_ref().and_then(|entry| entry.segment()).context("it doesn't have it any more")?;
    Ok(archive
        .reader(&ledger, segment)?
        .range(offset, PIECE_BYTES.min(segment.bytes.saturating_sub(offset)))?)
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
            let bytes = self.relay.call_raw(node, TOPIC, &serde_json::to_vec(&piece)?).await?;
            ensure!(!bytes.is_empty(), "its copy is too short");
            data.extend_from_slice(&bytes);
        }
        ensure!(self.vault.store_segment(placed, data).await?, "its copy is damaged");
        Ok(())
    }
}
