//! What the hub knows about the cameras of one site.

use serde::{Deserialize, Serialize};

use crate::catalog::{CAMERAS_MAX, Catalog};
use crate::change::{CatalogChange, Rejection};

/// Fewer than the history holds, so that the outcome of each can be looked up.
const WAITING_MAX: usize = 16;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CatalogMirror {
    /// As the site last reported it.
    pub catalog: Catalog,
    /// Delivered one at a time, oldest first.
    pub waiting: Vec<CatalogChange>,
    /// Why the site can't store the first waiting change.
    pub stalled: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MirrorCommand {
    Submit(CatalogChange),
    /// The site's present catalog. The changes in it are no longer waiting.
    Report(Catalog),
    Stall(String),
}

impl CatalogMirror {
    /// A rejected command changes nothing.
    pub fn apply(&mut self, command: &MirrorCommand) -> Result<(), Rejection> {
        match command {
            MirrorCommand::Submit(change) => {
                self.check(change)?;
                self.waiting.push(change.clone());
            }
            MirrorCommand::Report(catalog) => {
                self.waiting.retain(|change| !catalog.has_seen(change.id));
                (self.catalog, self.stalled) = (catalog.clone(), None);
            }
            MirrorCommand::Stall(_) if self.waiting.is_empty() => return Err(Rejection::NoChange),
            MirrorCommand::Stall(why) => self.stalled = Some(why.clone()),
        }
        Ok(())
    }

    /// Whether the change can be submitted.
    pub fn check(&self, change: &CatalogChange) -> Result<(), Rejection> {
        self.expected().check(&change.edits)?;
        let edits: usize = self.waiting.iter().chain([change]).map(|change| change.edits.len()).sum();
        if self.waiting.len() >= WAITING_MAX || edits > CAMERAS_MAX {
            return Err(Rejection::TooManyWaiting);
        }
        Ok(())
    }

    /// The catalog after all waiting changes, provided that their cameras work and nothing changes at the site.
    pub fn expected(&self) -> Catalog {
        let mut catalog = self.catalog.clone();
        for change in &self.waiting {
            catalog.record(change.clone(), Ok(()));
        }
        catalog
    }
}
