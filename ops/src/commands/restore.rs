//! `holdfast restore`: whether a site's new machine may fetch footage of earlier machines.

use std::time::Duration;

use anyhow::Context;
use serde_json::{Value, json};
use wire::UnixMicros;

use super::requests::RequestArgs;
use super::table::{Table, cell};
use super::target::TargetArgs;
use super::time::Clock;
use super::{colours, finish, print, print_json};
use crate::duration;

/// Arguments of `holdfast restore`.
#[derive(clap::Args, Clone, Debug)]
pub struct Args {
    #[command(subcommand)]
    what: RestoreCommand,
}

#[derive(clap::Subcommand, Clone, Debug)]
enum RestoreCommand {
    /// Allow a site's replacement machine to download the site's old footage. Its certificate must have been
    /// issued in the last 7 days
    Allow(Allow),
    /// List sites that are allowed to download their old footage, or are waiting for approval
    List(List),
    /// Stop a site's replacement machine from downloading the site's old footage
    End(End),
}

#[derive(clap::Args, Clone, Debug)]
struct Allow {
    /// Site ID
    site: String,
    /// How long to allow it, such as 24h or 7d; at most 30d
    #[arg(long = "for", value_name = "TIME", value_parser = duration::parse)]
    length: Duration,
    #[command(flatten)]
    common: RequestArgs,
}

#[derive(clap::Args, Clone, Debug)]
struct End {
    /// Site ID
    site: String,
    #[command(flatten)]
    common: RequestArgs,
}

#[derive(clap::Args, Clone, Debug)]
struct List {
    /// Print the result as JSON, on the last line of output
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    target: TargetArgs,
}

/// `holdfast restore`
pub fn run(args: &Args) -> anyhow::Result<bool> {
    match &args.what {
        RestoreCommand::Allow(allow) => {
            let request = json!({ "action": "allow-restore", "for_s": allow.length.as_secs() });
            allow.common.ask(&allow.site, request)
        }
        RestoreCommand::End(end) => end.common.ask(&end.site, json!({ "action": "end-restore" })),
        RestoreCommand::List(list) => finish(list.json, list.run()),
    }
}

impl List {
    fn run(&self) -> anyhow::Result<bool> {
        let hub = self.target.open()?;
        let (control, status) = (hub.get("/control")?, hub.get("/status")?);
        let sites = control["sites"].as_object().with_context(|| hub.unexpected("no list of sites"))?;
        let asks = |site: &str| status["sites"][site]["needs_restore_approval"] == true;
        let listed = sites.iter().filter(|(site, known)| !known["restore"].is_null() || asks(site));
        let listed: Vec<Value> = listed
            .map(|(site, known)| json!({ "site": site, "allowed": known["restore"], "asks": asks(site) }))
            .collect();
        match self.json {
            true => print_json(&json!({ "ok": true, "restore": listed }))?,
            false => print(&describe(&listed, &Clock::system()))?,
        }
        Ok(true)
    }
}

fn describe(listed: &[Value], clock: &Clock) -> String {
    if listed.is_empty() {
        return "No site is allowed to restore footage, and none requests it.\n".to_owned();
    }
    let mut table = Table::with_heading(&["SITE", "ALLOWED UNTIL", "BY", "REQUESTED"]);
    for one in listed {
        let until = one["allowed"]["until"].as_i64().map(UnixMicros);
        let until = until.map_or("–".to_owned(), |until| match until <= clock.now {
            true => format!("{} (expired)", clock.full(until)),
            false => clock.full(until),
        });
        let text = |value: &Value| value.as_str().unwrap_or("–").to_owned();
        let asks = if one["asks"] == true { "yes" } else { "no" };
        table.row([cell(text(&one["site"])), cell(until), cell(text(&one["allowed"]["by"])), cell(asks)]);
    }
    table.render(colours())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shows_approved_and_requested_restores() {
        let clock = Clock::system();
        let allowed = json!({ "until": (clock.now + Duration::from_secs(60)).0, "by": "ada" });
        let listed = [
            json!({ "site": "shop-1", "allowed": allowed, "asks": false }),
            json!({ "site": "shop-2", "allowed": null, "asks": true }),
        ];
        let text = describe(&listed, &clock);
        let line = |site: &str| text.lines().find(|line| line.contains(site)).unwrap().to_owned();
        assert!(line("shop-1").contains("ada") && line("shop-1").contains("no"), "{text}");
        assert!(line("shop-2").contains("yes"), "{text}");
        assert!(describe(&[], &clock).contains("No site"));
    }
}
