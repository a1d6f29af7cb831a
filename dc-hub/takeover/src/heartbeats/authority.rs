//! What connections of sites need to know of the hub's state.

use anyhow::bail;
use bytes::Bytes;
use tokio::sync::watch;
use wire::transport::{CertificateSubject, SiteCertificate};
use wire::{SiteId, UnixMicros, proto};

/// Provides the hub state that is sent to sites.
pub trait SiteAuthoritySource: Send + Sync {
    fn standing(&self, site: &SiteId) -> proto::Standing;
    /// The name of the node that has authority over the site; empty if no node has.
    fn standby_node(&self, _: &SiteId) -> String {
        String::new()
    }
    /// Why no site is accepted here now, if so.
    fn not_ready(&self) -> Option<String> {
        None
    }
    /// Why a certificate is revoked, and what to do; `None` if it is trusted.
    fn revocation(&self, shown: &SiteCertificate) -> Option<String>;
    /// The same for a camera gateway.
    fn gateway_revocation(&self, _: &wire::transport::GatewayCertificate) -> Option<String> {
        None
    }
    /// Whether `site` still has to confirm holds.
    fn has_unconfirmed_holds(&self, _: &SiteId) -> bool {
        false
    }
    /// Whether the hub has more sites than it can watch, and this is one of those beyond that.
    fn is_unwatched(&self, _: &SiteId) -> bool {
        false
    }
    /// Checks whether `host` may forward footage that it recorded as a standby of `site`.
    fn check_may_forward(
        &self,
        _site: &SiteId,
        _host: &CertificateSubject,
        _issued: UnixMicros,
    ) -> anyhow::Result<()> {
        bail!("this hub has a single node, so there are no standbys on other hosts")
    }
    /// Whether a machine with this certificate may fetch what earlier machines of its site recorded.
    fn may_restore(&self, _shown: &SiteCertificate, _now: UnixMicros) -> bool {
        false
    }
    /// The site whose machine records this one's cameras as well.
    fn partner_of(&self, _: &SiteId) -> Option<SiteId> {
        None
    }
    /// Whether the site's own recorder may not connect any more.
    fn is_recorder_revoked(&self, _: &SiteId) -> bool {
        false
    }
    /// The pairs that a site belongs to; `None` at a hub that has no control log.
    fn pairings(&self, _: &SiteId) -> Option<proto::Pairings> {
        None
    }
    fn take_partner_key(&self, _shown: &SiteCertificate, _key: &Bytes) {}
    /// Returns whether the offer is for the site's partner. Any other isn't kept.
    fn take_offer(&self, _shown: &SiteCertificate, _: &proto::PartnerOffer) -> bool {
        false
    }
    /// The last offer that a site has made to its present partner.
    fn offer_of(&self, _: &SiteId) -> Option<proto::PartnerOffer> {
        None
    }
    /// Changes whenever [`Self::standing`], [`Self::pairings`] or a revocation may have changed for this site.
    fn changes(&self, site: &SiteId) -> watch::Receiver<u64>;
}

/// A hub with a single node, which is the only voter and keeps all vaults.
#[derive(Debug)]
pub struct SingleNodeAuthority {
    standing: proto::Standing,
    changes: watch::Sender<u64>,
}

impl SingleNodeAuthority {
    /// Sites know the node's address from their configuration.
    pub fn new(node: &str) -> Self {
        let voter = proto::Voter { node: node.to_owned(), id: 1, addresses: Vec::new() };
        let standing = proto::Standing { voters: vec![voter], owner: node.to_owned(), ..Default::default() };
        Self { standing, changes: watch::Sender::default() }
    }
}

impl SiteAuthoritySource for SingleNodeAuthority {
    fn standing(&self, _: &SiteId) -> proto::Standing {
        self.standing.clone()
    }

    fn revocation(&self, _: &SiteCertificate) -> Option<String> {
        None
    }

    fn changes(&self, _: &SiteId) -> watch::Receiver<u64> {
        self.changes.subscribe()
    }
}
