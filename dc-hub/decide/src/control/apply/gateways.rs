//! Camera gateways join and are revoked. The log knows nothing else about them: they have no place, vote or authority.

use std::sync::Arc;

use access::SecretHash;
use wire::UnixMicros;
use wire::transport::{CERTIFICATE_BACKDATE, GatewayCertificate};

use super::{CommandRefusal, ControlState};
use crate::control::certificate::next_issue_time;
use crate::control::join::{
    GATEWAY_NAMES_MAX, GATEWAYS_MAX, GatewayRecord, Invitation, JoinRefusal, QualifiedGatewayName,
};
use crate::ids::SiteId;

impl ControlState {
    /// Why a gateway's certificate is revoked, and what to do.
    ///
    /// A certificate that is newer than this state is trusted. A gateway stops at the word of a single node, so a node
    /// that lags must not call it revoked.
    pub fn gateway_revocation(&self, shown: &GatewayCertificate) -> Option<String> {
        let GatewayCertificate { site, name, issued } = shown;
        let why = match self.joins.gateway(site, name).filter(|known| known.certificate >= *issued) {
            Some(known) if known.is_revoked() => "is revoked",
            Some(known) if known.certificate > *issued => "is revoked, since another has joined in its place",
            None if self.site(site).is_some_and(|site| !site.trusts(*issued)) => "is revoked with its site",
            _ => return None,
        };
        Some(format!(
            "gateway {name} of site {site} {why}: to install it again, run `holdfast gateway add {site} {name}`"
        ))
    }

    pub(super) fn check_gateway(&self, gateway: &QualifiedGatewayName) -> Result<(), CommandRefusal> {
        let QualifiedGatewayName { site, name } = gateway;
        let known = self.active_site(site)?;
        // Until a new machine has connected, the hub only has the key of the revoked one.
        if !known.trusts(known.certificate) {
            return Err(JoinRefusal::RecorderRevoked(site.clone()).into());
        }
        if self.joins.gateways_of(site).filter(|other| other != name).count() >= GATEWAYS_MAX {
            return Err(JoinRefusal::TooManyGateways(site.clone()).into());
        }
        self.check_room_for(gateway)
    }

    fn check_room_for(
        &self,
        QualifiedGatewayName { site, name }: &QualifiedGatewayName,
    ) -> Result<(), CommandRefusal> {
        match self.joins.gateways.get(site) {
            Some(known) if known.len() >= GATEWAY_NAMES_MAX && !known.contains_key(name) => {
                Err(JoinRefusal::TooManyGatewayNames(site.clone()).into())
            }
            _ => Ok(()),
        }
    }

    /// The log doesn't have to know the gateway, which may have joined after the backup that it was restored from.
    pub(super) fn revoke_gateway(
        &mut self,
        now: UnixMicros,
        gateway: &QualifiedGatewayName,
    ) -> Result<(), CommandRefusal> {
        self.active_site(&gateway.site)?;
        self.check_room_for(gateway)?;
        Arc::make_mut(&mut self.joins).cancel_token(&gateway.to_string());
        self.replace_gateway(now, gateway, None);
        Ok(())
    }

    /// Revokes all certificates of this name so far. The next one belongs to the bearer of `token`, or to nobody.
    pub(super) fn replace_gateway(
        &mut self,
        now: UnixMicros,
        gateway: &QualifiedGatewayName,
        token: Option<SecretHash>,
    ) {
        let QualifiedGatewayName { site, name } = gateway;
        let earlier = self.joins.gateway(site, name).map(|known| known.certificate);
        let revoked = earlier.max(self.site(site).and_then(|site| site.revoked_until)).unwrap_or_default();
        let certificate = next_issue_time(revoked.max(now - CERTIFICATE_BACKDATE));
        let gateways = Arc::make_mut(&mut self.joins).gateways.entry(site.clone()).or_default();
        gateways.insert(name.clone(), GatewayRecord { token, certificate });
    }

    /// They stay revoked when the site gets a new machine, since they trust the key of the old one.
    pub(super) fn revoke_gateways_of(&mut self, site: &SiteId) {
        let joins = Arc::make_mut(&mut self.joins);
        for (_, gateway) in joins.gateways.get_mut(site).into_iter().flatten() {
            gateway.token = None;
        }
        for token in &mut joins.tokens {
            token.cancelled |=
                matches!(&token.invitation, Invitation::Gateway(invited) if invited.site == *site);
        }
    }
}
