//! Clears up the segments that were unfinished when their site moved. The site sends them whole to its new keeper, unless it
//! has died meanwhile: then these are its last seconds.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use cluster::relay::call;
use service::workers::Worker;
use vault::salvage::salvage_abandoned_segment;
use wire::{LedgerId, SegmentNumber, SiteId};

use super::{ANSWER_TIMEOUT, Keepers};

call!(pub(super) COMPLETE = "keepers/complete-segments":
    Vec<SegmentName> => Vec<SegmentName>, within ANSWER_TIMEOUT);

pub(super) const TICK: Duration = Duration::from_secs(1);
/// Three segments of the usual length. What is salvaged needlessly is only a second copy.
pub(super) const SALVAGE_AFTER: Duration = Duration::from_secs(30);

pub(super) type SegmentName = (LedgerId, SegmentNumber);

pub(super) fn which_are_complete(
    keepers: &Keepers,
    mut segments: Vec<SegmentName>,
) -> Result<Vec<SegmentName>, String> {
    let archive = keepers.vault.archive();
    segments.retain(|(ledger, number)| matches!(archive.seq_of(ledger, *number), Ok(Some(seq)) if archive.is_present(ledger, seq)));
    Ok(segments)
}

pub(super) async fn run(keepers: &Keepers, worker: &Worker) {
    let mut waiting = BTreeMap::<SiteId, Instant>::new();
    loop {
        keepers.log.wait_for(|state| keepers.kept_by_others(state).next().is_some()).await;
        worker.rest(TICK).await;
        let (state, before) = (keepers.log.state(), std::mem::take(&mut waiting));
        for (name, site) in keepers.kept_by_others(&state) {
            let tails = keepers.vault.journal().of_site(name);
            let Some(keeper) = site.vault.filter(|_| !tails.is_empty() && !(keepers.is_connected)(name))
            else {
                continue;
            };
            let since = before.get(name).copied().unwrap_or_else(wire::clock::now);
            waiting.insert(name.clone(), since);
            let names: Vec<SegmentName> =
                tails.iter().map(|tail| (tail.ledger.clone(), tail.segment)).collect();
            let complete = keepers.relay.ask(keeper, COMPLETE, &names).await.unwrap_or_default();
            for (tail, segment) in tails.iter().zip(&names) {
                if complete.contains(segment) {
                    keepers.vault.journal().forget(&tail.ledger, tail.segment);
                } else if wire::clock::since(since) >= SALVAGE_AFTER
                    && let Err(error) = salvage_abandoned_segment(&keepers.vault, tail).await
                {
                    tracing::warn!(site = %name, %error, "can't recover an unfinished segment; trying again later");
                    worker.record_error(error);
                    waiting.remove(name);
                }
            }
        }
    }
}
