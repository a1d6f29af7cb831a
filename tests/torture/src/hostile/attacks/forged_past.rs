//! A new origin forges a segment that overlaps genuine footage and starts slightly earlier.

use std::time::Duration;

use wire::{SegmentNumber, UnixMicros};

use crate::hostile::Stage;
use crate::hostile::forgery::{Segment, origin};

pub(super) fn run(stage: &mut Stage<'_>) -> anyhow::Result<()> {
    let (from, to) = stage.held;
    let earlier = UnixMicros(from.0 - Duration::from_secs(5).as_micros() as i64);
    let forged = Segment::new(SegmentNumber(1), (earlier, to), 10_000);
    stage.thief.run(async {
        let mut session = stage.thief.log_in(origin(), stage.ledgers.clone()).await?;
        let ledger = session.open("till-2/main").await?;
        session.entries(&ledger, 0, &[forged.entry()]).await?;
        session.parts(&ledger, &forged).await?;
        session.await_answer().await
    })
    // The witness compares timelines.
}
