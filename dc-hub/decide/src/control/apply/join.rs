//! Creates and redeems join tokens. The order of the log decides which of two machines gets a token.

use std::sync::Arc;
use std::time::Duration;

use access::SecretHash;
use wire::UnixMicros;
use wire::transport::CERTIFICATE_BACKDATE;

use super::{Applied, CommandRefusal, ControlState};
use crate::control::RestoreApproval;
use crate::control::certificate::next_issue_time;
use crate::control::format::LogFormat;
use crate::control::join::{
    Invitation, JOIN_TOKENS_MAX, JoinCommand, JoinRefusal, JoinToken, JoinedSite, NodeInvitation,
    SiteInvitation,
};
use crate::control::spec::HostKind;
use crate::ids::{NodeId, SiteId};

/// How long a replacement may fetch the footage of earlier machines.
const RESTORE_PERIOD: Duration = Duration::from_secs(7 * 24 * 3600);

impl ControlState {
    pub(super) fn apply_join_command(&mut self, now: UnixMicros, command: &JoinCommand) -> Applied {
        match command {
            JoinCommand::CreateToken(token) => self.create_token(now, token)?,
            JoinCommand::UseToken(hash) => self.use_token(now, *hash)?,
            JoinCommand::RevokeGateway(gateway) => self.revoke_gateway(now, gateway)?,
            JoinCommand::SetHubNames(names) => Arc::make_mut(&mut self.joins).hub_names.clone_from(names),
            JoinCommand::CancelToken { name } => {
                if !Arc::make_mut(&mut self.joins).cancel_token(name) {
                    return Err(JoinRefusal::NoOpenToken(name.clone()).into());
                }
            }
            JoinCommand::SetCameraNetworks { site, networks } => {
                let is_planned =
                    self.format() >= LogFormat::FLEET_NETWORKS && self.fleet.site(site).is_some();
                if !is_planned && !self.joins.has_invited(site) && !self.sites.contains_key(site) {
                    return Err(CommandRefusal::UnknownSite(site.clone()));
                }
                Arc::make_mut(&mut self.joins).camera_networks.insert(site.clone(), networks.clone());
            }
        }
        Ok(Vec::new())
    }

    /// The newest certificate of a site that the log knows, even if its machine hasn't connected yet.
    pub fn newest_certificate(&self, site: &SiteId) -> UnixMicros {
        let joined = self.joins.sites.get(site).map(|joined| joined.certificate);
        joined.max(self.site(site).map(|known| known.certificate)).unwrap_or_default()
    }

    fn create_token(&mut self, now: UnixMicros, token: &JoinToken) -> Result<(), CommandRefusal> {
        self.check_invitation(&token.invitation)?;
        let most = JOIN_TOKENS_MAX + self.fleet.sites().len();
        let joins = Arc::make_mut(&mut self.joins);
        if joins.tokens.len() >= most {
            let spent = joins.tokens.iter().position(|token| token.check_usable(now).is_err());
            joins.tokens.remove(spent.ok_or(JoinRefusal::TooManyTokens)?);
        }
        joins.cancel_token(&token.invitation.name());
        joins.tokens.push(token.clone());
        Ok(())
    }

    fn check_invitation(&self, invitation: &Invitation) -> Result<(), CommandRefusal> {
        let name = invitation.name();
        let host = self.hosts.iter().find(|(id, _)| id.as_str() == name).map(|(_, host)| &host.spec.kind);
        let SiteInvitation { site, replace, .. } = match (invitation, host) {
            (Invitation::Site(invitation), None | Some(HostKind::Site(_))) => invitation,
            (Invitation::Node(_), None) => return Ok(()),
            (Invitation::Gateway(gateway), _) => return self.check_gateway(gateway),
            _ => return Err(JoinRefusal::NameTaken(name.into_owned()).into()),
        };
        match self.site(site) {
            Some(known) if known.removed.is_some() => Ok(()),
            Some(known) if known.revoked => Err(CommandRefusal::SiteRevoked(site.clone())),
            Some(_) if !replace => Err(JoinRefusal::SiteExists(site.clone()).into()),
            None if *replace && !self.joins.sites.contains_key(site) => {
                Err(CommandRefusal::UnknownSite(site.clone()))
            }
            _ => Ok(()),
        }
    }

    fn use_token(&mut self, now: UnixMicros, hash: SecretHash) -> Result<(), CommandRefusal> {
        let index = self.joins.tokens.iter().position(|token| token.hash == hash);
        let index = index.ok_or(JoinRefusal::UnknownToken)?;
        let token = self.joins.tokens[index].clone();
        token.check_usable(now)?;
        // The name may have come into use since the token was created.
        self.check_invitation(&token.invitation)?;
        Arc::make_mut(&mut self.joins).tokens[index].used = Some(now);
        match &token.invitation {
            Invitation::Site(invitation) => self.join_site(now, &token, invitation),
            Invitation::Node(invitation) => self.join_node(invitation),
            Invitation::Gateway(gateway) => self.replace_gateway(now, gateway, Some(hash)),
        }
        Ok(())
    }

    /// The new certificate is later than all earlier and all revoked ones, whatever the clock says.
    fn join_site(&mut self, now: UnixMicros, token: &JoinToken, invitation: &SiteInvitation) {
        let name = &invitation.site;
        let revoked = self.site(name).and_then(|site| site.revoked_until).unwrap_or_default();
        let revoked = revoked.max(self.newest_certificate(name)).max(now - CERTIFICATE_BACKDATE);
        let certificate = next_issue_time(revoked);
        if let Some(site) = self.sites.get_mut(name).map(Arc::make_mut) {
            let approval = RestoreApproval { certificate, until: now + RESTORE_PERIOD, by: token.by.clone() };
            site.revoked_until = Some(revoked);
            site.restore_approval = invitation.restore.then_some(approval);
        }
        let joined =
            JoinedSite { token: token.hash, certificate, https_names: invitation.https_names.clone() };
        Arc::make_mut(&mut self.joins).sites.insert(name.clone(), joined);
    }

    fn join_node(&mut self, invitation: &NodeInvitation) {
        let highest = self.nodes.keys().chain(self.joins.nodes.keys()).max().map_or(0, |node| node.0);
        let joined = &mut Arc::make_mut(&mut self.joins).nodes;
        joined.retain(|_, earlier| earlier.name != invitation.name);
        joined.insert(NodeId(highest.saturating_add(1)), invitation.clone());
    }
}
