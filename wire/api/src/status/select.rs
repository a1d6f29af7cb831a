//! Which sites the status of a hub shows.

use std::collections::{BTreeMap, BTreeSet};

use super::hub::{HubStatus, OmittedSites, SiteLink};
use super::problem::ProblemKind;
use super::recording::ProtectedCameras;

/// A brief status of a hub with more sites lists only those with problems.
const SITES_LISTED_MAX: usize = 40;

impl HubStatus {
    /// Adds sites that have not connected since this node started although their footage is stored here. Sites of other nodes
    /// for which only a standby recorded here are left out.
    pub(crate) fn add_absent_sites(&mut self) {
        let here = self.recording.iter().filter(|(_, site)| site.vault_here).map(|(name, _)| name);
        let is_unknown =
            |name: &&String| !self.recording.contains_key(*name) && !self.removed.contains_key(*name);
        for name in here.chain(self.only_footage.iter().filter(is_unknown)) {
            self.sites.entry(name.clone()).or_insert_with(|| SiteLink {
                detail: "not connected since the hub started".to_owned(),
                ..SiteLink::default()
            });
        }
    }

    /// Counts the cameras of the listed sites, or of `only` one of them.
    pub fn count_protected_cameras(&self, only: Option<&str>) -> ProtectedCameras {
        let mut count = ProtectedCameras::default();
        let pairs = BTreeMap::from_iter(self.pairs.iter().map(|pair| (&pair.site, pair)));
        for (name, site) in self.recording.iter().filter(|(name, _)| only.is_none_or(|only| only == *name)) {
            let paired = pairs.get(name).map_or(&[][..], |pair| &pair.cameras);
            for camera in &site.cameras {
                let at_standby = self.standby_cameras.get(&format!("{name}/{}", camera.id));
                let has_standby = at_standby.is_some_and(|known| known.protected == Some(true));
                let has_partner =
                    paired.iter().any(|one| one.id == camera.id && one.at_partner == Some(true));
                count.protected += usize::from(has_standby || has_partner);
                count.total += 1;
            }
        }
        count
    }

    /// Removes everything that a caller with rights at only some sites may not see.
    pub fn restrict(&mut self, is_visible: &dyn Fn(&str) -> bool) {
        self.retain_sites(is_visible);
        self.protected_cameras = Some(self.count_protected_cameras(None));
        self.rollout.restrict(is_visible);
        (self.vault, self.holds, self.control_log.trouble) = (None, None, None);
        self.workers.clear();
        self.nodes.clear();
        self.versions.clear();
        (self.single_copy, self.store) = (None, None);
        (self.issuers, self.differing_retention) = Default::default();
        self.waiting_deletions.retain(|deletion| deletion.site.is_some());
        self.unagreed_shorten_after_s = None;
        self.copied_retention = None;
        self.review = None;
        self.limits.retain(|limit| limit.site.is_some());
        self.nodes_over_tcp.clear();
        self.certificates.retain(|certificate| certificate.site().is_some());
        self.problems.retain(|problem| problem.site.is_some() || problem.kind == ProblemKind::NoMajority);
    }

    /// Replaces the healthy sites of a large hub with their number, and likewise most of those that have the same next step.
    pub fn shorten(&mut self) {
        self.rollout.shorten();
        if self.recording.len() <= SITES_LISTED_MAX {
            return;
        }
        let listed: BTreeSet<_> = self.problems.iter().filter_map(|problem| problem.site.clone()).collect();
        let mut omitted = OmittedSites::default();
        for (_, site) in self.recording.iter().filter(|(name, _)| !listed.contains(*name)) {
            omitted.sites += 1;
            omitted.cameras += site.cameras.len();
        }
        self.omitted = (omitted.sites > 0).then_some(omitted);
        let kept_longer = std::mem::take(&mut self.kept_longer);
        self.retain_sites(&|site| listed.contains(site));
        self.kept_longer = kept_longer;
    }

    fn retain_sites(&mut self, keep: &dyn Fn(&str) -> bool) {
        // Exhaustive, so that a new member can't reveal other sites unnoticed.
        let Self {
            name: _,
            software: _,
            commit: _,
            quorum: _,
            vault: _,
            holds: _,
            store: _,
            control_log: _,
            alerts: _,
            approvals: _, // never sent
            nodes: _,
            versions: _,
            single_copy: _,
            nodes_over_tcp: _,
            omitted: _,
            protected_cameras: _, // counted again for a restricted status
            rollout: _,           // restricted and shortened by rules of its own
            issuers: _,
            differing_retention: _,
            copied_retention: _,
            workers: _,
            unagreed_shorten_after_s: _,
            review: _,
            waiting_deletions,
            problems,
            names,
            sites,
            recording,
            lines,
            replicate,
            standby_cameras,
            standby_detectors,
            standby_flaws,
            gateways,
            pairs,
            new_passwords,
            unprotected,
            standbys,
            certificates,
            unapplied_settings,
            kept_longer,
            stopped_updates,
            limits,
            removed,
            only_footage,
        } = self;
        problems.retain(|problem| problem.site.as_deref().is_none_or(keep));
        waiting_deletions.retain(|deletion| deletion.site.as_deref().is_none_or(keep));
        names.retain(|site, _| keep(site));
        sites.retain(|site, _| keep(site));
        recording.retain(|site, _| keep(site));
        lines.retain(|site, _| keep(site));
        replicate.retain(|site, _| keep(site));
        standby_cameras.retain(|camera, _| camera.split('/').next().is_some_and(keep));
        standby_detectors.retain(|camera, _| camera.split('/').next().is_some_and(keep));
        standby_flaws.retain(|camera, _| camera.split('/').next().is_some_and(keep));
        gateways.retain(|site, _| keep(site));
        pairs.retain(|pair| keep(&pair.site));
        new_passwords.retain(|site, _| keep(site));
        unprotected.retain(|site, _| keep(site));
        standbys.bring.retain(|site, _| keep(site));
        standbys.brought.retain(|transfer| keep(&transfer.site));
        certificates.retain(|certificate| certificate.site().is_none_or(keep));
        unapplied_settings.retain(|site, _| keep(site));
        kept_longer.retain(|one| keep(&one.site));
        stopped_updates.retain(|update| keep(&update.site));
        limits.retain(|limit| limit.site.as_deref().is_none_or(keep));
        removed.retain(|site, _| keep(site));
        only_footage.retain(|site| keep(site));
    }
}
