//! Applies the commands about updates of sites.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::{CommandRefusal, ControlState, LogPosition};
use crate::control::updates::{
    OPEN_UPDATES_MAX, SiteOutcome, SiteResult, UPDATES_KEPT, UpdateCommand, UpdateId, UpdateRecord,
    UpdateRefusal, UpdateRegistry, UpdateSpec, UpdateStop,
};
use crate::ids::SiteId;

impl ControlState {
    pub fn updates(&self) -> &Arc<UpdateRegistry> {
        &self.updates
    }

    pub(super) fn apply_update_command(
        &mut self,
        at: LogPosition,
        command: &UpdateCommand,
    ) -> Result<(), CommandRefusal> {
        let mut all = UpdateRegistry::clone(&self.updates);
        match command {
            UpdateCommand::Begin { spec, .. } if all.id_of(spec).is_some() => {}
            UpdateCommand::Begin { spec, sites } => {
                all.begin(spec, sites)?;
            }
            UpdateCommand::GiveTurn { id, site } => {
                let update = all.get_mut(*id)?;
                if !update.installing.contains_key(site) {
                    let is_due = update.is_running() && self.update_hindrance(update, site).is_none();
                    if !is_due || !update.waiting.remove(site) {
                        return Err(UpdateRefusal::NotItsTurn(site.clone()).into());
                    }
                    update.installing.insert(site.clone(), at.index);
                }
            }
            UpdateCommand::ReturnTurn { id, site } => {
                let update = all.get_mut(*id)?;
                update.waiting.extend(update.installing.remove(site).map(|_| site.clone()));
            }
            UpdateCommand::Stop { id, site, why } => all.get_mut(*id)?.stop(at, site, why),
            UpdateCommand::Conclude { id, site, result } => all.get_mut(*id)?.conclude(at, site, result),
            UpdateCommand::Cancel { id, by } => {
                let update = all.get_mut(*id)?;
                if update.may_be_cancelled() {
                    update.cancelled_by = Some(by.clone());
                } else if update.cancelled_by.is_none() {
                    return Err(UpdateRefusal::Over(*id).into());
                }
            }
        }
        if all == *self.updates {
            return Err(CommandRefusal::NoChange);
        }
        self.updates = Arc::new(all);
        Ok(())
    }
}

impl UpdateRegistry {
    /// What the update would be if it began now.
    pub fn preview(
        &self,
        spec: &UpdateSpec,
        sites: &BTreeSet<SiteId>,
    ) -> Result<Arc<UpdateRecord>, UpdateRefusal> {
        self.clone().begin(spec, sites)
    }

    fn get_mut(&mut self, id: UpdateId) -> Result<&mut UpdateRecord, UpdateRefusal> {
        self.updates.get_mut(&id).map(Arc::make_mut).ok_or(UpdateRefusal::Unknown(id))
    }

    fn begin(
        &mut self,
        spec: &UpdateSpec,
        sites: &BTreeSet<SiteId>,
    ) -> Result<Arc<UpdateRecord>, UpdateRefusal> {
        let id = self.updates.last_key_value().map_or(1, |(last, _)| last + 1);
        for earlier in self.updates.values_mut().filter(|update| update.is_running()).map(Arc::make_mut) {
            for site in earlier.waiting.extract_if(.., |site| sites.contains(site)) {
                let detail = format!("update {id} has taken it over");
                earlier.results.insert(site, SiteResult { outcome: SiteOutcome::Skipped, detail });
            }
        }
        if self.updates.values().filter(|update| update.is_open()).count() >= OPEN_UPDATES_MAX {
            return Err(UpdateRefusal::TooMany);
        }
        let oldest_over = self.all().find(|(_, update)| !update.is_open()).map(|(id, _)| id);
        if let Some(oldest) = oldest_over.filter(|_| self.updates.len() >= UPDATES_KEPT) {
            self.updates.remove(&oldest);
        }
        let update = Arc::new(UpdateRecord {
            spec: Arc::new(spec.clone()),
            waiting: sites.clone(),
            installing: BTreeMap::new(),
            results: BTreeMap::new(),
            is_proven: false,
            stopped: None,
            cancelled_by: None,
        });
        self.updates.insert(id, update.clone());
        Ok(update)
    }
}

impl UpdateRecord {
    /// Only a site whose turn it is can stop the others.
    fn stop(&mut self, at: LogPosition, site: &SiteId, why: &str) {
        if self.installing.contains_key(site) && self.stopped.is_none() {
            self.stopped = Some(UpdateStop { site: site.clone(), why: why.to_owned(), at: at.time });
        }
    }

    fn conclude(&mut self, at: LogPosition, site: &SiteId, result: &SiteResult) {
        let has_turn = self.installing.contains_key(site);
        let is_open = has_turn || self.waiting.contains(site) || self.has_vanished(site);
        if !is_open || (result.outcome == SiteOutcome::Vanished && !has_turn) {
            return;
        }
        match result.outcome {
            SiteOutcome::Updated => self.is_proven |= has_turn,
            SiteOutcome::Skipped => {}
            _ => self.stop(at, site, &result.detail),
        }
        self.waiting.remove(site);
        self.installing.remove(site);
        self.results.insert(site.clone(), result.clone());
    }
}
