//! Describes how types of the control log are serialized, so that its crates don't depend on the API.
//!
//! Members that aren't described here are internal and may change. The schemathesis test checks real answers against these.
#![allow(dead_code)] // only the derived schemas are used

use std::collections::BTreeMap;

use api::status::SiteRemoval;
use utoipa::ToSchema;

/// A site's record in the control log. Times are Unix time in microseconds.
#[derive(ToSchema)]
pub(super) struct SiteRecord {
    spec: SiteSpec,
    /// Of the site's configuration.
    revision: u64,
    /// By `SITE/CAMERA`.
    cameras: BTreeMap<String, CameraSpec>,
    epoch: Epoch,
    life: AuthorityState,
    /// The host that would take over.
    placement: Option<String>,
    /// The node that stores its footage.
    vault: Option<u64>,
    plan: Option<PlannedOutage>,
    /// An operator moved authority, so only an operator returns it.
    pinned: bool,
    revoked: bool,
    removed: Option<SiteRemoval>,
    drill: Option<RunningDrill>,
    /// By kind.
    drilled: BTreeMap<String, LastDrill>,
    last_good_drill: Option<i64>,
    /// The drills that the site allows: `all`, `shadow` or `none`.
    drills: String,
    restore: Option<RestoreApproval>,
}

#[derive(ToSchema)]
pub(super) struct SiteSpec {
    home: String,
    priority: u8,
    tier: Tier,
    failback: FailbackPolicy,
    /// Bits per second.
    uplink: u64,
    /// Standby hosts, the best first.
    prefer: Vec<String>,
}

/// Rates are in bits per second.
#[derive(ToSchema)]
pub(super) struct CameraSpec {
    priority: u8,
    main: u64,
    sub: Option<u64>,
    single_session: bool,
}

#[derive(ToSchema)]
pub(super) struct Epoch {
    /// Counts the changes of authority.
    n: u64,
}

#[derive(ToSchema)]
pub(super) struct Length {
    secs: u64,
    nanos: u32,
}

#[derive(ToSchema)]
pub(super) enum Tier {
    Hot,
    Warm,
    Cold,
    None,
}

#[derive(ToSchema)]
pub(super) enum FailbackPolicy {
    Automatic { stable_min: Length },
    Manual,
    Never,
}

/// Who has authority over a site's recording.
#[derive(ToSchema)]
pub(super) enum AuthorityState {
    Home,
    /// The hub nodes are checking whether the site's recorder is silent.
    Suspect,
    Standby {
        epoch: Epoch,
        host: String,
        mode: StandbyMode,
    },
    /// The site's recorder is back; the standby keeps recording.
    Healing {
        epoch: Epoch,
        host: String,
    },
    Failback {
        epoch: Epoch,
        host: String,
    },
}

#[derive(ToSchema)]
pub(super) enum StandbyMode {
    Armed,
    Recording,
}

#[derive(ToSchema)]
pub(super) enum AuthorityStage {
    Home,
    Suspect,
    Armed,
    Recording,
    Healing,
    Failback,
}

#[derive(ToSchema)]
pub(super) enum PlannedOutage {
    Maintenance {
        until: i64,
        by: String,
    },
    /// The recorder announced a shutdown or a restart.
    Bye {
        origin: String,
    },
}

/// `Gray`: the recorder runs, but misses cameras that answer. `Isolated`: it answers only through a gateway.
/// `Open`: not decided yet.
#[derive(ToSchema)]
pub(super) enum SiteVerdict {
    Planned,
    Abstain,
    Well,
    PathFault,
    Isolated,
    Gray,
    RecorderLost,
    Dark,
    Open,
}

#[derive(ToSchema)]
pub(super) struct VerdictReport {
    line: SiteVerdict,
}

/// `Scarce`: the camera has no free session while the site records it.
#[derive(ToSchema)]
pub(super) enum StandbyReadiness {
    Recorded,
    Protected,
    SubStreamOnly,
    Scarce,
    Untried,
    Unprotected(String),
}

#[derive(ToSchema)]
pub(super) struct DrillOrder {
    id: String,
    kind: String,
    shadow: bool,
    length: Length,
    by: String,
}

#[derive(ToSchema)]
pub(super) struct RunningDrill {
    order: DrillOrder,
    /// The simulated failure has ended.
    over: bool,
}

#[derive(ToSchema)]
pub(super) struct LastDrill {
    begun: i64,
    /// Null until it is measured.
    good: Option<bool>,
    order: Option<DrillOrder>,
    interrupted: bool,
}

#[derive(ToSchema)]
pub(super) struct RestoreApproval {
    until: i64,
    by: String,
}

#[derive(ToSchema)]
pub(super) struct HostRecord {
    spec: HostSpec,
    revoked: bool,
}

#[derive(ToSchema)]
pub(super) struct HostSpec {
    kind: HostKind,
    /// The failure domain.
    domain: String,
    draining: bool,
}

#[derive(ToSchema)]
pub(super) enum HostKind {
    Node(u64),
    Site(String),
}

/// The replica of the node that answered.
#[derive(ToSchema)]
pub(super) struct LogStatus {
    node: u64,
    leadership: Leadership,
    term: u64,
    last: Option<u64>,
    applied: Option<u64>,
    /// The format of the log, which a node must read to take part.
    format: u32,
    voters: usize,
    /// The voters are being changed.
    changing: bool,
    /// By node id.
    members: BTreeMap<String, MemberStatus>,
    stopped: Option<String>,
    excluded: Option<String>,
}

#[derive(ToSchema)]
pub(super) struct Leadership {
    leader: Option<u64>,
    /// Set while this node leads.
    own_term: Option<u64>,
}

#[derive(ToSchema)]
pub(super) struct MemberStatus {
    member: Member,
    voter: bool,
    /// The newest format of the log that it is known to read.
    reads_format: u32,
    /// Its last entry. Only the leader knows this and `silent_for`.
    has: Option<u64>,
    silent_for: Option<Length>,
}

#[derive(ToSchema)]
pub(super) struct Member {
    /// `Full` or `Witness`.
    role: String,
    name: String,
    address: String,
}

/// Store the whole answer: its other members are the backup.
#[derive(ToSchema)]
pub(super) struct ControlLogBackup {
    version: u32,
    node: u64,
    members: BTreeMap<String, Member>,
}
