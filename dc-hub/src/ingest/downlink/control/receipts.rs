//! Answers a site's question for receipts.

use anyhow::{Context, ensure};
use archive::{LedgerSender, VaultArchive};
use sender::RECEIPT_LEDGERS_MAX;
use wire::{LedgerId, Seq, frame, proto};

use super::ControlStreamTask;

/// In one answer. Each ledger gets its share, and the site asks again for the rest.
const RECEIPTS_MAX: usize = 128;

impl ControlStreamTask {
    pub(super) async fn send_receipts(&mut self, wanted: proto::WantReceipts) -> anyhow::Result<()> {
        let peer = self.peer.clone();
        let read = move || answer(peer.downlink.vault.archive(), &peer.sender, &wanted.ledgers);
        let receipts = tokio::task::spawn_blocking(read).await.context("read receipts")??;
        let mut message = proto::HubMessage { kind: Some(proto::hub_message::Kind::Receipts(receipts)) };
        // A site that sends compressed messages also reads them.
        if !self.received.is_empty() {
            message = self.sent.compress(message);
        }
        frame::write(&mut self.send, &message).await.context("write control stream")
    }
}

/// A site gets those of all its ledgers, a host those of the ledgers that it has forwarded.
fn answer(
    archive: &VaultArchive,
    sender: &LedgerSender,
    wanted: &[proto::WantedReceipts],
) -> anyhow::Result<proto::Receipts> {
    ensure!(
        wanted.len() <= RECEIPT_LEDGERS_MAX,
        "asked for the receipts of {} ledgers at once; at most {RECEIPT_LEDGERS_MAX} are allowed",
        wanted.len()
    );
    let mut ledgers = Vec::new();
    for one in wanted {
        let ledger = LedgerId::from_proto(one.ledger.as_ref()).context("receipts")?;
        let is_theirs = match sender.host {
            None => archive.is_of_site(&ledger, &sender.site),
            Some(_) => archive.ledger(&ledger).is_some_and(|record| sender.owns(&record)),
        };
        if is_theirs {
            let share = RECEIPTS_MAX / wanted.len();
            ledgers.push(archive.receipts_from(&ledger, Seq(one.first_seq), share).context("read receipts")?);
        }
    }
    Ok(proto::Receipts { ledgers })
}

#[cfg(test)]
mod tests {
    use archive::fixtures::{ledger, open_ledger, site};
    use wire::SiteId;

    use super::*;

    #[test]
    fn a_sender_learns_only_about_its_own_ledgers_and_about_few_at_once() {
        let dir = tempfile::tempdir().unwrap();
        let archive = VaultArchive::open(dir.path()).unwrap();
        open_ledger(&archive, &ledger(1));
        let wanted = |origin| proto::WantedReceipts { ledger: Some(ledger(origin).to_proto()), first_seq: 0 };
        let answered = |sender| answer(&archive, &sender, &[wanted(1), wanted(2)]).unwrap().ledgers.len();
        assert_eq!(answered(LedgerSender::agent(&site())), 1);
        assert_eq!(answered(LedgerSender::agent(&SiteId::new("shop-2").unwrap())), 0);
        assert_eq!(answered(LedgerSender { site: site(), host: Some("shop-2".into()) }), 0);
        let many = vec![wanted(1); RECEIPT_LEDGERS_MAX + 1];
        assert!(answer(&archive, &LedgerSender::agent(&site()), &many).is_err());
    }
}
