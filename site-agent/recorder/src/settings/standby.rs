//! The section `[standby]`: how the hub or another site's machine may record this site's cameras.

use std::collections::HashSet;

use serde::Deserialize;
use service::config::check::Validator;
pub use service::config::choices::Tier;
use service::config::values::Text;
use service::setting_enum;
use wire::SiteId;

use super::defaults;

/// What happens if the site's recorder fails.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StandbySettings {
    pub tier: Tier,
    /// Sites nearby whose machines may record this site's cameras.
    pub hosts: Vec<SiteId>,
    /// The drills that the hub may run here.
    pub drills: Drills,
    pub stream: StandbyStream,
}

setting_enum! {
    /// `standby.stream`: which stream of a camera a standby records.
    StandbyStream {
        /// The first; a smaller one if the uplink is too slow for it.
        #[default]
        "main" => Main,
        /// The smallest of the others, if there are any.
        "sub" => Sub,
    }
}

setting_enum! {
    /// `standby.drills`: which drills the hub may run here.
    Drills {
        /// All, including those that interrupt recording.
        #[default]
        "all" => All,
        /// Only simulated ones, which don't affect this site.
        "shadow" => Shadow,
        /// None.
        "none" => None,
    }
}

impl Drills {
    /// Whether a drill is permitted. `shadow` means that it is only simulated.
    pub fn allow(self, shadow: bool) -> bool {
        match self {
            Self::All => true,
            Self::Shadow => shadow,
            Self::None => false,
        }
    }
}

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [standby]", default)]
pub struct StandbySection {
    pub tier: Option<Text>,
    pub hosts: Option<Vec<Text>>,
    pub drills: Option<Text>,
    pub stream: Option<Text>,
}

/// `own` is the site with this section.
pub fn validate_standby(
    section: StandbySection,
    own: Option<&SiteId>,
    check: &mut Validator,
) -> StandbySettings {
    let tier = check.choice("standby.tier", section.tier);
    let drills = check.choice("standby.drills", section.drills);
    let stream = check.choice("standby.stream", section.stream);
    let hosts = section.hosts.unwrap_or_default();
    if hosts.len() > defaults::HOSTS_MAX {
        let message = format!("has {} sites; at most {} are allowed", hosts.len(), defaults::HOSTS_MAX);
        check.problem("standby.hosts", message);
    }
    let mut known = HashSet::new();
    let site = |(at, text): (usize, &service::config::values::Text)| {
        let key = format!("standby.hosts[{at}]");
        let site = check.parsed(&key, &text.0, |site| SiteId::new(site))?;
        if own == Some(&site) || !known.insert(site.clone()) {
            check.problem(&key, format!("`{site}` is this site itself or is listed twice; remove it"));
        }
        Some(site)
    };
    let hosts = hosts.iter().enumerate().filter_map(site).collect();
    StandbySettings { tier, hosts, drills, stream }
}
