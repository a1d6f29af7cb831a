//! Fetches the hub's receipts, so that an export at the site shows them too.
//!
//! The archive knows which are missing, so none is lost with a connection. One question is open at a time. A hub of an earlier
//! release never answers it, and gets no other.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use wire::{LedgerId, Seq, proto};

use super::context::SenderContext;
use super::source::RecorderKind;

/// In one question.
pub const RECEIPT_LEDGERS_MAX: usize = 64;
/// Once the site is up to date it waits so long before it asks again, so that several streams share the packets of one question.
const GATHERING: Duration = Duration::from_secs(2);

pub(crate) async fn fetch(shared: Arc<SenderContext>) -> anyhow::Result<()> {
    let (source, requests) = (&shared.source, &shared.receipts);
    shared.welcomed.wait().await;
    let awaiting = source.archive.map_site_ledgers(&source.site, |ledger, record| {
        let is_ours = source.recorder == RecorderKind::Own || source.sends(ledger, record);
        (is_ours && record.awaiting_receipts.is_some()).then(|| ledger.clone())
    });
    awaiting.into_iter().for_each(|ledger| requests.ask_for(ledger));
    loop {
        let with_first = |ledger| source.archive.wanted_receipts(&ledger).map(|first| (ledger, first));
        let due = requests.next_ledgers(RECEIPT_LEDGERS_MAX).await;
        let is_full = due.len() == RECEIPT_LEDGERS_MAX;
        let asked: Vec<(LedgerId, Seq)> = due.into_iter().filter_map(with_first).collect();
        if asked.is_empty() {
            continue;
        }
        let wanted = |(ledger, first): &(LedgerId, Seq)| proto::WantedReceipts {
            ledger: Some(ledger.to_proto()),
            first_seq: first.0,
        };
        let ledgers = asked.iter().map(wanted).collect();
        shared.answer(proto::site_message::Kind::WantReceipts(proto::WantReceipts { ledgers }));
        shared.wake.notify_one();
        let mut answers = requests.next_answer().await.ledgers;
        let is_asked = |ledger: LedgerId| asked.iter().any(|(one, _)| *one == ledger);
        answers.retain(|answer| LedgerId::from_proto(answer.ledger.as_ref()).is_ok_and(is_asked));
        let archive = source.archive.clone();
        let taken = tokio::task::spawn_blocking(move || archive.take_receipts(answers));
        if let Err(error) = taken.await.context("store receipts")? {
            tracing::warn!(%error, "can't store the hub's receipts; asking again with the next entries");
        }
        let mut is_behind = is_full;
        for (ledger, first) in asked {
            if source.archive.wanted_receipts(&ledger).is_some_and(|now| now > first) {
                requests.ask_for(ledger);
                is_behind = true;
            }
        }
        if !is_behind {
            tokio::time::sleep(GATHERING).await;
        }
    }
}
