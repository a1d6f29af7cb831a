//! `holdfast approval`: one person asks to see recordings, and another approves.

use access::{ApprovalRequest, ApprovalRequired};
use anyhow::{Context, ensure};
use api::accounts::{ApprovalId, ApprovalList, ApprovalView, Changed};
use api::status::human;
use ureq::http::Method;
use wire::SiteId;

use super::account::{Empty, segment, with_message};
use super::common::CommonArgs;
use super::range::Range;
use super::table::{Table, cell};
use super::time::{Clock, FORMS};
use crate::client::{Client, clean};

#[derive(clap::Subcommand, Clone, Debug)]
pub enum ApprovalCommand {
    /// List the requests that wait or apply, and the approvers
    List(CommonArgs),
    /// Ask to see the recordings of some cameras
    Ask(AskArgs),
    /// Approve the request of somebody else
    Approve(RequestArgs),
    /// Decline or withdraw a request, or end its right early
    End(RequestArgs),
    /// As root on a hub node: vouch that only its owner can enter the account of an approver
    Confirm {
        /// User name, as in approvals.approvers
        name: String,
        #[command(flatten)]
        common: CommonArgs,
    },
}

#[derive(clap::Args, Clone, Debug)]
pub struct RequestArgs {
    /// The request's id, from `holdfast approval list`
    id: String,
    #[command(flatten)]
    common: CommonArgs,
}

#[derive(clap::Args, Clone, Debug)]
#[command(after_help = FORMS)]
pub struct AskArgs {
    /// Cameras of one site
    #[arg(required = true, value_name = "SITE/CAMERA")]
    cameras: Vec<String>,
    /// Start of the footage
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    from: String,
    /// End of the footage [default: now]
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    to: Option<String>,
    /// Why you need it, for the approver and the audit log
    #[arg(long)]
    reason: String,
    /// Also ask to export it
    #[arg(long)]
    export: bool,
    /// How long the right lasts once it is approved
    #[arg(long, default_value_t = 8, value_parser = clap::value_parser!(u32).range(1..=168))]
    hours: u32,
    #[command(flatten)]
    common: CommonArgs,
}

impl ApprovalCommand {
    pub fn run(&self) -> anyhow::Result<bool> {
        match self {
            Self::List(common) => common.run(|hub| {
                let list = hub.fetch::<ApprovalList>("/approvals")?.value;
                let text = describe(&list);
                Ok((list, text))
            }),
            Self::Ask(args) => args.common.run(|hub| {
                hub.call(Method::POST, "/approvals", Some(&args.request(hub)?))
                    .map(with_message::<ApprovalId>)
            }),
            Self::Approve(RequestArgs { id, common }) => common.run(|hub| {
                hub.call(Method::POST, &format!("/approvals/{}/approve", segment(id)?), Some(&Empty {}))
                    .map(with_message::<ApprovalId>)
            }),
            Self::End(RequestArgs { id, common }) => common.run(|hub| {
                hub.call(Method::DELETE, &format!("/approvals/{}", segment(id)?), None::<&()>)
                    .map(with_message::<ApprovalId>)
            }),
            Self::Confirm { name, common } => common.run(|hub| {
                hub.call(Method::POST, &format!("/approvers/{}/confirm", segment(name)?), Some(&Empty {}))
                    .map(with_message::<Changed>)
            }),
        }
    }
}

impl AskArgs {
    fn request(&self, hub: &Client) -> anyhow::Result<ApprovalRequest> {
        let named = self
            .cameras
            .iter()
            .map(|name| name.split_once('/').with_context(|| format!("`{name}` is not SITE/CAMERA")));
        let (named, clock) = (named.collect::<anyhow::Result<Vec<_>>>()?, Clock::system());
        let site = named.first().context("name a camera")?.0;
        ensure!(named.iter().all(|(other, _)| *other == site), "a request is for the cameras of one site");
        let (from_us, to_us) =
            Range::past(Some(&self.from), self.to.as_deref(), &clock)?.at_site(site, hub, &clock)?;
        Ok(ApprovalRequest {
            site: SiteId::new(site)?,
            cameras: named.iter().map(|(_, camera)| (*camera).to_owned()).collect(),
            from_us,
            to_us,
            reason: self.reason.clone(),
            export: self.export,
            lasts_s: self.hours * 3600,
        })
    }
}

fn describe(list: &ApprovalList) -> String {
    let mut text = match list.required_for {
        ApprovalRequired::Nothing => "Only what goes beyond the time limit of a role needs an approval.\n",
        ApprovalRequired::Exports => "Exports need an approval.\n",
        ApprovalRequired::Recordings => "Recordings and exports need an approval.\n",
    }
    .to_owned();
    for approver in &list.approvers {
        text += &match &approver.obstacle {
            Some(obstacle) => format!("! {}\n", clean(obstacle)),
            None => format!("{} approves.\n", approver.user),
        };
    }
    if list.approvals.is_empty() {
        return text + "No request waits or applies.\n";
    }
    let (mut table, clock) =
        (Table::with_heading(&["ID", "WHO", "CAMERAS", "FOOTAGE", "STATE", "REASON"]), Clock::system());
    for ApprovalView { id, approval, keeps_footage, .. } in &list.approvals {
        let request = &approval.request;
        let cameras =
            Vec::from_iter(request.cameras.iter().map(|camera| format!("{}/{camera}", request.site)));
        let footage = clock.show_range(request.from_us, request.to_us)
            + if request.export { ", with export" } else { "" };
        let state = match &approval.approved_by {
            Some(by) => format!("approved by {by} until {}", clock.minute(approval.ends_us)),
            None => format!(
                "waits; would last {}",
                human::duration(std::time::Duration::from_secs(request.lasts_s.into()))
            ),
        } + if *keeps_footage { "" } else { "; its footage can expire" };
        table.row(
            [id, approval.user.as_str(), &cameras.join(" "), &footage, &state, &request.reason]
                .map(|text| cell(clean(text))),
        );
    }
    text + &table.render(super::colours())
}
