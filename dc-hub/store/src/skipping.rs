//! Finds a site's newest summary, and lists only the index objects that it doesn't stand for.

use archive::{AppliedSummary, VaultArchive};
use wire::SiteId;

use crate::bucket::Listed;
use crate::error::StoreError;
use crate::objects::{IndexObject, day_of, midnight, time_of};
use crate::pending_summary::PendingSummary;
use crate::store::Store;

impl Store {
    /// The site's index objects, in order, except for those of skipped days.
    pub async fn list_index_objects(&self, site: &SiteId) -> Result<Vec<Listed>, StoreError> {
        let (keyring, summary) = (self.keyring(), self.summary_in_force(site)?);
        let mut listed = Vec::new();
        for day in &summary.kept_days {
            listed.extend(self.bucket().list(&keyring.index_day_prefix(site, midnight(*day)), None).await?);
        }
        let after =
            (summary.until_day > 0).then(|| keyring.index_day_prefix(site, midnight(summary.until_day)));
        listed.extend(self.bucket().list(&keyring.index_prefix(site), after.as_deref()).await?);
        Ok(listed)
    }

    /// Tells by its name whether a summary stands for an index object.
    pub fn skipped_objects(
        &self,
        site: &SiteId,
    ) -> Result<impl Fn(&str) -> bool + Send + Sync + use<>, StoreError> {
        let summary = self.summary_in_force(site)?;
        Ok(move |name: &str| day_of(name).is_some_and(|day| summary.skips(day)))
    }

    /// A site's summaries, oldest first.
    pub(crate) async fn summaries(&self, site: &SiteId) -> Result<Vec<Listed>, StoreError> {
        let listed = self.bucket().list(&self.keyring().summaries_prefix(site), None).await?;
        Ok(listed.into_iter().filter(|one| time_of(&one.name).is_some()).collect())
    }

    /// The days that a summary stands for. `None` if it is missing or damaged.
    pub(crate) async fn skipped_by(&self, name: &str) -> Result<Option<AppliedSummary>, StoreError> {
        Ok(self.read_summary(name).await?.map(|IndexObject { until_day, mut kept_days, .. }| {
            kept_days.sort_unstable();
            AppliedSummary { name: String::new(), until_day, kept_days }
        }))
    }

    /// `None` if it is missing or damaged.
    pub(crate) async fn read_summary(&self, name: &str) -> Result<Option<IndexObject>, StoreError> {
        match self.read_index_object(name).await {
            Ok(summary) => Ok(Some(summary)),
            Err(StoreError::NotFound(_) | StoreError::Damaged(_)) => self.check_marker().await.map(|()| None),
            Err(error) => Err(error),
        }
    }

    /// Begins to apply the newest summary that can be read, unless this node has it.
    pub(crate) async fn open_summary(&self, site: &SiteId) -> Result<(), StoreError> {
        let known = self.summary_in_force(site)?.name;
        for Listed { name, .. } in
            self.summaries(site).await?.into_iter().rev().take_while(|one| one.name > known)
        {
            let Some(object) = self.read_summary(&name).await? else {
                tracing::warn!(%site, object = name, "can't read a summary: reading the index objects instead");
                continue;
            };
            let (state, opened) = (self.site(site), PendingSummary::new(site.clone(), name, object));
            let begin = move |archive: &VaultArchive, _: &str| {
                let mut pending = state.applying.lock();
                state.following.lock().summary = Some(opened.summary.clone());
                pending.insert(opened).advance(archive)
            };
            return self.in_archive(begin).await;
        }
        Ok(())
    }

    /// Ends the work on a summary once all of it is applied.
    pub(crate) async fn conclude_summary(&self, site: &SiteId) -> Result<(), StoreError> {
        let state = self.site(site);
        if state.following.lock().summary.is_none() {
            return Ok(());
        }
        let conclude = move |archive: &VaultArchive, _: &str| {
            let mut pending = state.applying.lock();
            let Some(summary) = pending.as_mut() else { return Ok(Vec::new()) };
            summary.advance(archive)?;
            if !summary.is_applied() {
                return Ok(Vec::new());
            }
            let late = summary.conclude(archive)?;
            (*pending, state.following.lock().summary) = (None, None);
            Ok(late)
        };
        // After a failure they stay among the applied objects, until the next summary.
        for object in self.in_archive(conclude).await? {
            tracing::warn!(%site, object = object.name, "an index object has a day that is skipped: uploading what it said again");
            self.restate(site, &object).await?;
        }
        Ok(())
    }
}
