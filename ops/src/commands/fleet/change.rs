//! `holdfast apply` and `holdfast fleet rollback`: plan, ask, and carry out that very plan.

use std::io::{self, IsTerminal};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::bail;
use api::fleet::{ApplyFleet, ChangeAction, FleetPlan, RollBackFleet};
use serde::Serialize;
use ureq::http::Method;

use super::files::accept;
use super::labels::OnlyArgs;
use super::plan::{self, Detail};
use crate::client::{Client, Verbatim, clean};
use crate::commands::common::CommonArgs;
use crate::commands::time::Clock;
use crate::commands::{ask_for_yes, print, print_result};

/// The hub answers when it has committed the whole change.
const PATIENCE: Duration = Duration::from_secs(900);

/// Arguments of `holdfast apply`.
#[derive(clap::Args, Clone, Debug)]
pub struct ApplyArgs {
    /// The TOML file with sites, cameras and profiles
    file: PathBuf,
    #[command(flatten)]
    only: OnlyArgs,
    /// Also remove the cameras, labels, settings and profiles that the file doesn't mention
    #[arg(long)]
    prune: bool,
    #[command(flatten)]
    change: ChangeArgs,
}

#[derive(clap::Args, Clone, Debug)]
pub struct RollbackArgs {
    /// Revision number, from `holdfast fleet history` [default: the one before the latest]
    revision: Option<u64>,
    #[command(flatten)]
    change: ChangeArgs,
}

#[derive(clap::Args, Clone, Debug)]
pub(super) struct ChangeArgs {
    /// Only show the plan
    #[arg(long)]
    pub(super) dry_run: bool,
    /// Don't ask, even if something is removed or footage is deleted: the footage can't be brought back
    #[arg(long)]
    pub(super) yes: bool,
    /// List every change of a long plan, instead of counting those that are alike
    #[arg(long)]
    pub(super) full: bool,
    #[command(flatten)]
    pub(super) common: CommonArgs,
}

/// The members in which the request for a plan differs from the one that carries it out.
pub(super) struct Step {
    pub(super) dry_run: bool,
    pub(super) accept_deletion: bool,
    base_revision: Option<u64>,
}

#[derive(Serialize)]
struct Printed<'a> {
    #[serde(flatten)]
    plan: &'a Verbatim<FleetPlan>,
    /// Whether anything was changed.
    applied: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<&'a str>,
}

impl ApplyArgs {
    pub fn run(&self) -> anyhow::Result<bool> {
        let fleet = fleet_file::toml_file::load(&self.file, |name| std::env::var(name).ok());
        let (fleet, only) = (accept(&self.file, fleet)?, self.only.labels()?);
        self.change.apply(ApplyFleet { fleet, only, prune: self.prune, ..ApplyFleet::default() })
    }
}

impl RollbackArgs {
    pub(super) fn run(&self) -> anyhow::Result<bool> {
        self.change.carry_out(|hub, Step { dry_run, accept_deletion, base_revision }| {
            let request = RollBackFleet { to: self.revision, accept_deletion, base_revision, dry_run };
            hub.call(Method::POST, "/fleet/rollback", Some(&request))
        })
    }
}

impl ChangeArgs {
    pub(super) fn apply(&self, mut request: ApplyFleet) -> anyhow::Result<bool> {
        self.carry_out(|hub, step| {
            Step {
                dry_run: request.dry_run,
                accept_deletion: request.accept_deletion,
                base_revision: request.base_revision,
            } = step;
            hub.call(Method::POST, "/fleet", Some(&request))
        })
    }

    pub(super) fn carry_out(
        &self,
        mut send: impl FnMut(&Client, Step) -> anyhow::Result<Verbatim<FleetPlan>>,
    ) -> anyhow::Result<bool> {
        let hub = self.common.target.open_with_patience(PATIENCE)?;
        let planned = send(&hub, Step { dry_run: true, accept_deletion: false, base_revision: None })?;
        if !self.common.json {
            let detail = if self.full { Detail::Full } else { Detail::Short };
            print(&plan::describe(&planned, detail, &Clock::system()))?;
        }
        if self.dry_run || planned.changes.is_empty() {
            if self.common.json {
                print_result(true, &Printed { plan: &planned, applied: false, error: None })?;
            }
            return Ok(true);
        }
        let can_ask = !self.common.json && io::stdin().is_terminal() && io::stderr().is_terminal();
        match refusal(&planned) {
            _ if self.yes => {}
            _ if can_ask => ask(&planned)?,
            None => {}
            Some(why) if self.common.json => {
                eprintln!("holdfast: {why}");
                return print_result(false, &Printed { plan: &planned, applied: false, error: Some(why) })
                    .map(|()| false);
            }
            Some(why) => bail!(why),
        }
        let accept_deletion = self.yes || planned.may_delete();
        let done =
            send(&hub, Step { dry_run: false, accept_deletion, base_revision: Some(planned.revision) })?;
        let text =
            format!("\n{}\n`holdfast fleet status` shows when the sites have it.\n", clean(&done.message));
        self.common.show(
            true,
            &Printed { plan: &done, applied: !done.changes.is_empty(), error: None },
            &text,
        )
    }
}

/// Why a plan isn't carried out when nobody can be asked.
fn refusal(plan: &FleetPlan) -> Option<&'static str> {
    if plan.may_delete_footage() {
        return Some("nothing was changed, since it would delete footage for good. Confirm with --yes");
    }
    if !plan.fewer_hours.is_empty() {
        return Some(
            "nothing was changed, since cameras would be recorded in fewer hours. Confirm with --yes",
        );
    }
    let removes = plan.changes.iter().any(|change| change.action == ChangeAction::Remove);
    removes.then_some("nothing was changed, since it would remove something. Confirm with --yes")
}

fn ask(plan: &FleetPlan) -> anyhow::Result<()> {
    let also = if plan.may_delete_footage() { ", and delete this footage for good" } else { "" };
    ask_for_yes(&format!("\nMake these changes{also}?"))
}
