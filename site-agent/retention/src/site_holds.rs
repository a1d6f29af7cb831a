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
/// Followed by the site's name and `.json`.
const PARTNER_FILE: &str = "holds-of-";
/// The highest number of holds from other histories. If there are more, those that expire first are
/// dropped, which is logged.
const LEFT_MAX: usize = 1024;

/// The holds of a site.
#[derive(Debug)]
pub struct SiteHolds {
    stored: StateFile<File>,
    site: SiteId,
    /// The configured address of the hub. Another address means another hub.
    hub: String,
    obeyed: Arc<Holds>,
    /// The footage is the copy that this machine keeps as the site's partner.
    is_copy: bool,
    /// Serializes updates.
    turn: Mutex<()>,
    /// Only locked for short times, because heartbeats read it.
    inner: Mutex<Inner>,
}

#[derive(Debug, Default)]
struct Inner {
    file: File,
    /// Is this content on disk?
    synced: bool,
    /// Why the file could not be read or written.
    trouble: Option<String>,
    /// The file was unreadable: nothing may be deleted until the hub has sent its holds again.
    all: bool,
}

/// The content of the file.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct File {
    hub: String,
    generation: u64,
    salt: u64,
    revision: u64,
    /// Has the hub sent any holds yet?
    told: bool,
    holds: Vec<AgentHold>,
    /// Holds from other histories.
    left: Vec<AgentHold>,
}

impl VersionedState for File {}

impl SiteHolds {
    /// Loads the stored holds and passes them to retention through `obeyed`. If the file can't be read,
    /// nothing is deleted until the hub has sent its holds again.
    pub fn load(dir: &Path, site: &SiteId, hub: &str, obeyed: Arc<Holds>) -> Self {
        Self::open(dir.join(FILE), site, hub, obeyed, false)
    }

    fn open(path: PathBuf, site: &SiteId, hub: &str, obeyed: Arc<Holds>, is_copy: bool) -> Self {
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
                Inner { trouble: Some(why), all: true, ..Inner::default() }
            }
        };
        let kept = Self {
            stored,
            site: site.clone(),
            hub: hub.to_owned(),
            obeyed,
            is_copy,
            turn: Mutex::default(),
            inner: Mutex::new(inner),
        };
        kept.obey();
        kept
    }

    /// Applies and stores holds from the hub. Returns `Ok(true)` if they are new and on disk. Blocks for
    /// the disk and for the current step of retention. If they can't be written, they are applied
    /// nevertheless but not confirmed, and the hub's next message tries again.
    pub fn apply_update(&self, update: &proto::Holds) -> io::Result<bool> {
        check_limits(update).map_err(io::Error::other)?;
        let _turn = self.turn.lock();
        if !self.note(update) {
            return Ok(false);
        }
        self.obey();
        let file = self.inner.lock().file.clone();
        let written = self.stored.save(&file);
        let mut inner = self.inner.lock();
        match written {
            Ok(()) => (inner.synced, inner.trouble) = (true, None),
            Err(error) => {
                inner.trouble = Some(format!("can't write {}: {error}", self.stored.path().display()));
                return Err(error);
            }
        }
        Ok(true)
    }

    /// Is there anything to write?
    fn note(&self, told: &proto::Holds) -> bool {
        let mut inner = self.inner.lock();
        if !inner.file.told || version(told) > inner.file.order() {
            let file = inner.file.clone().told(told, &self.hub);
            (inner.file, inner.synced, inner.all) = (file, false, false);
        }
        !inner.synced
    }

    /// Identifies the stored holds to the hub. `None` before the hub has sent any.
    pub fn confirmed_digest(&self) -> Option<Digest> {
        let inner = self.inner.lock();
        (inner.synced && inner.file.told).then(|| Digest::of(&inner.file.to_proto()))
    }

    /// It leaves out the holds of requests for approval.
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

    fn obey(&self) {
        let (file, all) = {
            let inner = self.inner.lock();
            (inner.file.clone(), inner.all.then(|| inner.trouble.clone().unwrap_or_default()))
        };
        if let Some(why) = all {
            let reason = format!("the holds are unknown: {why}");
            if !self.is_copy {
                return self.obeyed.suspend(reason);
            }
            // The machine's own footage can still be deleted.
            let site = self.site.clone();
            let everything =
                Hold { site, cameras: [].into(), time: TimeRange::ALL, until: UnixMicros::MAX, reason };
            return self.obeyed.set_for_copy(&self.site, vec![everything]);
        }
        let hold = |row: AgentHold| Hold {
            site: self.site.clone(),
            cameras: row.cameras.into_iter().collect(),
            time: TimeRange::new(row.from_us, row.to_us),
            until: row.until_us,
            reason: row.reason,
        };
        let holds = file.holds.into_iter().chain(file.left).map(hold).collect();
        if self.is_copy { self.obeyed.set_for_copy(&self.site, holds) } else { self.obeyed.set(holds) }
    }
}

/// The holds on the sites of which this machine keeps a copy as their partner, with the same guarantees. When a pair ends,
/// its holds stay until they expire.
#[derive(Debug)]
pub struct PartnerHolds {
    dir: PathBuf,
    hub: String,
    obeyed: Arc<Holds>,
    sites: Mutex<BTreeMap<SiteId, Arc<SiteHolds>>>,
}

impl PartnerHolds {
    /// Passes all stored holds to retention. Where they can't be read, the site's whole copy is kept until the hub has sent
    /// them again.
    pub fn load(dir: &Path, hub: &str, obeyed: Arc<Holds>) -> Self {
        let all = Self { dir: dir.to_owned(), hub: hub.to_owned(), obeyed, sites: Mutex::default() };
        for file in fs::read_dir(dir).into_iter().flatten().flatten() {
            let name = file.file_name();
            let site = name.to_str().and_then(|name| name.strip_prefix(PARTNER_FILE)?.strip_suffix(".json"));
            if let Some(site) = site.and_then(|site| SiteId::new(site).ok()) {
                all.of(&site);
            }
        }
        all
    }

    /// Like [`SiteHolds::apply_update`].
    pub fn apply_update(&self, site: &SiteId, update: &proto::Holds) -> io::Result<bool> {
        self.of(site).apply_update(update)
    }

    pub fn confirmed_digest(&self, site: &SiteId) -> Option<Digest> {
        self.sites.lock().get(site)?.confirmed_digest()
    }

    fn of(&self, site: &SiteId) -> Arc<SiteHolds> {
        if let Some(known) = self.sites.lock().get(site) {
            return known.clone();
        }
        // Without the lock, since this waits for retention, and heartbeats must not.
        let path = self.dir.join(format!("{PARTNER_FILE}{site}.json"));
        let loaded = SiteHolds::open(path, site, &self.hub, self.obeyed.clone(), true);
        self.sites.lock().entry(site.clone()).or_insert(Arc::new(loaded)).clone()
    }
}

impl File {
    fn order(&self) -> (u64, u64, u64) {
        (self.generation, self.salt, self.revision)
    }

    /// Applies a newer message. A message of the same history replaces all its holds.
    fn told(self, told: &proto::Holds, hub: &str) -> Self {
        let holds: Vec<_> = told.holds.iter().cloned().map(AgentHold::from).collect();
        let same_history = !self.told || (self.generation, self.salt) == (told.generation, told.salt);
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
        let (generation, salt, revision) = version(told);
        Self { hub: hub.to_owned(), generation, salt, revision, told: true, holds, left }
    }

    /// A different hub has a new history.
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
