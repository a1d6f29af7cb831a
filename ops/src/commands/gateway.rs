//! `holdfast gateway add` and `revoke`.

use api::joining::{GatewayTokenRequest, RemainingGateways};
use ureq::http::Method;
use wire::SiteId;
use wire::transport::GatewayId;

use super::common::CommonArgs;
use super::invite::InviteArgs;

#[derive(clap::Subcommand, Clone, Debug)]
pub enum Action {
    /// Print a command to run on a second machine at the site, to make it a camera gateway
    Add {
        /// Site ID
        site: String,
        /// A name for the gateway, such as nas-1: lower-case letters, digits and hyphens
        name: String,
        #[command(flatten)]
        invite: InviteArgs,
    },
    /// Revoke a gateway and any unused join token for it. Standby recording through it stops immediately
    Revoke {
        /// Site ID
        site: String,
        /// The gateway's name
        name: String,
        #[command(flatten)]
        common: CommonArgs,
    },
}

/// `holdfast gateway`
pub fn run(command: &Action) -> anyhow::Result<bool> {
    match command {
        Action::Add { site, name, invite } => {
            let request =
                GatewayTokenRequest { site: site.clone(), name: name.clone(), options: invite.options() };
            invite.run("/gateway-tokens", &request)
        }
        Action::Revoke { site, name, common } => common.run(|hub| {
            let GatewayId { site, name } = GatewayId::new(SiteId::new(site)?, name)?;
            let path = format!("/gateways/{site}/{name}");
            let answer = hub.call::<RemainingGateways>(Method::DELETE, &path, None::<&()>)?;
            Ok((
                answer,
                format!(
                    "Gateway {name} of {site} is revoked. If it was stolen, change the cameras' passwords.\n"
                ),
            ))
        }),
    }
}
