//! Drills: simulated failures of a site, and their last results.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use wire::UnixMicros;

use crate::control::log_position::LogPosition;
use crate::control::operator::OperatorName;
use crate::ids::NodeId;

/// The shortest drill. A failed recorder is taken over within 5 s.
pub const DRILL_MIN: Duration = Duration::from_secs(5);
/// The longest drill, so that no site stays in one because somebody forgot to end it.
pub const DRILL_MAX: Duration = Duration::from_secs(15 * 60);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DrillKind {
    /// The site's recorder fails, its cameras still answer.
    Recorder,
    /// The network connection to the site is cut, its recorder keeps running.
    Wan,
    Site,
}

impl DrillKind {
    /// Its name in commands and in the configuration.
    pub fn name(self) -> &'static str {
        match self {
            Self::Recorder => "recorder",
            Self::Wan => "wan",
            Self::Site => "site",
        }
    }

    /// Whether the hub must act as if it couldn't reach the site's cameras.
    pub fn simulates_unreachable_cameras(self) -> bool {
        matches!(self, Self::Wan | Self::Site)
    }
}

/// Which drills a site allows. Decided in the site's own configuration, not at the hub.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DrillPolicy {
    #[default]
    All,
    /// Only shadow drills, which don't affect recording.
    #[serde(rename = "shadow")]
    ShadowOnly,
    None,
}

impl DrillPolicy {
    /// Whether a drill is allowed; `shadow` drills don't affect recording.
    pub fn allows(self, shadow: bool) -> bool {
        match self {
            Self::All => true,
            Self::ShadowOnly => shadow,
            Self::None => false,
        }
    }
}

/// A requested drill.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrillSpec {
    /// Shared by all sites that are drilled together.
    pub id: String,
    pub kind: DrillKind,
    /// The failure is only simulated at the hub; the site's recorder and network are not touched.
    pub shadow: bool,
    pub length: Duration,
    pub by: OperatorName,
}

/// A running drill of one site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Drill {
    /// The entry of the log that began it.
    pub index: u64,
    pub order: DrillSpec,
    /// When it began. A different term now means that another node leads.
    #[serde(default)]
    pub begun: Option<LogPosition>,
    /// The simulated failure has ended: the site comes back and gets its authority back.
    #[serde(rename = "over")]
    pub failure_over: bool,
}

/// The last drill of a kind.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastDrill {
    /// The entry of the log that began it.
    pub index: u64,
    /// When it began, by the leader's wall clock.
    pub begun: UnixMicros,
    /// Whether everything happened as expected; `None` until the drill was measured.
    #[serde(rename = "good")]
    pub passed: Option<bool>,
    #[serde(default)]
    pub order: Option<DrillSpec>,
    /// The leader changed during the drill: its figures don't describe the simulated failure alone, so it
    /// counts as not passed.
    #[serde(default)]
    pub interrupted: bool,
    /// The node that measured it, and keeps the report.
    #[serde(default)]
    #[serde(rename = "told_by")]
    pub measured_by: Option<NodeId>,
}

impl Drill {
    /// Whether the leader has changed between its begin and `at`.
    pub fn is_interrupted_at(&self, at: LogPosition) -> bool {
        self.begun.is_some_and(|begun| begun.term != at.term)
    }

    /// Whether the site is really disconnected from the network while the drill lasts.
    pub fn is_site_disconnected(&self) -> bool {
        self.order.kind.simulates_unreachable_cameras() && !self.order.shadow
    }
}

impl LastDrill {
    pub(super) fn started(at: LogPosition, order: &DrillSpec) -> Self {
        let order = Some(order.clone());
        Self { index: at.index, begun: at.time, passed: None, order, interrupted: false, measured_by: None }
    }
}
