//! `holdfast restore`: whether a site's new machine may fetch footage of earlier machines.

use std::time::Duration;

use api::control::{ControlState, RestoreApproval, SiteRequest};
use serde::Serialize;

use super::colours;
use super::common::CommonArgs;
use super::requests::RequestArgs;
use super::table::{Table, cell};
use super::time::Clock;
use crate::duration;

#[derive(clap::Subcommand, Clone, Debug)]
pub enum RestoreCommand {
    /// Allow a site's replacement machine to download the site's old footage. Its certificate must have been
    /// issued in the last 7 days
    Allow(Allow),
    /// List sites that are allowed to download their old footage, or are waiting for approval
    List(CommonArgs),
    /// Stop a site's replacement machine from downloading the site's old footage
    End(End),
}

#[derive(clap::Args, Clone, Debug)]
pub struct Allow {
    /// Site ID
    site: String,
    /// How long to allow it, such as 24h or 7d; at most 30d
    #[arg(long = "for", value_name = "TIME", value_parser = duration::parse)]
    length: Duration,
    #[command(flatten)]
    common: RequestArgs,
}

#[derive(clap::Args, Clone, Debug)]
pub struct End {
    /// Site ID
    site: String,
    #[command(flatten)]
    common: RequestArgs,
}

/// `holdfast restore`
pub fn run(command: &RestoreCommand) -> anyhow::Result<bool> {
    match command {
        RestoreCommand::Allow(allow) => {
            allow.common.ask(&allow.site, SiteRequest::AllowRestore { for_s: allow.length.as_secs() })
        }
        RestoreCommand::End(end) => end.common.ask(&end.site, SiteRequest::EndRestore),
        RestoreCommand::List(list) => show(list),
    }
}

/// What `holdfast restore list --json` prints.
#[derive(Serialize)]
struct Listed {
    restore: Vec<ListedSite>,
}

/// The part of a hub's status that says which sites ask for a restore.
#[derive(serde::Deserialize)]
struct Links {
    sites: std::collections::BTreeMap<String, api::status::SiteLink>,
}

#[derive(Serialize)]
struct ListedSite {
    site: String,
    allowed: Option<RestoreApproval>,
    asks: bool,
}

fn show(args: &CommonArgs) -> anyhow::Result<bool> {
    let hub = args.open()?;
    let sites = hub.fetch::<ControlState>("/control")?.value.typed.sites;
    let links = hub.get_typed::<Links>("status", "/status")?.value.sites;
    let listed = sites.into_iter().map(|(site, known)| {
        let asks = links.get(&site).is_some_and(|link| link.needs_restore_approval);
        ListedSite { site, allowed: known.restore, asks }
    });
    let restore: Vec<_> = listed.filter(|one| one.allowed.is_some() || one.asks).collect();
    let text = describe(&restore, &Clock::system());
    args.show(true, &Listed { restore }, &text)
}

fn describe(listed: &[ListedSite], clock: &Clock) -> String {
    if listed.is_empty() {
        return "No site is allowed to restore footage, and none requests it.\n".to_owned();
    }
    let mut table = Table::with_heading(&["SITE", "ALLOWED UNTIL", "BY", "REQUESTED"]);
    for ListedSite { site, allowed, asks } in listed {
        let until = allowed.as_ref().map_or("–".to_owned(), |allowed| match allowed.until <= clock.now {
            true => format!("{} (expired)", clock.full(allowed.until)),
            false => clock.full(allowed.until),
        });
        let by = allowed.as_ref().map_or("–", |allowed| &allowed.by);
        table.row([cell(site), cell(until), cell(by), cell(if *asks { "yes" } else { "no" })]);
    }
    table.render(colours())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shows_approved_and_requested_restores() {
        let clock = Clock::system();
        let allowed = RestoreApproval {
            until: clock.now + Duration::from_secs(60),
            by: "ada".into(),
            certificate: clock.now,
        };
        let listed = [
            ListedSite { site: "shop-1".into(), allowed: Some(allowed), asks: false },
            ListedSite { site: "shop-2".into(), allowed: None, asks: true },
        ];
        let text = describe(&listed, &clock);
        let line = |site: &str| text.lines().find(|line| line.contains(site)).unwrap().to_owned();
        assert!(line("shop-1").contains("ada") && line("shop-1").contains("no"), "{text}");
        assert!(line("shop-2").contains("yes"), "{text}");
        assert!(describe(&[], &clock).contains("No site"));
    }
}
