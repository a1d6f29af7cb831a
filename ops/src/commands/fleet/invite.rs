//! `holdfast fleet invite`

use std::collections::BTreeSet;
use std::fs::OpenOptions;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context;
use api::fleet::{DeliveryState, FleetDescription, FleetStatus};
use api::joining::{CreatedJoinToken, JoinTokenList, JoinTokenOptions, JoinTokenState, SiteTokenRequest};
use fleet_file::sheet::csv_line;
use serde::Serialize;
use ureq::http::Method;

use super::labels::OnlyArgs;
use crate::client::Client;
use crate::commands::common::CommonArgs;
use crate::commands::human;
use crate::duration;

#[derive(clap::Args, Clone, Debug)]
pub struct InviteArgs {
    /// The CSV file to write, which must not exist. Only you can read it
    #[arg(long, short, value_name = "FILE")]
    output: PathBuf,
    #[command(flatten)]
    only: OnlyArgs,
    /// Also invite the sites that have a join command already; that one stops working
    #[arg(long)]
    again: bool,
    /// How long the commands work, at most 30d
    #[arg(long = "for", value_name = "DURATION", default_value = "7d", value_parser = duration::parse)]
    valid: Duration,
    /// URL of the hub's API for the new machines, for example that of a proxy [default: the hub's own address]
    #[arg(long, value_name = "URL")]
    url: Option<String>,
    #[command(flatten)]
    common: CommonArgs,
}

#[derive(Serialize)]
struct Invitations {
    invited: Vec<String>,
    /// They have a join command already.
    skipped: Vec<String>,
}

impl InviteArgs {
    pub(super) fn run(&self) -> anyhow::Result<bool> {
        self.common.run(|hub| {
            let invitations = self.choose(hub)?;
            let mut text = match invitations.invited.len() {
                0 => "No site needs a join command.\n".to_owned(),
                count => {
                    self.write(hub, &invitations.invited)?;
                    let (path, commands) = (self.output.display(), human::count(count, "join command"));
                    format!("{path} has {commands}. Run each as root on its site's machine; it works once.\n")
                }
            };
            if !invitations.skipped.is_empty() {
                let sites = human::count(invitations.skipped.len(), "site");
                text += &format!("Left out: {sites} with an earlier command. --again replaces those.\n");
            }
            Ok((invitations, text))
        })
    }

    fn choose(&self, hub: &Client) -> anyhow::Result<Invitations> {
        let chosen = self.only.sites(&hub.get_typed::<FleetDescription>("fleet", "/fleet")?.value)?;
        let status = hub.get_typed::<FleetStatus>("status of the fleet", "/fleet/status")?.value;
        let tokens = hub.get_typed::<JoinTokenList>("list", "/join-tokens")?.value.tokens;
        // A machine that has used its token may not have connected yet.
        let has_token: BTreeSet<_> = (tokens.into_iter())
            .filter(|token| !self.again && matches!(token.state, JoinTokenState::Open | JoinTokenState::Used))
            .map(|token| token.name)
            .collect();
        let (skipped, invited) = (status.sites.into_iter())
            .filter(|site| site.state == DeliveryState::NotJoined && chosen.contains(&site.site))
            .map(|site| site.site)
            .partition(|site| has_token.contains(site));
        Ok(Invitations { invited, skipped })
    }

    /// The hub shows a token only once, so each is written before the next is made.
    fn write(&self, hub: &Client, sites: &[String]) -> anyhow::Result<()> {
        let path = self.output.display();
        let file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&self.output);
        let mut file = file.with_context(|| format!("make {path}"))?;
        let mut append = |cells: &[&str]| {
            file.write_all(csv_line(cells).as_bytes()).with_context(|| format!("write {path}"))
        };
        append(&["site", "expires", "command"])?;
        for (done, site) in sites.iter().enumerate() {
            let created =
                hub.call::<CreatedJoinToken>(Method::POST, "/join-tokens", Some(&self.request(site)));
            if created.is_err() && done == 0 {
                let _ = std::fs::remove_file(&self.output);
            }
            let created = created.with_context(|| match done {
                0 => format!("invite {site}"),
                _ => format!(
                    "{path} has the first {done} of {} commands, and the same call with another file makes the \
                     rest; it stopped at {site}",
                    sites.len()
                ),
            })?;
            let expires = jiff::Timestamp::from_microsecond(created.expires_us)?.strftime("%F %R UTC");
            append(&[site, &expires.to_string(), &created.command])?;
        }
        file.sync_all().with_context(|| format!("write {path}"))
    }

    fn request(&self, site: &str) -> SiteTokenRequest {
        SiteTokenRequest {
            site: site.to_owned(),
            camera_networks: Vec::new(),
            https_names: Vec::new(),
            replace: false,
            stolen: false,
            restore: false,
            options: JoinTokenOptions { valid_s: Some(self.valid.as_secs()), url: self.url.clone() },
        }
    }
}
