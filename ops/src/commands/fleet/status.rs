//! `holdfast fleet status` and `history`.

use api::fleet::{DeliveryState, FleetDescription, FleetHistory, FleetStatus};

use super::labels::OnlyArgs;
use crate::commands::common::CommonArgs;
use crate::commands::status::rollout::advice;
use crate::commands::table::{Table, Tone, cell, number};
use crate::commands::time::Clock;
use crate::commands::{colours, human};

#[derive(clap::Args, Clone, Debug)]
pub struct StatusArgs {
    #[command(flatten)]
    only: OnlyArgs,
    #[command(flatten)]
    common: CommonArgs,
}

impl StatusArgs {
    pub(super) fn run(&self) -> anyhow::Result<bool> {
        let hub = self.common.open()?;
        let mut status = hub.get_typed::<FleetStatus>("status of the fleet", "/fleet/status")?.value;
        if self.only.is_given() {
            let chosen = self.only.sites(&hub.get_typed::<FleetDescription>("fleet", "/fleet")?.value)?;
            status.sites.retain(|site| chosen.contains(&site.site));
            status.next_steps.retain(|site, _| chosen.contains(site));
        }
        let ok = status.sites.iter().all(|site| site.state == DeliveryState::Applied);
        self.common.show(ok, &status, &describe(&status))
    }
}

/// A site that has simply applied everything gets no row.
fn describe(status: &FleetStatus) -> String {
    let is_applied = |state| state == DeliveryState::Applied;
    let applied = status.sites.iter().filter(|site| is_applied(site.state)).count();
    let all = human::count(status.sites.len(), "site");
    let summary = format!("Revision {}: applied at {applied} of {all}.\n", status.revision);
    let shown: Vec<_> =
        status.sites.iter().filter(|site| !is_applied(site.state) || !site.exceptions.is_empty()).collect();
    if shown.is_empty() {
        return summary;
    }
    let mut table = Table::with_heading(&["SITE", "STATE", "DETAIL"]);
    for site in shown {
        let state = match site.state {
            DeliveryState::Applied => cell("applied, except"),
            DeliveryState::Waiting => cell("waiting"),
            DeliveryState::NotJoined => cell("not joined"),
            DeliveryState::Rejected => cell("REJECTED").tone(Tone::Bad),
        };
        let exceptions = site.exceptions.iter().map(|one| format!("{}: {}", one.key, one.message));
        let next = status.next_steps.get(&site.site).filter(|next| next.step.is_before_joining());
        let details = [site.detail.clone()].into_iter().filter(|text| !text.is_empty());
        let mut details = details.chain(next.map(|next| advice(&site.site, next))).chain(exceptions);
        table.row([cell(&site.site), state, cell(details.next().unwrap_or_default())]);
        details.for_each(|detail| table.row([cell(""), cell(""), cell(detail)]));
    }
    format!("{summary}\n{}", table.render(colours()))
}

pub(super) fn history(common: &CommonArgs) -> anyhow::Result<bool> {
    common.run(|hub| {
        let history = hub.fetch::<FleetHistory>("/fleet/history")?.value;
        let (clock, mut table) = (Clock::system(), Table::with_heading(&[">REVISION", "WHEN", "BY", "WHAT"]));
        for one in &history.revisions {
            table.row([number(one.revision), cell(clock.full(one.at_us)), cell(&one.by), cell(&one.message)]);
        }
        let text = match history.revisions.is_empty() {
            true => "The fleet hasn't been changed yet.\n".to_owned(),
            false => table.render(colours()),
        };
        Ok((history, text))
    })
}
