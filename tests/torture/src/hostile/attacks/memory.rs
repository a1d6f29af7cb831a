//! Memory exhaustion: sends incomplete parts, and complete parts faster than the hub can write them.

use std::time::Duration;

use anyhow::Context;
use bytes::Bytes;
use futures::{StreamExt, stream};
use wire::{LedgerId, SegmentNumber, frame};

use crate::hostile::Stage;
use crate::hostile::forgery::{Segment, origin};
use crate::hostile::thief::Session;

/// The maximum part size, less room for metadata.
const PART_BYTES: usize = frame::PART_BYTES_MAX - 1_000;
/// Number of concurrent data streams.
const UNFINISHED: usize = 64;
const WHOLE: u64 = 48;
const WHOLE_AT_ONCE: usize = 12;
/// Timeout for sending, since the hub may stop reading.
const SENDING_MAX: Duration = Duration::from_secs(20);

/// Sends many large parts, withholding the last bytes of each.
pub(super) fn unfinished_parts(stage: &mut Stage<'_>) -> anyhow::Result<()> {
    attack(stage, async |session, ledger| {
        let bytes = part(&ledger, 1)?;
        let all_but_the_end = bytes.slice(..bytes.len() - 1_000);
        let mut sending = stream::iter(0..UNFINISHED)
            .map(|_| send(&session, all_but_the_end.clone()))
            .buffer_unordered(UNFINISHED);
        let mut open = Vec::new();
        while let Some(stream) = sending.next().await {
            open.push(stream?);
        }
        Ok(())
    })
}

/// Sends many large parts in full.
pub(super) fn fast_parts(stage: &mut Stage<'_>) -> anyhow::Result<()> {
    attack(stage, async |session, ledger| {
        let mut sending = stream::iter(1..=WHOLE)
            .map(async |number| send(&session, part(&ledger, number)?).await)
            .buffer_unordered(WHOLE_AT_ONCE);
        while let Some(stream) = sending.next().await {
            stream?.finish().context("end data stream")?;
        }
        Ok(())
    })
}

/// Ignores refusals and timeouts. The witness decides whether harm was done.
fn attack(
    stage: &Stage<'_>,
    send_all: impl AsyncFnOnce(Session, LedgerId) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    stage.thief.run(async {
        let mut session = stage.thief.log_in(origin(), stage.ledgers.clone()).await?;
        let ledger = session.open("till-2/main").await?;
        let _ = tokio::time::timeout(SENDING_MAX, send_all(session, ledger)).await;
        Ok(())
    })
}

fn part(ledger: &LedgerId, number: u64) -> anyhow::Result<Bytes> {
    let now = wire::clock::wall();
    let [_, fragment] = Segment::new(SegmentNumber(number), (now, now), PART_BYTES).parts(ledger);
    Ok(frame::encode(&fragment)?)
}

async fn send(session: &Session, bytes: Bytes) -> anyhow::Result<quinn::SendStream> {
    let mut stream = session.connection.open_uni().await.context("open data stream")?;
    stream.write_chunk(bytes).await.context("write data stream")?;
    Ok(stream)
}
