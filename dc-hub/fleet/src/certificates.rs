//! Certificates whose expiry the hub warns of: the node's own, the authority's and those of its sites.

use std::sync::Arc;

use cluster::sites::SiteRegistry;
use control_log::ControlLog;
use decide::NodeId;
use service::certificates::{self, Certificate};
use service::workers::Workers;
use wire::UnixMicros;
use wire::transport::{CertificateSubject, Identity};

/// All of them, as they are now.
#[derive(Clone)]
pub struct Certificates {
    own: [Certificate; 2],
    sites: Arc<SiteRegistry>,
    log: ControlLog,
    node: NodeId,
}

impl Certificates {
    /// Of the node that shows this identity.
    pub fn new(identity: &Identity, sites: &Arc<SiteRegistry>, log: &ControlLog, node: NodeId) -> Self {
        Self {
            own: certificates::daemon_certificates(identity),
            sites: sites.clone(),
            log: log.clone(),
            node,
        }
    }

    /// Logs warnings before they expire.
    pub fn watch(self, workers: &Workers) {
        certificates::warn_before_expiry(move || self.all(), workers);
    }

    /// Includes the last certificates of sites whose vault is here: an expired one may be the reason why a
    /// site is not connected. Of other sites this node may only know an old one.
    pub fn all(&self) -> Vec<Certificate> {
        let state = self.log.state();
        let mut all = self.own.to_vec();
        for (name, expires) in self.sites.certificate_expiries() {
            let is_here = state
                .site(&name)
                .is_some_and(|known| known.vault == Some(self.node) && known.removed.is_none());
            if is_here && expires > UnixMicros::default() {
                all.push(Certificate { holder: Some(CertificateSubject::Site(name)), expires });
            }
        }
        all
    }
}
