//! The archive of a site, or the vault of a hub node.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct ArchiveStatus {
    pub ledgers: u64,
    pub bytes: u64,
    /// Why nothing is written any more.
    pub stopped: Option<String>,
    /// The latest damage to the index. Null if there was none.
    pub index_damage: Option<IndexDamage>,
    /// Why new footage isn't signed with all of this machine's keys.
    pub not_signing: Option<String>,
    pub disks: Vec<Disk>,
    pub retention: Retention,
    pub scrub: Scrub,
    /// Null while nothing is being recorded.
    pub storage: Option<Storage>,
    /// One for each site, and at most 100.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub outside_hours: Vec<FootageOutsideHours>,
}

/// A site's footage of the last three days that was recorded at times which its hours had excluded by then.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FootageOutsideHours {
    pub site: String,
    /// The first three.
    pub cameras: Vec<String>,
    pub camera_count: usize,
    /// The hours of the first camera, with their time zone.
    pub hours: String,
    /// Who has recorded it, in words.
    pub recorded_by: Vec<String>,
    #[schema(value_type = i64)]
    pub from_us: UnixMicros,
    #[schema(value_type = i64)]
    pub to_us: UnixMicros,
    /// Empty if the cause isn't known.
    pub why: String,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct VaultStatus {
    pub id: String,
    pub generation: u64,
    #[serde(flatten)]
    pub archive: ArchiveStatus,
    pub open_segments: usize,
    /// At most 20.
    pub quarantined: Vec<QuarantinedLedger>,
    /// Sites whose new footage is not stored, and why.
    pub over_quota: BTreeMap<String, String>,
}

/// A ledger that is no longer replicated because its copies differ.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct QuarantinedLedger {
    pub site: String,
    pub why: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct IndexDamage {
    pub state: IndexRepair,
    pub why: String,
    /// When it reached this state.
    #[schema(value_type = i64)]
    pub since_us: UnixMicros,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum IndexRepair {
    /// It was noticed while the daemon was running.
    NeedsRestart,
    Rebuilding,
    Rebuilt,
}

/// How long the disks last, estimated from the current recording rate.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Storage {
    pub recording_bps: u64,
    /// Days of footage that fit on the disks.
    pub capacity_days: f64,
    /// At a site: how long it could record without its hub before footage is lost. At a hub: the time until the disks are
    /// full. Null if retention frees space in time.
    pub days_left: Option<f64>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct Disk {
    pub dir: String,
    /// Null if it never belonged to this archive.
    pub number: Option<u32>,
    pub in_use: bool,
    /// An operator has declared it lost.
    pub given_up: bool,
    /// Why it isn't in use. Of a disk in use: that it doesn't answer or refuses writes, or else empty.
    pub detail: String,
    pub free_bytes: Option<u64>,
    /// Files that can still be created. Null also if their number has no limit.
    pub free_inodes: Option<u64>,
    /// Reserved for when the disk is full.
    pub ballast_bytes: u64,
    /// Segments that are unavailable because this disk is missing.
    pub away: u64,
}

impl Disk {
    /// The `detail` of a disk in use for which a recorder has had to wait until frames were lost.
    pub const TOO_SLOW: &'static str = "the disk can't keep up with the cameras";
    /// The `detail` of a disk in use that answers "no space" whatever is deleted.
    pub const REFUSES: &'static str = "it refuses writes although it reports free space, and nothing more may be \
        deleted; check its quota, or `minfreespace` of mergerfs";
    /// How the `detail` begins if the folder of a first disk lies on another disk than before.
    pub const NOT_MOUNTED: &'static str = "no disk is mounted";
}

/// Deletion of old footage. Counters begin at the daemon's start.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct Retention {
    pub free_bytes: u64,
    pub ballast_bytes: u64,
    pub freed_segments: u64,
    pub freed_bytes: u64,
    /// Deleted before the hub had acknowledged them.
    pub lost_segments: u64,
    /// When the latest of those was deleted.
    #[serde(default)]
    #[schema(value_type = Option<i64>)]
    pub last_loss_us: Option<UnixMicros>,
    /// Space is low, and nothing may be deleted.
    pub stuck: bool,
    pub suspended: bool,
    /// While the clock isn't trusted, nothing is deleted because of its age.
    pub clock_in_doubt: bool,
    /// Why the clock is in doubt, if somebody has to look at it.
    #[serde(default)]
    pub clock_trouble: Option<String>,
    pub holds: u64,
    /// Footage under holds. Null until it is measured.
    pub kept_bytes: Option<u64>,
    /// This machine's disks have no older footage. Null until all of them are looked at, and while any hold is in force.
    #[serde(default)]
    #[schema(value_type = Option<i64>)]
    pub oldest_us: Option<UnixMicros>,
    /// At a site: how much footage its disks hold, if that is less than a limit on the age. The hub may keep the rest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub room_s: Option<u64>,
    /// At most 100.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub unreached: Vec<UnreachedRetention>,
    pub detail: String,
}

impl Retention {
    /// A full disk deletes in batches, so a loss counts as going on for this long after the latest one.
    const LOSS_GOES_ON_FOR: std::time::Duration = std::time::Duration::from_secs(3600);

    /// Returns when a loss that is forecast for `expected` begins. That is in the past if footage is being lost already.
    pub fn start_of_loss(&self, expected: UnixMicros, now: UnixMicros) -> UnixMicros {
        self.last_loss_us.filter(|at| now.since(*at) < Self::LOSS_GOES_ON_FOR).unwrap_or(expected)
    }
}

/// A limit on the age that footage doesn't reach for lack of room, by the rates at which it has been recorded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct UnreachedRetention {
    pub limited_by: RoomLimit,
    /// Null if it is limited by `disks`.
    pub site: Option<String>,
    pub asked_s: u64,
    pub room_s: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum RoomLimit {
    /// A hub node's `limits.vault_gb_per_site_max`.
    Quota,
    /// The disks of a site that is to keep footage for longer than the hub.
    SiteDisks,
    /// This machine's.
    #[serde(other)]
    Disks,
}

/// Progress and results of re-reading the archive.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct Scrub {
    /// The archive's folder.
    pub disk: String,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    /// By folder, if there are several disks.
    pub disks: BTreeMap<String, ScrubTotals>,
    #[serde(flatten)]
    pub totals: ScrubTotals,
    /// Damaged segments that haven't been replaced yet.
    pub wanted: u64,
    /// Segments that can't be checked, since their disk is missing and they haven't been replaced yet.
    #[serde(default)]
    pub away: u64,
    pub pass: u64,
    /// An operator requested this pass.
    pub asked: bool,
    #[schema(value_type = i64)]
    pub began_us: UnixMicros,
    pub pass_segments: u64,
    pub pass_bytes: u64,
    /// When the last complete pass ended.
    #[schema(value_type = i64)]
    pub ended_us: UnixMicros,
    /// A pass takes longer than configured.
    pub late: bool,
    /// The last error.
    pub detail: String,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ScrubTotals {
    pub read_segments: u64,
    pub read_bytes: u64,
    /// Files that don't match their checksum.
    pub bad: u64,
    pub missing: u64,
    /// Files with read errors.
    pub failing: u64,
    pub repaired: u64,
    /// Segments without any intact copy.
    pub given_up: u64,
}
