//! Tries to download the site's footage from the hub, segment by segment.

use anyhow::{Context, ensure};
use wire::{frame, proto};

use crate::hostile::Stage;
use crate::hostile::forgery::origin;

pub(super) fn run(stage: &mut Stage<'_>) -> anyhow::Result<()> {
    let mut got = 0;
    for facts in &stage.ledgers {
        for seq in facts.acked.values() {
            let ledger = Some(facts.ledger.to_proto());
            let fetched = stage.thief.run(async {
                let session = stage.thief.log_in(origin(), Vec::new()).await?;
                // The first stream behind the control stream is for heartbeats.
                let _heartbeats = open(&session.connection, &proto::SiteMessage::default()).await?;
                let fetch = proto::Fetch { ledger, seq, ..Default::default() };
                let (_send, receive) = open(&session.connection, &fetch).await?;
                let mut reader = frame::Reader::new(receive, frame::CONTROL_BYTES_MAX);
                reader.next::<proto::Fetched>().await?.context("the hub doesn't answer")
            })?;
            got += u64::from(fetched.code() == proto::FetchedCode::Held);
        }
    }
    ensure!(got == 0, "the thief got {got} segments");
    Ok(())
}

async fn open<M: prost::Message>(
    connection: &quinn::Connection,
    first: &M,
) -> anyhow::Result<(quinn::SendStream, quinn::RecvStream)> {
    let (mut send, receive) = connection.open_bi().await.context("open stream")?;
    frame::write(&mut send, first).await.context("write")?;
    Ok((send, receive))
}
