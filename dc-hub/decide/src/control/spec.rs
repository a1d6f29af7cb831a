//! The configured properties of hosts, sites and cameras.

use std::ops::{Add, AddAssign};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::ids::{HostId, NodeId, SiteId};

/// A bit rate.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct BitsPerSecond(pub u64);

/// The load of recording, and the capacity of a host.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordingLoad {
    pub streams: u32,
    pub rate: BitsPerSecond,
}

impl RecordingLoad {
    /// Whether `self` fits into `capacity`.
    pub fn fits(self, capacity: Self) -> bool {
        self.streams <= capacity.streams && self.rate <= capacity.rate
    }

    /// `self` minus `other`, but not below zero.
    pub fn saturating_sub(self, other: Self) -> Self {
        Self {
            streams: self.streams.saturating_sub(other.streams),
            rate: BitsPerSecond(self.rate.0.saturating_sub(other.rate.0)),
        }
    }
}

impl Add for RecordingLoad {
    type Output = Self;
    fn add(self, other: Self) -> Self {
        Self {
            streams: self.streams.saturating_add(other.streams),
            rate: BitsPerSecond(self.rate.0.saturating_add(other.rate.0)),
        }
    }
}

impl AddAssign for RecordingLoad {
    fn add_assign(&mut self, other: Self) {
        *self = *self + other;
    }
}

impl HostSpec {
    /// The capacity to plan with. It is unlimited for a site's machine, since that only records the cameras
    /// in its own configuration.
    pub fn usable_capacity(&self) -> RecordingLoad {
        match self.kind {
            HostKind::Node(_) => self.capacity,
            HostKind::Site(_) => RecordingLoad { streams: u32::MAX, rate: BitsPerSecond(u64::MAX) },
        }
    }
}

/// A machine that can run virtual servers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostSpec {
    pub kind: HostKind,
    /// Its recording capacity as a standby.
    pub capacity: RecordingLoad,
    /// The failure domain: hosts in the same room or datacenter share one.
    pub domain: String,
    /// It is being emptied and gets no further standbys.
    pub draining: bool,
    /// Its sites share its capacity, which has to cover so many of them. Without this, each has room of its own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sites_at_once: Option<u32>,
}

/// The kind of a host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HostKind {
    /// A hub node. It can be a standby for every site.
    Node(NodeId),
    /// A site's machine. It runs the site's own recorder and can be a standby for sites at the same location.
    Site(SiteId),
}

/// The hub's settings for a site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteSpec {
    pub home: HostId,
    /// Sites with higher values get standby capacity first.
    pub priority: u8,
    /// How much of its standby is prepared in advance.
    pub tier: StandbyTier,
    /// Who returns authority to the site, and when.
    pub failback: FailbackPolicy,
    /// The bandwidth of the site's uplink.
    pub uplink: BitsPerSecond,
    /// The largest number of its cameras that a standby records. It keeps a stolen certificate from reserving
    /// all free capacity of a host, since a site states the number of its cameras itself.
    #[serde(default = "unlimited")]
    pub streams_max: u32,
    /// Hosts to be tried first, best first.
    pub prefer: Vec<HostId>,
}

/// For logs of earlier versions.
fn unlimited() -> u32 {
    u32::MAX
}

impl SiteSpec {
    /// The largest load that its standby may add.
    pub fn standby_budget(&self) -> RecordingLoad {
        RecordingLoad { streams: self.streams_max, rate: standby_uplink_budget(self.uplink) }
    }
}

/// A camera of a site, as the site reports it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CameraSpec {
    /// Cameras with higher values are recorded first when the uplink is too slow for all.
    pub priority: u8,
    #[serde(rename = "main")]
    pub main_rate: BitsPerSecond,
    /// `None` if it has no sub stream.
    #[serde(rename = "sub")]
    pub sub_rate: Option<BitsPerSecond>,
    /// It serves one client at a time, so there is a gap when its recorder changes.
    pub single_session: bool,
}

/// How much of a standby is prepared before a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StandbyTier {
    /// The standby always records, in parallel to the site.
    Hot,
    /// Stream descriptions are cached, so that the standby can connect at once.
    Warm,
    /// Connects to the cameras when needed.
    Cold,
    None,
}

/// How a site gets its authority back after its recorder has recovered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FailbackPolicy {
    Automatic {
        /// How long the site's recorder must have been working.
        stable_min: Duration,
    },
    Manual,
    /// Never: the standby keeps authority until an operator moves it.
    Never,
}

impl Default for FailbackPolicy {
    fn default() -> Self {
        Self::Automatic { stable_min: Duration::from_secs(600) }
    }
}

/// The share of an uplink that standbys may use: 80 %.
pub fn standby_uplink_budget(uplink: BitsPerSecond) -> BitsPerSecond {
    BitsPerSecond(uplink.0 / 5 * 4)
}
