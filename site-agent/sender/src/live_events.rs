//! Chooses the live parts of what is only sent at times: streams around events, and a partner's copy.

use std::collections::BTreeMap;
use std::sync::Arc;

use archive::live::{KeptPart, LivePart};
use wire::{LedgerId, ReplicationMode, SegmentNumber, StreamId};

use crate::around_events::Period;
use crate::context::SenderContext;

/// For each ledger: the latest segment that went live in this connection, and its next part.
#[derive(Default)]
pub(crate) struct LiveEvents(BTreeMap<LedgerId, (SegmentNumber, u32)>);

impl LiveEvents {
    /// What is to be sent now that this part was recorded. A segment that went live stays so until its end.
    pub(crate) async fn recorded(
        &mut self,
        context: &SenderContext,
        part: Arc<LivePart>,
    ) -> anyhow::Result<Vec<Arc<LivePart>>> {
        match self.0.get_mut(&part.ledger).filter(|(segment, _)| *segment == part.segment) {
            Some((_, next)) if part.part < *next => Ok(Vec::new()),
            Some((_, next)) => {
                *next = part.part + 1;
                Ok(vec![part])
            }
            None => self.begin(context, &part.ledger.stream).await,
        }
    }

    /// The stream's open segment from its beginning, if it has just become needed.
    pub(crate) async fn begin(
        &mut self,
        context: &SenderContext,
        stream: &StreamId,
    ) -> anyhow::Result<Vec<Arc<LivePart>>> {
        let source = &context.source;
        let mut kept = source.live.kept(&source.site, stream);
        let touched = kept.iter().map(KeptPart::description).rfind(|part| {
            self.0.get(&part.ledger).is_none_or(|(segment, _)| *segment < part.segment)
                && is_needed(context, part)
                && source.sends_part(part)
        });
        let Some((ledger, segment)) = touched.map(|part| (part.ledger.clone(), part.segment)) else {
            return Ok(Vec::new());
        };
        kept.retain(|part| part.description().ledger == ledger);
        let next = kept.iter().map(|part| part.description().part + 1).max().unwrap_or(0);
        self.0.insert(ledger, (segment, next));
        load_from_beginning(kept).await
    }
}

/// Reads the parts of an open segment that goes live after it has begun.
pub(crate) async fn load_from_beginning(kept: Vec<KeptPart>) -> anyhow::Result<Vec<Arc<LivePart>>> {
    // They haven't waited in the queue, so their age must not drop it.
    let since = wire::clock::now();
    let renew = move |part: Arc<LivePart>| Arc::new(LivePart { since, ..LivePart::clone(&part) });
    // What can't be read now is sent as backlog, once its segment is complete.
    let load = move || kept.into_iter().filter_map(KeptPart::load).map(renew).collect();
    Ok(tokio::task::spawn_blocking(load).await?)
}

fn is_needed(context: &SenderContext, part: &LivePart) -> bool {
    let (source, ledger) = (&context.source, &part.ledger);
    if !source.is_partner_copy(ledger) {
        return source.replication.owed().touches(&ledger.stream, Period { from: part.start, to: part.end });
    }
    match source.mode(ledger) {
        ReplicationMode::Live => {
            source.replication.site_may_be_lost() || context.watched.lock().contains(ledger)
        }
        // As at the site itself, while no detector works.
        ReplicationMode::Events => source.replication.site_may_be_lost(),
        ReplicationMode::Scheduled | ReplicationMode::OnDemand | ReplicationMode::Never => false,
    }
}
