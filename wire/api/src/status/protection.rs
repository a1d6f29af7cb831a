//! What a bucket does, and whether somebody with a node's credentials could destroy the footage in it.

#[cfg(test)]
mod tests;

use std::time::Duration;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

use super::human;
use super::store_job::StoreJob;

const DAY_S: f64 = 86_400.0;

/// As a node has found by trying.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BucketBehaviour {
    pub checksums: Checksums,
    /// A deletion only hides an object, or did so at some time.
    pub has_versions: bool,
    /// Whether the node's credentials may list and remove hidden versions.
    pub may_remove_versions: bool,
    /// An upload can say at which time it was made, as with MinIO.
    pub takes_chosen_times: bool,
    pub lock: BucketLock,
    /// What the bucket gives to objects that come without a lock.
    pub default_lock: Option<DefaultLock>,
    /// Those that act on the hub's objects, at most 20. Null if the credentials may not read them.
    pub lifecycle_rules: Option<Vec<LifecycleRule>>,
}

/// What the store does with the checksum of an upload.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Checksums {
    Checked,
    Ignored,
    /// Uploads carry none.
    Refused,
    /// It is a folder.
    Folder,
}

/// What the store does with a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum BucketLock {
    Holds,
    /// It holds only until these credentials ask to override it.
    Bypassed,
    Ignored,
    Refused,
    /// It is a folder.
    Folder,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum LockMode {
    /// Nobody can lift the lock.
    #[default]
    Compliance,
    /// The store's administrators can.
    Governance,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DefaultLock {
    pub mode: LockMode,
    pub days: u32,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LifecycleRule {
    pub name: String,
    pub effect: LifecycleEffect,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum LifecycleEffect {
    Deletes,
    /// It moves objects to where they can't be read at once.
    Archives,
    /// It removes only versions that are hidden.
    RemovesVersions,
}

/// `store.lock_days` and what belongs to it.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct StoreLock {
    pub days: f64,
    pub mode: LockMode,
    /// Footage stays locked after its retention has ended.
    pub past_retention: bool,
}

/// A full node's part in that. Each looks after the objects of the sites that it keeps.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct NodeProtection {
    /// Null until it has tried.
    pub bucket: Option<BucketBehaviour>,
    /// Null if its configuration has no `store.lock_days`.
    pub lock: Option<StoreLock>,
    /// Since when some of its objects may not be locked for as long as that says.
    #[schema(value_type = Option<i64>)]
    pub unlocked_since_us: Option<UnixMicros>,
    /// The shortest retention of its sites' cameras. Null if none has a limit in days.
    pub shortest_retention_days: Option<f64>,
    /// Footage that the hub has deleted, and that a lock keeps in the store.
    pub deleted_bytes: u64,
    /// When the last of those locks ends.
    #[schema(value_type = Option<i64>)]
    pub deleted_until_us: Option<UnixMicros>,
    /// Trying the bucket, renewing locks and removing hidden versions.
    pub upkeep: StoreJob,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum ProtectionState {
    Protected,
    Unprotected,
    #[default]
    #[serde(other)]
    Unknown,
}

/// Whether somebody with a node's credentials could destroy stored footage.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct StoreProtection {
    pub state: ProtectionState,
    /// The same in one sentence, with the reason.
    pub verdict: String,
    /// Sentences about checksums, versions, locks and lifecycle rules.
    pub findings: Vec<String>,
    /// Of the nodes that are up, the one that is worst off.
    #[serde(flatten)]
    pub worst: NodeProtection,
}

impl BucketBehaviour {
    pub const FOLDER: Self = Self {
        checksums: Checksums::Folder,
        has_versions: false,
        may_remove_versions: false,
        takes_chosen_times: false,
        lock: BucketLock::Folder,
        default_lock: None,
        lifecycle_rules: Some(Vec::new()),
    };

    pub(super) fn rules(&self, effects: &[LifecycleEffect]) -> Vec<&LifecycleRule> {
        self.lifecycle_rules.iter().flatten().filter(|rule| effects.contains(&rule.effect)).collect()
    }

    fn findings(&self) -> Vec<String> {
        let checksums = match self.checksums {
            Checksums::Checked => "The store checks each upload against its checksum.",
            Checksums::Ignored => {
                "The store ignores checksums, so it takes an upload that was altered on its way."
            }
            Checksums::Refused => {
                "The store refuses checksums, so it takes an upload that was altered on its way."
            }
            Checksums::Folder => return Vec::new(),
        };
        let versions = match (self.has_versions, self.may_remove_versions) {
            (false, _) => "It keeps no versions.",
            (true, true) => "It keeps versions, and the hub removes those of what it deletes.",
            (true, false) => "It keeps versions, and the hub may not remove them.",
        };
        let mut all = vec![checksums.to_owned(), versions.to_owned()];
        if self.takes_chosen_times {
            all.push(
                "It lets an upload choose its own time, so a thief could mislead `dc-hub rebuild --as-of`."
                    .to_owned(),
            );
        }
        all.extend(self.default_lock.map(|DefaultLock { mode, days }| {
            format!(
                "By default it locks objects for {}, in the mode {}.",
                human::count(days, "day"),
                mode.name()
            )
        }));
        match &self.lifecycle_rules {
            Some(rules) => all.extend(rules.iter().map(|rule| format!("Its {rule}."))),
            None => all.push("The hub may not read its lifecycle rules.".to_owned()),
        }
        all
    }
}

impl std::fmt::Display for LifecycleRule {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let effect = match self.effect {
            LifecycleEffect::Deletes => "deletes objects",
            LifecycleEffect::Archives => "archives objects",
            LifecycleEffect::RemovesVersions => "removes hidden versions",
        };
        write!(f, "lifecycle rule \"{}\" {effect}", self.name)
    }
}

impl LockMode {
    pub fn name(self) -> &'static str {
        match self {
            Self::Compliance => "compliance",
            Self::Governance => "governance",
        }
    }
}

/// Fractions of a day are for tests.
fn days(count: f64) -> String {
    match count.fract() == 0.0 {
        true => human::count(count as u64, "day"),
        false => human::duration(Duration::try_from_secs_f64(count * DAY_S).unwrap_or_default()),
    }
}

impl NodeProtection {
    /// Why locks that were asked for have no effect.
    pub(super) fn flaw(&self) -> Option<&'static str> {
        Some(match self.bucket.as_ref()?.lock {
            BucketLock::Holds => return None,
            BucketLock::Bypassed => "the hub's credentials can override locks of the mode governance",
            BucketLock::Ignored => "the store accepts a lock and ignores it",
            BucketLock::Refused => "the bucket has no Object Lock, or the hub's credentials may not use it",
            BucketLock::Folder => "a folder can't lock its files",
        })
    }

    fn verdict(&self, name: &str, is_alone: bool) -> (ProtectionState, String) {
        let could = |what: &str, why: &str| {
            (ProtectionState::Unprotected, format!("Stolen credentials could destroy {what}: {why}."))
        };
        let Some(bucket) = &self.bucket else {
            return unknown(&format!("{name} hasn't tried the store yet"));
        };
        let unset = if is_alone { String::new() } else { format!(" at {name}") };
        match (self.flaw(), self.lock, bucket.default_lock) {
            (Some(why), ..) => could("all footage", why),
            (None, None, None) => could(
                "all footage",
                &format!("the bucket can lock objects, but store.lock_days isn't set{unset}"),
            ),
            (None, None, Some(default)) => could(
                &format!("footage that is older than {}", human::count(default.days, "day")),
                &format!("no lock is renewed, since store.lock_days isn't set{unset}"),
            ),
            (None, Some(_), _) if self.unlocked_since_us.is_some() => {
                could("some footage", &format!("{name} hasn't set or renewed all its locks yet"))
            }
            (None, Some(lock), _) => {
                let end = if lock.past_retention { "" } else { ", or until its retention ends" };
                let ahead = days(lock.days);
                let verdict = format!(
                    "Stolen credentials can't destroy footage: it is locked for at least {ahead} ahead{end}."
                );
                (ProtectionState::Protected, verdict)
            }
        }
    }

    fn lock_finding(&self) -> Option<String> {
        let lock = self.lock.filter(|_| self.flaw().is_none())?;
        let (length, longest) = (days(lock.days), days(2.0 * lock.days));
        if lock.past_retention {
            return Some(format!("Footage stays in the store for {longest} after its retention has ended."));
        }
        let retention = days(self.shortest_retention_days.filter(|kept| *kept < lock.days)?);
        Some(format!(
            "A lock of {length} would be longer than a retention of {retention}, so that footage is locked only until it expires. \
             store.lock_past_retention keeps it beyond that."
        ))
    }
}

fn unknown(why: &str) -> (ProtectionState, String) {
    (
        ProtectionState::Unknown,
        format!("It isn't known whether stolen credentials could destroy footage: {why}."),
    )
}

impl StoreProtection {
    /// `nodes` are the full nodes that are up. `silent_keeper` is one that isn't, and keeps sites.
    pub fn of(nodes: &[(&str, &NodeProtection)], silent_keeper: Option<&str>) -> Self {
        let reports = || nodes.iter().copied();
        let badness = |(_, node): &(&str, &NodeProtection)| {
            let (lock, checksums) =
                node.bucket.as_ref().map(|bucket| (bucket.lock, bucket.checksums)).unzip();
            let is_unset = node.bucket.is_some() && node.lock.is_none();
            (
                node.flaw().and(lock),
                is_unset,
                node.bucket.is_none(),
                node.unlocked_since_us.is_some(),
                checksums,
            )
        };
        let shorter = |one: &(&str, &NodeProtection), other: &(&str, &NodeProtection)| {
            let length = |node: &NodeProtection| node.lock.map_or(0.0, |lock| lock.days);
            length(other.1).total_cmp(&length(one.1))
        };
        let worst =
            reports().max_by(|one, other| badness(one).cmp(&badness(other)).then(shorter(one, other)));
        let is_alone = reports().all(|(_, node)| node.lock.is_none());
        let (state, verdict) = match (worst.map(|(name, node)| node.verdict(name, is_alone)), silent_keeper) {
            (Some(bad @ (ProtectionState::Unprotected, _)), ..) => bad,
            (_, Some(name)) => {
                unknown(&format!("{name} doesn't report, and has to renew the locks of its sites"))
            }
            (Some(verdict), ..) => verdict,
            (None, ..) => unknown("no full node reports"),
        };
        let all = || reports().map(|(_, node)| node);
        let worst = NodeProtection {
            shortest_retention_days: all()
                .filter_map(|node| node.shortest_retention_days)
                .min_by(f64::total_cmp),
            unlocked_since_us: all().filter_map(|node| node.unlocked_since_us).min(),
            deleted_bytes: all().map(|node| node.deleted_bytes).fold(0, u64::saturating_add),
            deleted_until_us: all().filter_map(|node| node.deleted_until_us).max(),
            upkeep: StoreJob::of_all(all().map(|node| &node.upkeep)),
            ..worst.map(|(_, node)| node.clone()).unwrap_or_default()
        };
        let of_bucket = worst.bucket.iter().flat_map(BucketBehaviour::findings);
        Self { state, verdict, findings: of_bucket.chain(worst.lock_finding()).collect(), worst }
    }
}
