//! `holdfast vault move`.

use api::control::{HostName, SiteRequest};
use wire::SiteId;

use super::requests::RequestArgs;

#[derive(clap::Subcommand, Clone, Debug)]
pub enum VaultCommand {
    /// Make a site upload to another hub node; its older footage stays where it is, and is not sent again
    Move {
        /// Site ID
        #[arg(value_parser = |text: &str| SiteId::new(text))]
        site: SiteId,
        /// Hub node that keeps the site from now on
        #[arg(long, value_name = "NODE")]
        to: String,
        #[command(flatten)]
        common: RequestArgs,
    },
}

pub fn run(command: &VaultCommand) -> anyhow::Result<bool> {
    let VaultCommand::Move { site, to, common } = command;
    common.ask(site.as_str(), SiteRequest::MoveVault { to: HostName(to.clone()) })
}
