//! `holdfast site add`, `replace`, `cancel`, `allow`, `accept-line` and `remove`, and the other subcommands' names.

use api::control::SiteRequest;
use api::joining::{CameraNetworks, SiteTokenRequest};
use serde::de::IgnoredAny;
use ureq::http::Method;
use wire::SiteId;

use super::common::CommonArgs;
use super::invite::InviteArgs;
use super::requests::RequestArgs;

#[derive(clap::Subcommand, Clone, Debug)]
pub enum Action {
    /// Print a command to run on a new machine, to add it to the hub as a site
    Add(NewMachine),
    /// Print a command to run on a new machine, to replace a site's current machine
    Replace {
        /// Revoke the current machine now, instead of when the new one joins
        #[arg(long)]
        stolen: bool,
        /// Let the new machine fetch the site's footage from the hub
        #[arg(long)]
        with_footage: bool,
        #[command(flatten)]
        machine: NewMachine,
    },
    /// Cancel a join token that hasn't been used
    Cancel {
        /// Site ID
        site: String,
        #[command(flatten)]
        common: CommonArgs,
    },
    /// Set the camera IP ranges that a standby on the hub may connect to directly (without a gateway)
    Allow {
        /// Site ID
        site: String,
        /// IP ranges, such as 10.7.1.0/24; they replace the current ones
        #[arg(required_unless_present = "none", value_delimiter = ',')]
        ranges: Vec<String>,
        /// Remove all ranges set with this command or --cameras
        #[arg(long, conflicts_with = "ranges")]
        none: bool,
        #[command(flatten)]
        common: CommonArgs,
    },
    /// Accept that a site's line is too thin for its cameras; it is then no problem until it gets worse
    AcceptLine {
        /// Site ID
        site: String,
        /// Take the acceptance back
        #[arg(long)]
        undo: bool,
        #[command(flatten)]
        common: RequestArgs,
    },
    /// Take a site out of service. Its holds and its footage at the hub are kept; a machine with a new certificate puts it back into service
    Remove(Remove),
    /// List sites with their versions and labels
    List(super::site_list::Args),
    /// Show the settings that are in force for a site and its cameras, each with its source and any wait
    Settings(super::site_settings::Args),
    /// Show a recorder's recent log, why it has last started, and its load, memory, temperature and disks
    Logs(super::support::LogArgs),
    /// Restart a site's agent while its standby records. It first says what won't be recorded, and asks
    Restart(super::support::RestartArgs),
}

#[derive(clap::Args, Clone, Debug)]
pub struct NewMachine {
    /// Site ID: lower-case letters, digits and hyphens
    site: String,
    /// IP range of the site's cameras, which the hub's standby may connect to; repeat for more
    #[arg(long, value_name = "RANGE", value_delimiter = ',')]
    cameras: Vec<String>,
    /// Host name or IP address for the site's HTTPS certificate (HTTPS is served on port 8081); can be repeated
    #[arg(long, value_name = "HOST")]
    https_name: Vec<String>,
    #[command(flatten)]
    invite: InviteArgs,
}

#[derive(clap::Args, Clone, Debug)]
pub struct Remove {
    /// Site ID
    site: String,
    /// Reason, for the audit log
    #[arg(long, value_name = "TEXT", default_value = "requested")]
    reason: String,
    /// Remove it even if its recorder is still running
    #[arg(long)]
    running: bool,
    /// Remove it even if it has footage that the hub lacks; `holdfast reconcile SITE --all` fetches that
    #[arg(long)]
    accept_loss: bool,
    #[command(flatten)]
    common: RequestArgs,
}

/// `holdfast site`
pub fn run(command: &Action) -> anyhow::Result<bool> {
    match command {
        Action::Add(machine) => machine.invite.run("/join-tokens", &machine.request()),
        Action::Replace { stolen, with_footage, machine } => {
            let request = SiteTokenRequest {
                replace: true,
                stolen: *stolen,
                restore: *with_footage,
                ..machine.request()
            };
            machine.invite.run("/join-tokens", &request)
        }
        Action::Cancel { site, common } => common.run(|hub| {
            let path = format!("/join-tokens/{}", SiteId::new(site)?);
            hub.call::<IgnoredAny>(Method::DELETE, &path, None::<&()>)?;
            Ok(((), format!("The join token for {site} is cancelled.\n")))
        }),
        Action::Allow { site, ranges, common, .. } => common.run(|hub| {
            let path = format!("/camera-networks/{}", SiteId::new(site)?);
            let request = CameraNetworks { networks: ranges.clone() };
            let answer = hub.call::<CameraNetworks>(Method::PUT, &path, Some(&request))?;
            let ranges =
                if answer.networks.is_empty() { "none".to_owned() } else { answer.networks.join(", ") };
            Ok((answer, format!("Camera networks of {site}, besides those in hub.toml: {ranges}\n")))
        }),
        Action::AcceptLine { site, undo, common } => {
            common.ask(site, SiteRequest::AcceptLine { undo: *undo })
        }
        Action::Logs(logs) => logs.run(),
        Action::Restart(restart) => restart.run(),
        Action::List(list) => super::site_list::run(list),
        Action::Settings(settings) => super::site_settings::run(settings),
        Action::Remove(Remove { site, reason, running, accept_loss, common }) => {
            let reason = reason.clone();
            common.ask(site, SiteRequest::Remove { reason, running: *running, accept_loss: *accept_loss })
        }
    }
}

impl NewMachine {
    fn request(&self) -> SiteTokenRequest {
        SiteTokenRequest {
            site: self.site.clone(),
            camera_networks: self.cameras.clone(),
            https_names: self.https_name.clone(),
            replace: false,
            stolen: false,
            restore: false,
            options: self.invite.options(),
        }
    }
}
