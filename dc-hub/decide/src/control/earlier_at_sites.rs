//! The retention of sites and their partners, and the hours of recording, as they were before a revision of the fleet that waits.

use std::collections::BTreeMap;
use std::sync::Arc;

use catalog::SiteHours;
use catalog::keep::{Keep, SiteKeep};
use catalog::settings::{Decimal, PartnerSettings};
use serde::{Deserialize, Serialize};

use super::fleet::Settings;
use crate::ids::SiteId;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EarlierAtSites {
    /// Of the fleet. All its parts share one wait.
    pub revision: u64,
    /// Those that haven't applied the change. Never empty.
    pub sites: BTreeMap<SiteId, Arc<EarlierAtSite>>,
    /// How many others have, for which it can't be cancelled any more.
    pub applied: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EarlierAtSite {
    pub keep: SiteKeep,
    pub partner: Option<PartnerKeep>,
    #[serde(default, skip_serializing_if = "SiteHours::is_unstated")]
    pub hours: SiteHours,
}

/// A site's partner, and the limits for the copy there.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartnerKeep {
    pub site: SiteId,
    pub keep: Keep,
}

impl PartnerKeep {
    pub(super) fn of(to: &PartnerSettings) -> Self {
        Self { site: to.site.clone(), keep: Keep { days: to.keep_days_max, gb: to.keep_gb_max } }
    }
}

impl EarlierAtSites {
    pub(super) fn rule_count(&self) -> usize {
        self.sites.values().map(|site| 1 + site.keep.cameras.len()).sum()
    }
}

impl EarlierAtSite {
    pub fn of(settings: &Settings) -> Self {
        Self {
            keep: SiteKeep::of(&settings.site),
            hours: SiteHours::of(&settings.site),
            partner: settings.partner.as_ref().map(PartnerKeep::of),
        }
    }

    pub fn keeps_more_than(&self, present: &Settings) -> bool {
        self.keeps_longer_than(present) || self.records_more_than(present)
    }

    pub fn keeps_longer_than(&self, present: &Settings) -> bool {
        self.keep.keeps_more_than(&SiteKeep::of(&present.site)) || self.keeps_more_at_partner(present)
    }

    pub fn records_more_than(&self, present: &Settings) -> bool {
        self.hours.records_more_than(&SiteHours::of(&present.site))
    }

    pub fn keeps_more_at_partner(&self, present: &Settings) -> bool {
        present.partner.as_ref().is_some_and(|partner| self.restored_partner(partner) != *partner)
    }

    /// Lengthens `present` until it keeps all that this does.
    pub(super) fn restore(&self, present: &mut Settings) {
        SiteKeep::of(&present.site).widened_by(&self.keep).set_in(&mut present.site);
        self.hours.put_back(&SiteHours::of(&present.site), &mut present.site);
        present.partner = present.partner.as_ref().map(|partner| self.restored_partner(partner));
    }

    /// Without a limit the partner's own applies, which may be shorter or longer. So only a higher number is sure to keep all.
    pub(super) fn restored_partner(&self, present: &PartnerSettings) -> PartnerSettings {
        let Some(PartnerKeep { keep: earlier, .. }) =
            self.partner.as_ref().filter(|earlier| earlier.site == present.site)
        else {
            return present.clone();
        };
        let restored = |earlier: Option<Decimal>, present| match earlier.is_some() && present > earlier {
            true => present,
            false => earlier,
        };
        PartnerSettings {
            keep_days_max: restored(earlier.days, present.keep_days_max),
            keep_gb_max: restored(earlier.gb, present.keep_gb_max),
            ..present.clone()
        }
    }
}
