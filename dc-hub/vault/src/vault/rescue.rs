//! After the index was lost: enters the files of a site that doesn't connect, and hands them to their original entries if it does
//! after all. [`archive::VaultArchive::rescue_files`] says how.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use archive::TombstoneDestination;
use archive::{ArchiveChange, ArchiveError, ArchiveReader};
use media::proof::original_segment_name;
use parking_lot::Mutex;
use tokio::sync::OwnedMutexGuard;
use wire::proto::GapCause;
use wire::{LedgerId, Seq, SiteId, StreamId, UnixMicros};

use super::{Vault, VaultError};

/// The sites that may have rescued files. Each has a lock, so that no entry arrives for a file that is being moved.
pub(super) struct RescuedSites(Mutex<BTreeMap<SiteId, Arc<tokio::sync::Mutex<()>>>>);

impl RescuedSites {
    pub(super) fn of(archive: &ArchiveReader) -> Result<Self, ArchiveError> {
        let sites = archive.rescue_ledgers()?.into_iter().map(|(site, _)| (site, Arc::default()));
        Ok(Self(Mutex::new(sites.collect())))
    }
}

impl Vault {
    /// `None` if no file of the site is rescued or can be, which is nearly always so.
    pub(super) async fn lock_rescue(&self, site: &SiteId) -> Option<OwnedMutexGuard<()>> {
        let lock = match self.archive().is_index_lost() {
            true => self.rescued.0.lock().entry(site.clone()).or_default().clone(),
            false => self.rescued.0.lock().get(site)?.clone(),
        };
        Some(lock.lock_owned().await)
    }

    /// Completes a lost index without the sites that are absent. It stops for a site that connects meanwhile, whose own entries
    /// prove more. A site that fails keeps no other waiting.
    pub async fn adopt_files_of_absent_sites(
        &self,
        is_absent: impl Fn(&SiteId) -> bool,
    ) -> Result<(), VaultError> {
        let sites = self.blocking(|vault| vault.archive().sites_on_disk()).await?;
        if sites.is_empty() {
            self.archive().finish_index_rebuild(0)?;
        }
        let mut result = Ok(());
        for site in sites {
            if is_absent(&site) && self.awaits_adoption(&site)? {
                result = result.and(self.rescue_site(&site, &is_absent).await);
            }
        }
        result
    }

    async fn rescue_site(
        &self,
        site: &SiteId,
        is_absent: &impl Fn(&SiteId) -> bool,
    ) -> Result<(), VaultError> {
        let of = site.clone();
        for files in self.blocking(move |vault| vault.archive().files_by_folder(&of)).await? {
            let (alone, of) = (self.lock_rescue(site).await, site.clone());
            if !is_absent(site) {
                return Ok(());
            }
            let rescue = move |vault: &Self| {
                let _alone = alone;
                vault.rescue_folder(&of, &files)
            };
            self.blocking(rescue).await?;
        }
        self.adopt_unindexed_files(site).await.map(drop)
    }

    fn rescue_folder(&self, site: &SiteId, files: &[PathBuf]) -> Result<(), ArchiveError> {
        let archive = self.archive();
        let Some(ledger) = archive.rescue_files(site, files)? else { return Ok(()) };
        let entries = archive.entries(&ledger, 0..archive.ledger(&ledger).map_or(0, |record| record.next))?;
        tracing::warn!(
            %site, %ledger, segments = entries.len(),
            "entered footage from its files, without the recorder's signatures; they return if the site connects"
        );
        // Without the index, the journal has taken the parts of complete segments for unfinished ones.
        for entry in &entries {
            if let Some((segment, name)) = entry.segment().zip(original_segment_name(&ledger, entry))
                && self.journal().site_of(&name.0, name.1).as_ref() == Some(site)
                && self.first_missing_from_segment(&ledger, segment, &name).is_none()
            {
                self.journal().forget(&name.0, name.1);
            }
        }
        Ok(())
    }

    /// Hands the rescued files that begin at these times to their original entries, and deletes the copies.
    pub(super) fn return_rescued(
        &self,
        (site, stream): (&SiteId, &StreamId),
        starts: impl IntoIterator<Item = UnixMicros>,
    ) -> Result<(), ArchiveError> {
        let (archive, mut needless) = (self.archive(), Vec::new());
        for start in starts {
            needless.extend(archive.return_rescued_files((site, stream), start)?);
        }
        if needless.is_empty() {
            return Ok(());
        }
        let at = wire::clock::wall();
        let ledger = TombstoneDestination::Vault(self.origin()).ledger(archive, site, stream, at)?;
        // No footage goes: the original entry has the same file. Any other cause would later be shown in place of its expiry.
        let free = |(of, seq): (LedgerId, Seq)| ArchiveChange::Free {
            ledger: ledger.clone(),
            at,
            of,
            seqs: (seq.0..seq.0 + 1).into(),
            cause: GapCause::Expired,
        };
        let freed = archive.submit_all_blocking(needless.into_iter().map(free).collect());
        let count = freed.len();
        freed.into_iter().try_for_each(|done| done.map(drop))?;
        archive.delete_freed_files(count).map(drop)
    }

    /// Catches up on the entries for which that was interrupted.
    pub(super) async fn return_all_rescued(&self, site: &SiteId) -> Result<(), VaultError> {
        let Some(alone) = self.lock_rescue(site).await else { return Ok(()) };
        let site = site.clone();
        self.blocking(move |vault| {
            let _alone = alone;
            for (_, ledger) in vault.archive().rescue_ledgers()?.iter().filter(|(of, _)| *of == site) {
                vault.return_rescued((&site, &ledger.stream), vault.archive().returnable_times(ledger)?)?;
            }
            Ok(())
        })
        .await
    }

    pub(crate) async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Self) -> Result<T, ArchiveError> + Send + 'static,
    ) -> Result<T, VaultError> {
        let vault = self.clone();
        Ok(tokio::task::spawn_blocking(move || work(&vault)).await.unwrap_or(Err(ArchiveError::Closed))?)
    }
}

#[cfg(test)]
mod tests;
