//! `holdfast alert alarms`: lists the guards' alarms, or acknowledges one.

use api::Outcome;
use api::alarms::{Alarm, AlarmList, AlarmNote};
use ureq::http::Method;

use crate::commands::common::CommonArgs;
use crate::commands::table::{Table, cell, number};
use crate::commands::time::Clock;
use crate::commands::{colours, line, slug};

#[derive(clap::Args, Clone, Debug)]
pub struct Args {
    /// Only this site's
    #[arg(value_parser = slug, conflicts_with = "acknowledge")]
    site: Option<String>,
    /// Acknowledge the alarm with this id, for all guards
    #[arg(long, value_name = "ID")]
    acknowledge: Option<u64>,
    /// A line that the other guards see
    #[arg(long, value_name = "TEXT", requires = "acknowledge")]
    note: Option<String>,
    #[command(flatten)]
    common: CommonArgs,
}

impl Args {
    pub(super) fn run(&self) -> anyhow::Result<bool> {
        let hub = self.common.open()?;
        if let Some(id) = self.acknowledge {
            let note = AlarmNote { note: self.note.clone().unwrap_or_default() };
            let path = format!("/alarms/{id}/acknowledgement");
            let answer = hub.call::<Outcome<Alarm>>(Method::POST, &path, Some(&note))?;
            return self.common.show(true, &answer, &line(&answer.message));
        }
        let query = self.site.as_ref().map(|site| format!("?site={site}")).unwrap_or_default();
        let list = hub.call::<AlarmList>(Method::GET, &format!("/alarms{query}"), None::<&()>)?;
        self.common.show(list.trouble.is_none(), &list, &render(&list, &Clock::system()))
    }
}

fn render(list: &AlarmList, clock: &Clock) -> String {
    let mut table = Table::with_heading(&["ID", "BEGAN", "CAMERA", "KINDS", "EVENTS", "STATE"]);
    for alarm in &list.alarms {
        let state = match &alarm.acknowledged {
            Some(one) => format!("acknowledged by {} at {} {}", one.by, clock.short(one.at_us), one.note),
            None => format!("open {}", alarm.text.as_deref().unwrap_or_default()),
        };
        table.row([
            number(alarm.id),
            cell(clock.short(alarm.start_us)),
            cell(format!("{}/{}", alarm.site, alarm.camera)),
            cell(alarm.kinds.join(", ")),
            number(alarm.count),
            cell(state.trim_end()),
        ]);
    }
    let listed = if list.alarms.is_empty() { String::new() } else { table.render(colours()) };
    listed + &line(&list.trouble.clone().unwrap_or_else(|| format!("Open alarms: {}.", list.open)))
}
