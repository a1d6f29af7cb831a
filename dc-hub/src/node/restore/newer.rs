//! Gathers states of the control log that are newer than a backup, and adds what closes or keeps in them.

use std::sync::Arc;

use anyhow::Result;
use control_log::LogBackup;
use custody::storage::backups;
use custody::storage::backups::content::Backup;
use decide::control::review::{ReviewCause, ReviewCommand};
use decide::control::{ControlCommand, ControlState};
use store::{Bucket, Keyring};

/// Of the store's backups, at most so many are tried.
const TRIED_MAX: usize = 100;

#[derive(Default)]
pub(in crate::node) struct Newer {
    /// Each with its place, in words.
    states: Vec<(String, Arc<ControlState>)>,
    /// Where newer state may be that can't be used.
    doubts: Vec<String>,
}

pub(in crate::node) struct Completed {
    pub log: LogBackup,
    /// Opens the review.
    pub review: ControlCommand,
    /// What was added, and what was not. The review has them too.
    pub notes: Vec<String>,
}

impl Newer {
    pub(in crate::node) fn doubt(&mut self, why: impl Into<String>) {
        self.doubts.push(why.into());
    }

    /// It need not be newer.
    pub(super) fn consider(&mut self, place: String, read: Result<Option<Arc<ControlState>>>) {
        match read {
            Ok(state) => self.states.extend(state.map(|state| (place, state))),
            Err(error) => {
                self.doubt(format!("nothing is added from {place}, which can't be read: {error:#}"))
            }
        }
    }

    /// The latest first.
    pub(super) fn states(&self) -> Vec<Arc<ControlState>> {
        let mut states = Vec::from_iter(self.states.iter().map(|(_, state)| state.clone()));
        states.sort_by_key(|state| std::cmp::Reverse(state.progress()));
        states
    }

    /// Takes the newest backup that the keys open, unless it is no newer than `backup`.
    pub(in crate::node) async fn look_in_store(
        &mut self,
        bucket: &Bucket,
        keyring: &Keyring,
        backup: &ControlState,
    ) -> Result<()> {
        let own = (backup.generation(), backup.at().map_or(0, |at| at.index));
        let later =
            backups::list(bucket).await?.into_iter().take_while(|name| (name.generation, name.index) > own);
        for (tried, name) in later.take(TRIED_MAX).enumerate() {
            let object = bucket.get(&name.to_string()).await?;
            match Backup::open_log(name, &object, keyring) {
                Ok(log) => {
                    self.states.push((format!("the store's backup {name}"), log.state));
                    break;
                }
                Err(error) if tried == 0 => self.doubt(format!(
                    "nothing is added from the store's newest backup {name}, which is damaged or has a later key: {error:#}"
                )),
                Err(_) => {}
            }
        }
        Ok(())
    }

    /// The oldest state comes first, so that the latest password stays.
    pub(in crate::node) fn add_to(mut self, backup: &LogBackup, cause: ReviewCause) -> Completed {
        let (mut state, mut added, mut latest) = (ControlState::clone(&backup.state), Vec::new(), None);
        self.states.sort_by_key(|(_, newer)| newer.progress());
        for (place, newer) in self.states {
            if newer.is_of_another_log_than(&backup.state) {
                self.doubts.push(format!("nothing is added from {place}, which is of another control log"));
            } else if newer.progress() > backup.state.progress() {
                added.extend(state.add_from_newer(&newer));
                latest = Some((place, newer));
            }
        }
        // What needs attention comes first, since the review keeps only so many.
        let mut notes = self.doubts;
        match &latest {
            Some((place, newer)) => {
                notes.push(format!("the newest state is from {place}"));
                notes.extend(state.left_out_of(newer));
            }
            None => notes.push("no newer state is added".to_owned()),
        }
        notes.extend(added);
        let known_until = state.at().map(|at| at.time).unwrap_or_default();
        let review = ControlCommand::Review(ReviewCommand::Open { cause, known_until, notes: notes.clone() });
        Completed { log: LogBackup { state: Arc::new(state), ..backup.clone() }, review, notes }
    }
}

impl Completed {
    /// The notes as indented lines. Reasons and names in them were typed by users.
    pub(in crate::node) fn describe(&self) -> String {
        self.notes.iter().map(|note| format!("  {}\n", wire::text::plain(note))).collect()
    }
}
