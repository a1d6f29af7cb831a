//! Stores the entries that arrive on the control stream, and what stands for pruned ones.

use anyhow::{Context, bail};
use cluster::boot;
use sender::batch::{unpack_pruned, unpack_with_receipts};
use vault::{ReturnedEntries, VaultError};
use wire::chain::ChainHead;
use wire::entry::Entry;
use wire::session::hub::{Peer, VaultView};
use wire::{LedgerId, OriginKind, Seq, proto};

use super::ControlStreamTask;

pub(super) struct ChainPosition {
    ledger: LedgerId,
    next: Seq,
    head: ChainHead,
}

impl ControlStreamTask {
    /// Whether to store entries, or what stands for them.
    fn takes_entries(&self, ledger: &LedgerId) -> anyhow::Result<bool> {
        if self.peer.ledgers.is_refused(ledger) {
            return Ok(false); // in flight when the site was notified
        }
        if !self.session.knows(ledger) {
            bail!("received entries of ledger {ledger}, which was never offered");
        }
        Ok(true)
    }

    /// Footage comes back to the node that has written it, which has all the entries, or has pruned them.
    fn comes_back(&self, ledger: &LedgerId) -> bool {
        let is_written_here = |record: archive::LedgerRecord| record.is_written_here();
        self.peer.copies_of.is_some()
            && self.peer.downlink.vault.archive().ledger(ledger).is_some_and(is_written_here)
    }

    pub(super) async fn pruned(&mut self, message: &proto::Pruned) -> anyhow::Result<()> {
        let ledger = LedgerId::from_proto(message.ledger.as_ref()).context("pruned entries")?;
        if !self.takes_entries(&ledger)? {
            return Ok(());
        }
        let entries = unpack_pruned(message).with_context(|| format!("entries of {ledger}"))?;
        let (vault, seqs) = (self.peer.downlink.vault.clone(), message.first..message.next);
        if !self.comes_back(&ledger)
            && let Err(error) = vault.store_pruned(&self.peer.site, &ledger, &entries).await
        {
            return self.handle_store_error(&ledger, error).await;
        }
        self.session.pruned_stored(&vault, &ledger, &seqs.into());
        self.last_pruned = Some(ChainPosition { ledger, next: entries.next, head: entries.head });
        self.handle_offer_complete().await
    }

    /// Another node may have footage whose entries are pruned here. A site isn't believed: the chain couldn't prove it wrong.
    async fn store_entries(
        &mut self,
        ledger: &LedgerId,
        first: Seq,
        entries: &[Entry],
        receipts: &[proto::Receipt],
    ) -> Result<(), VaultError> {
        let (vault, site) = (&self.peer.downlink.vault, &self.peer.site);
        if !self.comes_back(ledger) {
            vault.store_copied_entries(site, ledger, first, entries.to_vec(), receipts).await?;
        }
        if self.peer.kind != Peer::Node {
            return Ok(());
        }
        let before = self.last_pruned.as_ref().filter(|last| last.ledger == *ledger && last.next == first);
        let head_before = before.map(|last| last.head);
        vault.unprune(site, ledger, ReturnedEntries { first, head_before, entries, receipts }).await
    }

    pub(super) async fn entries(&mut self, message: &proto::Entries) -> anyhow::Result<()> {
        let ledger = LedgerId::from_proto(message.ledger.as_ref()).context("entries")?;
        let first = Seq(message.first_seq);
        if !self.takes_entries(&ledger)? {
            return Ok(());
        }
        let is_copy = self.peer.copies_of.is_some();
        let (entries, mut receipts) =
            unpack_with_receipts(message).with_context(|| format!("entries of {ledger}"))?;
        let vault = self.peer.downlink.vault.clone();
        if !is_copy && !receipts.is_empty() {
            let (archive, ledger, entries) = (vault.archive().clone(), ledger.clone(), entries.clone());
            let check = move || archive.genuine_receipts(&ledger, first, &entries, receipts);
            receipts = tokio::task::spawn_blocking(check).await.context("check receipts")?;
        }
        match self.store_entries(&ledger, first, &entries, &receipts).await {
            Ok(()) if self.comes_back(&ledger) => {
                self.session.entries_stored(&vault, &ledger, first, &entries);
                Ok(())
            }
            Ok(()) => {
                if is_copy {
                    let times = &message.received_us[..message.received_us.len().min(entries.len())];
                    vault.backdate_arrival(&ledger, first, times).await.context("store times of arrival")?;
                }
                // In calm times entries are all that shows that a partner can deliver.
                if ledger.origin.kind() == OriginKind::Partner
                    && entries.iter().any(|one| one.segment().is_some())
                {
                    self.peer.downlink.sites.note_footage(&self.peer.sender, boot());
                }
                self.session.entries_stored(&vault, &ledger, first, &entries);
                let asked = self.peer.downlink.fetch_requests.select_requested(
                    &self.peer.site,
                    &ledger,
                    first,
                    &entries,
                );
                if self.offered && !asked.is_empty() && self.peer.sender.host.is_none() {
                    let held = vault.held(&ledger);
                    self.request_bytes(&ledger, &asked.difference(&held));
                }
                self.handle_offer_complete().await
            }
            Err(error) => self.handle_store_error(&ledger, error).await,
        }
    }

    async fn handle_store_error(&mut self, ledger: &LedgerId, error: VaultError) -> anyhow::Result<()> {
        match error {
            VaultError::Archive(error) if error.affects_single_ledger() => {
                tracing::error!(
                    site = %self.peer.sender, %error,
                    "quarantined a recording from this site: further data for it is rejected, and footage \
                     already stored is kept. If you suspect that the site's recorder was stolen, revoke its \
                     certificate"
                );
                self.refuse_ledger(ledger, proto::RefuseCode::Chain, &error.to_string()).await
            }
            error => Err(error).context("store entries"),
        }
    }
}
