//! The cameras of one site, and their history.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use serde::{Deserialize, Serialize};

use crate::change::{CameraEdit, CameraSettings, CatalogChange, ChangeId, Rejection};

/// Including those in the site's file. A standby accepts no more.
pub const CAMERAS_MAX: usize = wire::limits::CAMERAS_OF_SITE.max;
/// In one change, and in the whole history, so that any roll-back fits into one change.
pub const EDITS_MAX: usize = 128;
/// The history is short because the control log holds that of every site. The audit log goes back further.
const REVISIONS_MAX: usize = 20;
/// Enough for that many changes of one camera each. The latest revision stays even if it is larger.
const HISTORY_BYTES_MAX: usize = 16 << 10;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Catalog {
    /// The public key with which passwords are encrypted for the site.
    pub sealing_key: String,
    pub cameras: BTreeMap<String, CameraSettings>,
    /// The names of the cameras in the site's file, by id. They override entries of `cameras`.
    pub in_file: BTreeMap<String, String>,
    /// Oldest first.
    pub history: VecDeque<Revision>,
    /// Kept apart because changes at the site may push it out of the history before the hub has seen it.
    pub last_from_hub: Option<ChangeId>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Revision {
    pub number: u64,
    pub change: CatalogChange,
    /// A rejected change of the hub keeps its number, so that its author can look it up.
    pub rejection: Option<Rejection>,
}

impl Catalog {
    /// 0 before the first change.
    pub fn revision(&self) -> u64 {
        self.history.back().map_or(0, |revision| revision.number)
    }

    pub fn revision_of(&self, change: ChangeId) -> Option<&Revision> {
        self.history.iter().find(|revision| revision.change.id == change)
    }

    pub fn has_seen(&self, change: ChangeId) -> bool {
        self.last_from_hub == Some(change) || self.revision_of(change).is_some()
    }

    /// Whether the edits fit the present cameras. The settings themselves aren't validated.
    pub fn check(&self, edits: &[CameraEdit]) -> Result<(), Rejection> {
        if edits.len() > EDITS_MAX {
            return Err(Rejection::TooManyEdits(EDITS_MAX));
        }
        if edits.iter().all(|edit| edit.before == edit.after) {
            return Err(Rejection::NoChange);
        }
        let mut ids: BTreeSet<_> = self.cameras.keys().collect();
        let mut edited = BTreeSet::new();
        for CameraEdit { camera, before, after } in edits {
            if after.is_some() && self.in_file.contains_key(camera) {
                return Err(Rejection::InFile(camera.clone()));
            }
            if !edited.insert(camera) || self.cameras.get(camera) != before.as_ref() {
                let rejection = if before.is_some() { Rejection::Conflict } else { Rejection::Exists };
                return Err(rejection(camera.clone()));
            }
            match after {
                Some(_) => ids.insert(camera),
                None => ids.remove(camera),
            };
        }
        ids.extend(self.in_file.keys());
        if ids.len() > CAMERAS_MAX && edits.iter().any(|edit| edit.before.is_none()) {
            return Err(Rejection::TooManyCameras(CAMERAS_MAX));
        }
        Ok(())
    }

    /// Fails if one of the edited cameras was changed after revision `base`, or if that can't be ruled out.
    pub fn check_unchanged_since(&self, base: u64, edits: &[CameraEdit]) -> Result<(), Rejection> {
        let since = self.edits_since(base);
        let is_changed = |edit: &&CameraEdit| {
            since.as_ref().is_none_or(|since| since.iter().any(|other| other.camera == edit.camera))
        };
        edits.iter().find(is_changed).map_or(Ok(()), |edit| Err(Rejection::Conflict(edit.camera.clone())))
    }

    /// Adds the next revision. It takes effect if it passes [`Self::check`] and the cameras passed their `trial`.
    pub fn record(&mut self, change: CatalogChange, trial: Result<(), Rejection>) -> Revision {
        let rejection = self.check(&change.edits).and(trial).err();
        for edit in change.edits.iter().filter(|_| rejection.is_none()) {
            match &edit.after {
                Some(settings) => self.cameras.insert(edit.camera.clone(), settings.clone()),
                None => self.cameras.remove(&edit.camera),
            };
        }
        let revision = Revision { number: self.revision().saturating_add(1), change, rejection };
        self.history.push_back(revision.clone());
        while self.history.len() > 1
            && (self.is_history_too_long() || self.history_bytes() > HISTORY_BYTES_MAX)
        {
            self.history.pop_front();
        }
        revision
    }

    /// The edits that restore the cameras as they were after revision `number`.
    pub fn roll_back(&self, number: u64) -> Result<Vec<CameraEdit>, Rejection> {
        let mut then = BTreeMap::new();
        for edit in self.edits_since(number).ok_or(Rejection::UnknownRevision(number))? {
            then.entry(&edit.camera).or_insert(&edit.before);
        }
        let edits = then.into_iter().map(|(camera, settings)| CameraEdit {
            camera: camera.clone(),
            before: self.cameras.get(camera).cloned(),
            after: settings.clone(),
        });
        Ok(edits.filter(|edit| edit.before != edit.after).collect())
    }

    /// For catalogs that come from another machine.
    pub fn is_within_limits(&self) -> bool {
        self.cameras.len().max(self.in_file.len()) <= CAMERAS_MAX && !self.is_history_too_long()
    }

    fn history_bytes(&self) -> usize {
        self.history.iter().flat_map(|revision| revision.change.settings()).map(CameraSettings::bytes).sum()
    }

    fn is_history_too_long(&self) -> bool {
        let edits: usize = self.history.iter().map(|revision| revision.change.edits.len()).sum();
        self.history.len() > REVISIONS_MAX || edits > EDITS_MAX
    }

    /// Oldest first. `None` if the history doesn't reach this revision.
    fn edits_since(&self, number: u64) -> Option<Vec<&CameraEdit>> {
        let oldest = self.history.front().map_or(0, |revision| revision.number.saturating_sub(1));
        let later = self.history.iter().filter(|later| later.number > number && later.rejection.is_none());
        (oldest..=self.revision())
            .contains(&number)
            .then(|| later.flat_map(|later| &later.change.edits).collect())
    }
}
