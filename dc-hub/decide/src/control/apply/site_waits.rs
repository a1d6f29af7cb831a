//! Waits for the retention of sites and their partners, and for fewer hours of recording.
//!
//! While such a wait runs, the site has no permit to shorten its retention. Afterwards the site's own delay may go on, so the
//! change stays among the waits, and can be cancelled, until the site has reported that it applies.

use std::collections::BTreeMap;
use std::sync::Arc;

use catalog::SiteHours;
use catalog::keep::SiteKeep;
use catalog::settings::{ExceptionReason, PartnerSettings};

use super::{CommandRefusal, ControlCommand, ControlState, LogPosition};
use crate::control::LogFormat;
use crate::control::earlier_at_sites::{EarlierAtSite, EarlierAtSites, PartnerKeep};
use crate::control::fleet::{FleetCommand, RevisionPart, SiteChange};
use crate::control::waits::{Spared, Wait};
use crate::ids::SiteId;

/// Of one site. Further ones aren't remembered, so that nobody can push out those that have footage.
const FORMER_PARTNERS_MAX: usize = 16;

/// What a command takes from sites and their partners.
#[derive(Default)]
pub(super) struct Shortening {
    sites: BTreeMap<SiteId, Arc<EarlierAtSite>>,
    /// The pairs that end. The partner keeps its copy by the limits that it was last told.
    unpaired: Vec<(SiteId, PartnerKeep)>,
}

impl ControlState {
    /// The limits that a site has to keep to for now. `None` if it is permitted to apply those of its settings.
    pub fn kept_at_site(&self, site: &SiteId) -> Option<SiteKeep> {
        let asked = SiteKeep::of(self.fleet.site_settings(site)?.1);
        let kept = self.waiting_at(site).fold(asked.clone(), |kept, earlier| kept.widened_by(&earlier.keep));
        (kept != asked || self.do_hours_wait(site)).then_some(kept)
    }

    /// Whether the site has no permit yet to record in fewer hours.
    pub fn do_hours_wait(&self, site: &SiteId) -> bool {
        let narrows = |earlier: &EarlierAtSite| {
            self.fleet.site(site).is_some_and(|now| earlier.records_more_than(&now.plan.resolved))
        };
        self.waiting_at(site).any(narrows) || self.deletion_permit().is_none()
    }

    /// `asked`, with the limits that the site's partner has to keep to for now.
    pub fn kept_at_partner(&self, site: &SiteId, asked: &PartnerSettings) -> PartnerSettings {
        self.waiting_at(site).fold(asked.clone(), |kept, earlier| earlier.restored_partner(&kept))
    }

    /// Of the waits that aren't over, the newest first.
    fn waiting_at(&self, site: &SiteId) -> impl Iterator<Item = &EarlierAtSite> {
        let running = self.waits.waiting.values().rev().filter(|wait| !self.waits.is_over(wait));
        running.filter_map(move |wait| wait.spared.at_sites()?.sites.get(site).map(Arc::as_ref))
    }

    /// Whether the site has reported on the settings that the hub has for it now.
    pub fn has_present_settings(&self, site: &SiteId) -> bool {
        let revision = self.fleet.site_settings(site).map_or(0, |(revision, _)| revision);
        self.fleet.report(site).map_or(0, |report| report.revision) == revision
    }

    /// What the site has now, if the change shortens that. A site that hasn't joined has no footage.
    pub fn shortened_by(&self, change: &SiteChange) -> Option<EarlierAtSite> {
        let known = self.site(&change.site)?;
        let (none, planned) = (Default::default(), self.fleet.site(&change.site));
        let mut earlier = EarlierAtSite::of(planned.map_or(&none, |planned| &planned.plan.resolved));
        change.narrow_unrecorded(&mut earlier.hours);
        if let Some(site) = partner_after(change)
            && earlier.partner.as_ref().is_none_or(|present| present.site != *site)
        {
            let former = known.former_partners.get(site);
            earlier.partner = former.map(|keep| PartnerKeep { site: site.clone(), keep: *keep });
        }
        // A partner doesn't report its delay, so without a wait nothing would end the entry.
        earlier.partner.take_if(|_| self.shorten_after().is_zero());
        earlier.keeps_more_than(change.plan.as_ref().map_or(&none, |plan| &plan.resolved)).then_some(earlier)
    }

    /// Call it before the command is applied.
    pub(super) fn shortening_at_sites(&self, command: &ControlCommand) -> Result<Shortening, CommandRefusal> {
        let mut found = Shortening::default();
        if let ControlCommand::Fleet(command) = command
            && let FleetCommand::Change(part) = &**command
            && self.format >= LogFormat::SITE_WAITS
        {
            let shortened =
                |change: &SiteChange| Some((change.site.clone(), Arc::new(self.shortened_by(change)?)));
            found.sites.extend(part.sites.iter().filter_map(shortened));
            found.unpaired.extend(part.sites.iter().filter_map(|change| {
                let ended = self
                    .planned_partner(&change.site)
                    .filter(|to| partner_after(change) != Some(&to.site))?;
                self.site(&ended.site)?;
                Some((change.site.clone(), PartnerKeep::of(&self.kept_at_partner(&change.site, ended))))
            }));
        }
        match !found.sites.is_empty() && self.waits.is_full() {
            true => Err(CommandRefusal::TooManyWaits),
            false => Ok(found),
        }
    }

    /// Call it after the command was applied.
    pub(super) fn follow_at_sites(
        &mut self,
        at: LogPosition,
        command: &ControlCommand,
        shortening: Shortening,
    ) {
        let ControlCommand::Fleet(command) = command else { return };
        match &**command {
            FleetCommand::Change(part) => {
                for change in &part.sites {
                    self.exempt_from_waits(change);
                    self.end_needless_waits(&change.site);
                }
                if !shortening.sites.is_empty() {
                    self.wait_for_sites(at, part, shortening.sites);
                }
                for (site, PartnerKeep { site: partner, keep }) in shortening.unpaired {
                    let Ok(known) = self.known_site_mut(&site) else { continue };
                    let former = &mut known.former_partners;
                    if former.len() < FORMER_PARTNERS_MAX || former.contains_key(&partner) {
                        former.insert(partner, keep);
                    }
                }
            }
            FleetCommand::Report { site, report } => {
                let is_delayed = report.exceptions.iter().any(|one| one.reason == ExceptionReason::Delayed);
                if !is_delayed && self.has_present_settings(site) {
                    let over = self.waits_of_site(site, |wait, _| self.waits.is_over(wait));
                    self.leave_waits(site, &over, 1);
                }
            }
            FleetCommand::Release { .. } => {}
        }
    }

    /// Also at a hub that doesn't wait, since the sites still do.
    fn wait_for_sites(
        &mut self,
        at: LogPosition,
        part: &RevisionPart,
        sites: BTreeMap<SiteId, Arc<EarlierAtSite>>,
    ) {
        let length = self.shorten_after();
        let ends = length.is_zero().then_some(self.waits.running_time);
        let is_of_revision =
            |wait: &&mut Arc<Wait>| wait.spared.at_sites().is_some_and(|one| one.revision == part.number);
        let begun = Arc::make_mut(&mut self.waits).waiting.values_mut().find(is_of_revision);
        if let Some(Wait { spared: Spared::AtSites(earlier), ends: its_end, .. }) = begun.map(Arc::make_mut) {
            *its_end = ends;
            for (site, kept) in sites {
                earlier.sites.entry(site).or_insert(kept);
            }
            return;
        }
        let spared = Spared::AtSites(EarlierAtSites { revision: part.number, sites, applied: 0 });
        self.add_wait(Wait { by: part.by.clone(), asked: at.time, length, ends, spared });
    }

    /// The wait is over. A site of an earlier release hears of the shorter limits only now, so what it has reported until now
    /// doesn't show that it applies them.
    pub(super) fn release_to_sites(&mut self, at: LogPosition, earlier: &EarlierAtSites) {
        earlier.sites.keys().for_each(|site| self.planned_mut(site).revise_settings(at.time));
    }

    /// The limits become the site's own, since a profile may be what has shortened them.
    pub(super) fn put_back_at_sites(&mut self, at: LogPosition, earlier: &EarlierAtSites) {
        for (site, earlier) in &earlier.sites {
            let planned = self.planned_mut(site);
            let plan = &mut planned.plan;
            let before = SiteKeep::of(&plan.resolved.site);
            earlier.hours.put_back(&SiteHours::of(&plan.resolved.site), &mut plan.own.site);
            earlier.restore(&mut plan.resolved);
            let own = SiteKeep::of(&plan.own.site).changed_like(&before, &SiteKeep::of(&plan.resolved.site));
            own.set_in(&mut plan.own.site);
            plan.own.partner.clone_from(&plan.resolved.partner);
            planned.revise_settings(at.time);
            self.end_needless_waits(site);
        }
    }

    /// Keeps the waits that have begun earlier from taking the hours of a new camera for a loss.
    fn exempt_from_waits(&mut self, change: &SiteChange) {
        if change.cameras.unrecorded.is_empty() {
            return;
        }
        for wait in Arc::make_mut(&mut self.waits).waiting.values_mut() {
            if let Spared::AtSites(earlier) = &mut Arc::make_mut(wait).spared
                && let Some(earlier) = earlier.sites.get_mut(&change.site)
            {
                change.narrow_unrecorded(&mut Arc::make_mut(earlier).hours);
            }
        }
    }

    fn end_needless_waits(&mut self, site: &SiteId) {
        let Some(planned) = self.fleet.site(site) else { return };
        let needless =
            self.waits_of_site(site, |_, earlier| !earlier.keeps_more_than(&planned.plan.resolved));
        self.leave_waits(site, &needless, 0);
    }

    fn waits_of_site(&self, site: &SiteId, is_wanted: impl Fn(&Wait, &EarlierAtSite) -> bool) -> Vec<u64> {
        let wanted = |(id, wait): (&u64, &Arc<Wait>)| {
            is_wanted(wait, wait.spared.at_sites()?.sites.get(site)?).then_some(*id)
        };
        self.waits.waiting.iter().filter_map(wanted).collect()
    }

    /// Takes the site out of these waits. `applied` is 1 if it has applied their change.
    fn leave_waits(&mut self, site: &SiteId, ids: &[u64], applied: u64) {
        for id in ids {
            let waiting = &mut Arc::make_mut(&mut self.waits).waiting;
            if let Some(Wait { spared: Spared::AtSites(earlier), .. }) =
                waiting.get_mut(id).map(Arc::make_mut)
            {
                earlier.sites.remove(site);
                earlier.applied += applied;
                if earlier.sites.is_empty() {
                    waiting.remove(id);
                }
            }
        }
    }
}

fn partner_after(change: &SiteChange) -> Option<&SiteId> {
    Some(&change.plan.as_ref()?.resolved.partner.as_ref()?.site)
}
