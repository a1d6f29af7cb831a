//! Sends entries with extreme timestamps, repeatedly, like an agent that retries after each disconnect.

use bytes::Bytes;
use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::{UnixMicros, proto};

use crate::hostile::Stage;
use crate::hostile::forgery::{Segment, origin};

const TIMES: usize = 5;

pub(super) fn run(stage: &mut Stage<'_>) -> anyhow::Result<()> {
    let event = |at_us| {
        let event = proto::Event {
            at_us,
            kind: "onvif.metadata".to_owned(),
            content_type: "text/plain".to_owned(),
            body: Bytes::from_static(b"motion"),
        };
        Entry::new(UnixMicros(at_us), Kind::Event(event))
    };
    let gap = |start_us, end_us| {
        let gap = proto::Gap { start_us, end_us, ..Default::default() };
        Entry::new(wire::clock::wall(), Kind::Gap(gap))
    };
    let forever = Segment::new(wire::SegmentNumber(1), (UnixMicros(i64::MIN), UnixMicros(i64::MAX)), 100);
    let entries = [event(i64::MAX), event(i64::MIN), gap(i64::MIN, i64::MAX), forever.entry()];
    for _ in 0..TIMES {
        for entry in &entries {
            stage.thief.run(async {
                let mut session = stage.thief.log_in(origin(), stage.ledgers.clone()).await?;
                let ledger = session.open("till-2/main").await?;
                session.entries(&ledger, 0, std::slice::from_ref(entry)).await?;
                // An event is acknowledged like a segment.
                session.await_answer().await
            })?;
        }
    }
    Ok(())
}
