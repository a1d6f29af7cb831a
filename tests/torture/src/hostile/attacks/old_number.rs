//! Tries to overwrite acked footage by reusing its segment number.

use anyhow::Context;
use wire::SegmentNumber;

use crate::hostile::Stage;
use crate::hostile::forgery::Segment;

pub(super) fn run(stage: &mut Stage<'_>) -> anyhow::Result<()> {
    let ledger = stage.ledgers.iter().max_by_key(|ledger| ledger.next).context("the site has recorded")?;
    let (id, next) = (ledger.ledger.clone(), ledger.next);
    let forged = Segment::new(SegmentNumber(1), stage.held, 10_000);
    stage.thief.run(async {
        // Impersonate the run that wrote it.
        let mut session = stage.thief.log_in(id.origin, stage.ledgers.clone()).await?;
        session.entries(&id, next.0, &[forged.entry()]).await?;
        session.parts(&id, &forged).await?;
        session.await_answer().await
    })
}
