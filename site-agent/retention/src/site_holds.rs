//! Stores the holds that the hub has sent: they are written to disk and applied before they are confirmed.
//!
//! Guarantees: holds reported by [`SiteHolds::confirmed_digest`] are synced and applied by retention, also after a
//! restart and without a connection to the hub. A hold only ends when the hub withdraws it (in a later
//! version of the same history) or when it expires. Holds from another history or another hub stay until
//! they expire: if the hub was restored from a backup, it may not know about them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use api::status::{AgentHold, AgentHolds};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use service::state_file::{StateFile, VersionedState};
use wire::holds::{Digest, check_limits, version};
use wire::{SiteId, TimeRange, UnixMicros, proto};

use crate::Holds;
use crate::plan::Hold;

const FILE: &str = "holds.json";
/// The start of the name of a file with the holds on a partner's copy. The site's name and `.json` follow.
const PARTNER_FILE: &str = "holds-of-";
/// The highest number of holds from other histories. If there are more, those that expire first are
/// dropped, which is logged.
const LEFT_MAX: usize = 1024;

/// The holds that the hub has sent for one site, and the file in which they are stored.
#[derive(Debug)]
pub struct SiteHolds {
    stored: StateFile<File>,
    site: SiteId,
    /// The configured address of the hub. Another address means another hub.
    hub: String,
    /// The holds that retention respects, to which these are passed on.
    enforced: Arc<Holds>,
    /// Whether the footage is the copy that this machine keeps as the site's partner.
    is_copy: bool,
    /// Serializes updates.
    update_lock: Mutex<()>,
    /// The current state. It is only locked for short times, because heartbeats read it.
    inner: Mutex<Inner>,
}

#[derive(Debug, Default)]
struct Inner {
    file: File,
    /// Whether `file` is on disk.
    synced: bool,
    /// Why the file could not be read or written.
    trouble: Option<String>,
    /// Whether the file was unreadable. Nothing may be deleted then until the hub has sent its holds again.
    is_unreadable: bool,
}

/// The content of the file.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct File {
    /// The address of the hub that sent `holds`.
    hub: String,
    /// With `salt`, this identifies the history that `holds` are from. `revision` is their version within it.
    generation: u64,
    salt: u64,
    revision: u64,
    /// Whether the hub has sent its holds yet.
    told: bool,
    holds: Vec<AgentHold>,
    /// The holds that are left from other histories.
    left: Vec<AgentHold>,
}

impl VersionedState for File {}

impl SiteHolds {
    /// Loads the stored holds and passes them to retention through `enforced`. If the file can't be read,
    /// nothing is deleted until the hub has sent its holds again.
    pub fn load(dir: &Path, site: &SiteId, hub: &str, enforced: Arc<Holds>) -> Self {
        Self::open(dir.join(FILE), site, hub, enforced, false)
    }

    fn open(path: PathBuf, site: &SiteId, hub: &str, enforced: Arc<Holds>, is_copy: bool) -> Self {
        let stored = StateFile::<File>::new(path);
        let inner = match stored.load() {
            Ok(None) => Inner::default(),
            Ok(Some(file)) if file.hub == hub => Inner { file, synced: true, ..Inner::default() },
            Ok(Some(file)) => Inner { file: file.of_another_hub(), ..Inner::default() },
            Err(error) => {
                let path = stored.path().display();
                tracing::error!(target: "archive::holds", %path, %error, "can't read the stored holds: nothing is deleted until the hub has sent its holds again");
                let why =
                    format!("{path}: {error}; nothing is deleted until the hub has sent its holds again");
                Inner { trouble: Some(why), is_unreadable: true, ..Inner::default() }
            }
        };
        let loaded = Self {
            stored,
            site: site.clone(),
            hub: hub.to_owned(),
            enforced,
            is_copy,
            update_lock: Mutex::default(),
            inner: Mutex::new(inner),
        };
        loaded.enforce();
        loaded
    }

    /// Applies and stores holds from the hub. Returns `Ok(true)` if they are new and on disk. Blocks for
    /// the disk and for the current step of retention. If they can't be written, they are applied
    /// nevertheless but not confirmed, and the hub's next message tries again.
    pub fn apply_update(&self, update: &proto::Holds) -> io::Result<bool> {
        check_limits(update).map_err(io::Error::other)?;
        let _updating = self.update_lock.lock();
        if !self.take_if_newer(update) {
            return Ok(false);
        }
        self.enforce();
        let file = self.inner.lock().file.clone();
        let written = self.stored.save(&file);
        let mut inner = self.inner.lock();
        match written {
            Ok(()) => {
                inner.synced = true;
                inner.trouble = None;
            }
            Err(error) => {
                inner.trouble = Some(format!("can't write {}: {error}", self.stored.path().display()));
                return Err(error);
            }
        }
        Ok(true)
    }

    /// Takes the holds of an update into memory, if they are newer. Returns whether the file has to be written.
    fn take_if_newer(&self, update: &proto::Holds) -> bool {
        let mut inner = self.inner.lock();
        if !inner.file.told || version(update) > inner.file.order() {
            let file = inner.file.clone().updated(update, &self.hub);
            inner.file = file;
            inner.synced = false;
            inner.is_unreadable = false;
        }
        !inner.synced
    }

    /// Returns the digest that identifies the stored holds to the hub. It is `None` before the hub has sent any, and while the
    /// latest aren't on disk.
    pub fn confirmed_digest(&self) -> Option<Digest> {
        let inner = self.inner.lock();
        (inner.synced && inner.file.told).then(|| Digest::of(&inner.file.to_proto()))
    }

    /// Returns the holds for the site's status, without the holds of requests for approval.
    pub fn status(&self) -> AgentHolds {
        let inner = self.inner.lock();
        let listed = |holds: &[AgentHold]| {
            holds.iter().filter(|hold| hold.id < wire::holds::REQUEST_HOLD_IDS_FROM).cloned().collect()
        };
        AgentHolds {
            told: inner.file.told,
            revision: inner.file.revision,
            confirmed: inner.synced && inner.file.told,
            holds: listed(&inner.file.holds),
            left_of_other_histories: listed(&inner.file.left),
            trouble: inner.trouble.clone(),
        }
    }

    /// Passes the holds to retention. If the file was unreadable, it keeps all of the site's footage from being deleted instead.
    /// Blocks until the current step of retention has ended.
    fn enforce(&self) {
        let inner = self.inner.lock();
        let file = inner.file.clone();
        let read_error = inner.is_unreadable.then(|| inner.trouble.clone().unwrap_or_default());
        drop(inner);
        if let Some(why) = read_error {
            let reason = format!("the holds are unknown: {why}");
            if !self.is_copy {
                return self.enforced.suspend(reason);
            }
            // The machine's own footage can still be deleted.
            let site = self.site.clone();
            let everything =
                Hold { site, cameras: [].into(), time: TimeRange::ALL, until: UnixMicros::MAX, reason };
            return self.enforced.set_for_copy(&self.site, vec![everything]);
        }
        let hold = |row: AgentHold| Hold {
            site: self.site.clone(),
            cameras: row.cameras.into_iter().collect(),
            time: TimeRange::new(row.from_us, row.to_us),
            until: row.until_us,
            reason: row.reason,
        };
        let holds = file.holds.into_iter().chain(file.left).map(hold).collect();
        if self.is_copy { self.enforced.set_for_copy(&self.site, holds) } else { self.enforced.set(holds) }
    }
}

/// The holds on the sites of which this machine keeps a copy as their partner, with the same guarantees. When a pair ends,
/// its holds stay until they expire.
#[derive(Debug)]
pub struct PartnerHolds {
    dir: PathBuf,
    hub: String,
    enforced: Arc<Holds>,
    sites: Mutex<BTreeMap<SiteId, Arc<SiteHolds>>>,
}

impl PartnerHolds {
    /// Passes all stored holds to retention. Where they can't be read, the site's whole copy is kept until the hub has sent
    /// them again.
    pub fn load(dir: &Path, hub: &str, enforced: Arc<Holds>) -> Self {
        let loaded = Self { dir: dir.to_owned(), hub: hub.to_owned(), enforced, sites: Mutex::default() };
        for file in fs::read_dir(dir).into_iter().flatten().flatten() {
            let name = file.file_name();
            let site = name.to_str().and_then(|name| name.strip_prefix(PARTNER_FILE)?.strip_suffix(".json"));
            if let Some(site) = site.and_then(|site| SiteId::new(site).ok()) {
                loaded.of(&site);
            }
        }
        loaded
    }

    /// Applies and stores the holds on one site's copy, as [`SiteHolds::apply_update`] does.
    pub fn apply_update(&self, site: &SiteId, update: &proto::Holds) -> io::Result<bool> {
        self.of(site).apply_update(update)
    }

    /// Returns the [`SiteHolds::confirmed_digest`] of one site's copy.
    pub fn confirmed_digest(&self, site: &SiteId) -> Option<Digest> {
        self.sites.lock().get(site)?.confirmed_digest()
    }

    /// Returns the holds on a site's copy. The first call loads them and passes them to retention.
    fn of(&self, site: &SiteId) -> Arc<SiteHolds> {
        if let Some(known) = self.sites.lock().get(site) {
            return known.clone();
        }
        // The lock isn't taken meanwhile, since loading waits for retention, and heartbeats must not.
        let path = self.dir.join(format!("{PARTNER_FILE}{site}.json"));
        let loaded = SiteHolds::open(path, site, &self.hub, self.enforced.clone(), true);
        self.sites.lock().entry(site.clone()).or_insert(Arc::new(loaded)).clone()
    }
}

impl File {
    /// Returns the version of the holds, which can be compared with the [`version`] of a message.
    fn order(&self) -> (u64, u64, u64) {
        (self.generation, self.salt, self.revision)
    }

    /// Returns the content after a newer message. A message replaces all holds of its own history, and those of another history
    /// move to `left`.
    fn updated(self, update: &proto::Holds, hub: &str) -> Self {
        let holds: Vec<_> = update.holds.iter().cloned().map(AgentHold::from).collect();
        let same_history = !self.told || (self.generation, self.salt) == (update.generation, update.salt);
        let mut left = self.left;
        if !same_history {
            left.extend(self.holds);
        }
        left.retain(|row| !holds.contains(row));
        left.sort_by_key(|row| std::cmp::Reverse(row.until_us));
        left.dedup();
        if left.len() > LEFT_MAX {
            tracing::error!(
                target: "archive::holds",
                given_up = left.len() - LEFT_MAX,
                "too many holds are left over from before the hub was replaced or restored: dropped those \
                 that expire soonest, so their footage is no longer protected from deletion"
            );
            left.truncate(LEFT_MAX);
        }
        let (generation, salt, revision) = version(update);
        Self { hub: hub.to_owned(), generation, salt, revision, told: true, holds, left }
    }

    /// Returns the content for a different hub. That has a new history, so all holds move to `left`.
    fn of_another_hub(self) -> Self {
        let left = self.left.into_iter().chain(self.holds).collect();
        Self { left, ..Self::default() }
    }

    fn to_proto(&self) -> proto::Holds {
        proto::Holds {
            generation: self.generation,
            salt: self.salt,
            revision: self.revision,
            holds: self.holds.iter().cloned().map(Into::into).collect(),
        }
    }
}

#[cfg(test)]
mod tests;
