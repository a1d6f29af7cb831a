//! Commands that change the control log: `failover`, `failback`, `relocate`, `prefer`, `maintenance`,
//! `revoke` and `resume-deletion`. Each is logged with the user's name, and refused with a reason if it
//! would be unsafe.

use std::time::Duration;

use api::control::{ControlState, DeletionBody, HostName, RequestOutcome, SiteRequest, SiteRequestBody};
use nix::unistd::{Uid, User};
use serde::Serialize;
use serde::de::DeserializeOwned;
use ureq::http::Method;

use super::target::TargetArgs;
use super::{line, print, print_answer};
use crate::client::Verbatim;
use crate::duration;

/// Options of every such command.
#[derive(clap::Args, Clone, Debug)]
pub struct RequestArgs {
    /// Name to record for this action when using the daemon's own token, shown as `root (NAME)` [default: your
    /// login name]
    #[arg(long, value_name = "NAME")]
    by: Option<String>,
    /// Only report what would happen
    #[arg(long)]
    pub(super) dry_run: bool,
    /// Print the result as JSON, on the last line of output
    #[arg(long)]
    pub(super) json: bool,
    #[command(flatten)]
    pub(super) target: TargetArgs,
}

/// Arguments of `holdfast failover`.
#[derive(clap::Args, Clone, Debug)]
pub struct FailoverArgs {
    /// Site ID
    site: String,
    /// Hub node or other host that takes over recording [default: the site's standby]
    #[arg(long, value_name = "HOST")]
    to: Option<String>,
    /// Reason, for the audit log
    #[arg(long, value_name = "TEXT", default_value = "requested")]
    reason: String,
    #[command(flatten)]
    common: RequestArgs,
}

/// Arguments of `holdfast failback`.
#[derive(clap::Args, Clone, Debug)]
pub struct FailbackArgs {
    /// Site ID
    site: String,
    #[command(flatten)]
    common: RequestArgs,
}

/// Arguments of `holdfast relocate`.
#[derive(clap::Args, Clone, Debug)]
pub struct RelocateArgs {
    /// Site ID
    site: String,
    /// Hub node or other host to move the standby to
    #[arg(long, value_name = "HOST")]
    to: String,
    /// Reason, for the audit log
    #[arg(long, value_name = "TEXT", default_value = "requested")]
    reason: String,
    #[command(flatten)]
    common: RequestArgs,
}

/// Arguments of `holdfast prefer`.
#[derive(clap::Args, Clone, Debug)]
pub struct PreferArgs {
    /// Site ID
    site: String,
    /// Standby hosts in order of preference; omit them to clear the preference
    hosts: Vec<String>,
    #[command(flatten)]
    common: RequestArgs,
}

/// Arguments of `holdfast revoke`.
#[derive(clap::Args, Clone, Debug)]
pub struct RevokeArgs {
    /// Site ID
    site: String,
    /// Revoke the site permanently: no machine can connect under its name again, and it gets no standby
    #[arg(long)]
    for_ever: bool,
    #[command(flatten)]
    common: RequestArgs,
}

/// Arguments of `holdfast resume-deletion`.
#[derive(clap::Args, Clone, Debug)]
pub struct ResumeDeletionArgs {
    #[command(flatten)]
    common: RequestArgs,
}

/// Arguments of `holdfast maintenance`.
#[derive(clap::Args, Clone, Debug)]
pub struct MaintenanceArgs {
    /// Begin or end the outage
    #[arg(value_enum)]
    switch: Switch,
    /// Site IDs
    #[arg(required_unless_present = "all", conflicts_with = "all")]
    sites: Vec<String>,
    /// All sites of the hub
    #[arg(long)]
    all: bool,
    /// Duration, such as 30m or 2h; only with `on`
    #[arg(long = "for", value_name = "TIME", default_value = "2h", value_parser = duration::parse)]
    length: Duration,
    #[command(flatten)]
    common: RequestArgs,
}

#[derive(clap::ValueEnum, Clone, Copy, Debug, PartialEq, Eq)]
enum Switch {
    /// Begin the outage; the standby records until it ends
    On,
    /// End the outage
    Off,
}

impl FailoverArgs {
    pub fn run(&self) -> anyhow::Result<bool> {
        let request =
            SiteRequest::Failover { to: self.to.clone().map(HostName), reason: self.reason.clone() };
        self.common.ask(&self.site, request)
    }
}

impl FailbackArgs {
    pub fn run(&self) -> anyhow::Result<bool> {
        self.common.ask(&self.site, SiteRequest::Failback)
    }
}

impl RelocateArgs {
    pub fn run(&self) -> anyhow::Result<bool> {
        let request = SiteRequest::Relocate { to: HostName(self.to.clone()), reason: self.reason.clone() };
        self.common.ask(&self.site, request)
    }
}

impl PreferArgs {
    pub fn run(&self) -> anyhow::Result<bool> {
        let hosts = self.hosts.iter().cloned().map(HostName).collect();
        self.common.ask(&self.site, SiteRequest::Prefer { hosts })
    }
}

impl RevokeArgs {
    pub fn run(&self) -> anyhow::Result<bool> {
        self.common.ask(&self.site, SiteRequest::Revoke { for_ever: self.for_ever })
    }
}

impl ResumeDeletionArgs {
    pub fn run(&self) -> anyhow::Result<bool> {
        let body = DeletionBody { by: self.common.user(), dry_run: self.common.dry_run };
        let done = self.common.post_to::<RequestOutcome>("/resume-deletion", &body)?;
        self.common.report(&done, &done.message)
    }
}

/// What `holdfast maintenance --json` prints.
#[derive(Serialize)]
struct Maintained {
    sites: Vec<MaintainedSite>,
}

#[derive(Serialize)]
#[serde(untagged)]
enum MaintainedSite {
    Done { site: String, ok: bool, message: String },
    Failed { site: String, ok: bool, error: String },
}

impl MaintenanceArgs {
    /// Sends one request per site; a refusal doesn't affect the other sites.
    pub fn run(&self) -> anyhow::Result<bool> {
        let common = &self.common;
        let for_s = (self.switch == Switch::On).then_some(self.length.as_secs());
        let (mut sites, mut ok) = (Vec::new(), true);
        for site in if self.all { common.sites()? } else { self.sites.clone() } {
            match common.post(&site, SiteRequest::Maintenance { for_s }) {
                Ok(answer) => {
                    let message = answer.typed.message;
                    if !common.json {
                        print(&line(&message))?;
                    }
                    sites.push(MaintainedSite::Done { site, ok: true, message });
                }
                Err(error) => {
                    ok = false;
                    let error = wire::text::format_error_chain(&*error);
                    eprintln!("{site}: {error}");
                    sites.push(MaintainedSite::Failed { site, ok, error });
                }
            }
        }
        print_answer(common.json, ok, &Maintained { sites }, "")
    }
}

impl RequestArgs {
    pub(super) fn user(&self) -> String {
        self.by.clone().unwrap_or_else(|| login(|name| std::env::var(name).ok()))
    }

    pub(super) fn ask(&self, site: &str, request: SiteRequest) -> anyhow::Result<bool> {
        let done = self.post(site, request)?;
        self.report(&done, &done.message)
    }

    /// Prints the answer or the failure.
    pub(super) fn report(&self, answer: &impl Serialize, message: &str) -> anyhow::Result<bool> {
        print_answer(self.json, true, answer, &line(message))
    }

    fn post(&self, site: &str, request: SiteRequest) -> anyhow::Result<Verbatim<RequestOutcome>> {
        let body = SiteRequestBody { request, by: self.user(), dry_run: self.dry_run };
        self.post_to(&format!("/sites/{site}/actions"), &body)
    }

    pub(super) fn post_to<T: DeserializeOwned>(
        &self,
        path: &str,
        body: &impl Serialize,
    ) -> anyhow::Result<Verbatim<T>> {
        self.target.open()?.call(Method::POST, path, Some(body))
    }

    fn sites(&self) -> anyhow::Result<Vec<String>> {
        let sites = self.target.open()?.fetch::<ControlState>("/control")?.value.typed.sites;
        Ok(sites.into_iter().filter(|(_, known)| !known.revoked).map(|(site, _)| site).collect())
    }
}

/// The name of the user who is logged in. Services and containers often have none in their environment.
fn login(variable: impl Fn(&str) -> Option<String>) -> String {
    let named = ["SUDO_USER", "LOGNAME", "USER"].map(|name| variable(name).unwrap_or_default());
    let of_process = || Some(User::from_uid(Uid::current()).ok()??.name);
    let name = named.into_iter().find(|name| !name.is_empty()).or_else(of_process);
    name.unwrap_or_else(|| format!("uid {}", Uid::current()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn without_a_name_in_the_environment_the_user_is_that_of_the_process() {
        let own = std::process::Command::new("id").arg("-un").output().unwrap().stdout;
        assert_eq!(login(|_| None), String::from_utf8(own).unwrap().trim());
        assert_eq!(login(|name| Some(if name == "LOGNAME" { "ada" } else { "" }.to_owned())), "ada");
    }
}
