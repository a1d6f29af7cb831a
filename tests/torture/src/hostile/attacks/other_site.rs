//! Claims to have recovered segments of the honest site. The hub must not discard that site's tails.

use anyhow::{Context, ensure};
use holdfast_tests::scene::Side;
use serde_json::Value;
use wire::{LedgerId, SegmentNumber};

use crate::hostile::forgery::{Segment, origin};
use crate::hostile::{HONEST, Stage};

pub(super) fn run(stage: &mut Stage<'_>) -> anyhow::Result<()> {
    let began = wire::clock::wall();
    let honest = honest_ledger(stage)?;
    let (from, to) = stage.held;
    stage.thief.run(async {
        let mut session = stage.thief.log_in(origin(), stage.ledgers.clone()).await?;
        let ledger = session.open("till-2/main").await?;
        // The range includes the segment currently being recorded.
        let claims = |number: u64| {
            Segment::new(SegmentNumber(number), (from, to), 100)
                .recovered_from(&honest, SegmentNumber(number))
        };
        let entries: Vec<_> = (1..200).map(|number| claims(number).entry()).collect();
        session.entries(&ledger, 0, &entries).await?;
        for number in 1..200 {
            session.parts(&ledger, &claims(number)).await?;
        }
        session.await_answer().await
    })?;
    stage.scene.await_recorded(Side::Hub, HONEST, began, 5.0)?;
    let now = wire::clock::wall();
    stage.scene.await_acked(HONEST, (began, now)).context("the honest site's footage").map(drop)
}

fn honest_ledger(stage: &Stage<'_>) -> anyhow::Result<LedgerId> {
    let coverage = stage.scene.coverage(Side::Hub, HONEST, "till-1", stage.held)?;
    let spans = holdfast_tests::scene::spans(&coverage)?;
    let origin = spans.iter().find_map(|span| span["origin"].as_str()).context("the honest site recorded")?;
    ensure!(spans.iter().all(|span| span["state"] != Value::Null), "a span has a state");
    Ok(LedgerId { origin: origin.parse()?, stream: "till-1/main".parse()? })
}
