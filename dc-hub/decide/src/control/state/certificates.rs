//! Which certificates of a site are valid.

use wire::signing::Revocations;
use wire::{SiteId, UnixMicros};

use super::{ControlState, SiteRecord};
use crate::control::certificate::{ConfigVersion, RestoreApproval};

impl SiteRecord {
    /// The version of the current configuration.
    pub fn config_version(&self) -> ConfigVersion {
        ConfigVersion { certificate: self.certificate, revision: self.revision }
    }

    /// Whether a certificate of this site that was issued at this time is trusted.
    pub fn trusts(&self, certificate: UnixMicros) -> bool {
        !self.is_given_up() && self.revoked_until.is_none_or(|until| certificate > until)
    }

    /// Returns whether the site's own recorder may still connect, so that the hub can count on its footage.
    pub fn has_recorder(&self) -> bool {
        !self.revoked && self.trusts(self.certificate)
    }

    fn is_given_up(&self) -> bool {
        self.revoked && self.removed.is_none()
    }

    /// Whether a machine with this certificate may fetch what earlier machines recorded.
    pub fn may_restore(&self, certificate: UnixMicros, now: UnixMicros) -> bool {
        let approved =
            |approval: &RestoreApproval| approval.certificate == certificate && now < approval.until;
        self.trusts(certificate) && self.restore_approval.as_ref().is_some_and(approved)
    }
}

impl ControlState {
    /// Every site and node that the hub refuses, for verifiers of signatures.
    pub fn revocations(&self) -> Revocations {
        let names = self.sites.keys().chain(self.joins.joined_sites().keys());
        Revocations {
            sites: names.filter_map(|name| Some((name.clone(), self.revocation_of(name)?))).collect(),
            nodes: self.revoked_nodes().map(ToString::to_string).collect(),
            issuers: self.issuers.revoked_for_nodes(),
        }
    }

    /// The site's entry in [`Revocations::sites`], if it has one.
    pub fn revocation_of(&self, name: &SiteId) -> Option<Option<UnixMicros>> {
        let site = self.site(name);
        if site.is_some_and(SiteRecord::is_given_up) {
            return Some(None);
        }
        // A machine can be replaced before the site has a record.
        let replaced = self.joins.joined_sites().get(name).map(|joined| UnixMicros(joined.certificate.0 - 1));
        site.and_then(|site| site.revoked_until).max(replaced).map(Some)
    }
}
