//! Settings with a fixed set of values, whose defaults `holdfast init` writes into new configurations.

use wire::transport::{CongestionAlgorithm, TransportSettings};

use super::check::EnumSetting;
use crate::setting_enum;

setting_enum! {
    /// `standby.tier`: how much a standby prepares in advance.
    Tier {
        /// Probes the cameras continuously, and connects to them at the first sign of a failure.
        #[default]
        "warm" => Warm,
        /// Connects to the cameras only when needed.
        "cold" => Cold,
        /// Records the cameras all the time, in parallel with the site.
        "hot" => Hot,
        /// No standby. The hub doesn't get the cameras' addresses and passwords.
        "none" => None,
    }
}

/// `uplink.congestion`
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Controller {
    /// Our own, see [`wire::congestion`].
    Holdfast,
    /// CUBIC as implemented by quinn.
    Cubic,
}

impl Default for Controller {
    /// The transport's default.
    fn default() -> Self {
        match TransportSettings::default().congestion {
            CongestionAlgorithm::Holdfast { .. } => Self::Holdfast,
            CongestionAlgorithm::Cubic => Self::Cubic,
        }
    }
}

impl EnumSetting for Controller {
    const NAMES: &'static [(&'static str, Self)] = &[("holdfast", Self::Holdfast), ("cubic", Self::Cubic)];
}
