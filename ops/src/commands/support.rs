//! `holdfast site logs`, `site restart`, `camera restart` and `support`: what a support desk does without driving to the site.

use std::io::{IsTerminal, Write};
use std::path::PathBuf;

use anyhow::{Context, ensure};
use api::Outcome;
use api::status::human;
use api::support::{LINES_DEFAULT, LINES_MAX, MachineReadings, RecorderLog, RestartCost, SupportReport};
use serde::de::DeserializeOwned;
use serde_json::json;
use ureq::http::Method;

use super::common::CommonArgs;
use super::part_file::PartFile;
use super::table::{Table, cell};
use super::time::Clock;
use super::{ask_for_yes, line, slug};
use crate::client::{Client, Verbatim, clean_lines};

#[derive(clap::Args, Clone, Debug)]
pub struct LogArgs {
    /// Site ID
    #[arg(value_parser = slug)]
    site: String,
    /// How many of the newest lines
    #[arg(long, short = 'n', default_value_t = LINES_DEFAULT, value_parser = clap::value_parser!(u32).range(1..=i64::from(LINES_MAX)))]
    lines: u32,
    #[command(flatten)]
    common: CommonArgs,
}

/// The options of both kinds of restart.
#[derive(clap::Args, Clone, Debug)]
pub struct RestartOptions {
    /// Only say what won't be recorded
    #[arg(long)]
    dry_run: bool,
    /// Don't ask
    #[arg(long, conflicts_with = "dry_run")]
    yes: bool,
}

#[derive(clap::Args, Clone, Debug)]
pub struct RestartArgs {
    /// Site ID
    #[arg(value_parser = slug)]
    site: String,
    #[command(flatten)]
    options: RestartOptions,
    #[command(flatten)]
    common: CommonArgs,
}

#[derive(clap::Args, Clone, Debug)]
pub struct ReportArgs {
    /// Site ID
    #[arg(value_parser = slug)]
    site: String,
    /// The file to write [default: holdfast-support-SITE-TIME.json]
    #[arg(long, short, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Replace the file if it exists
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    common: CommonArgs,
}

impl LogArgs {
    pub(super) fn run(&self) -> anyhow::Result<bool> {
        self.common.run(|hub| {
            let log =
                post::<RecorderLog>(hub, &format!("/sites/{}/recorder-log?lines={}", self.site, self.lines))?;
            let text = render(&log, &Clock::system());
            Ok((log, text))
        })
    }
}

impl RestartArgs {
    pub(super) fn run(&self) -> anyhow::Result<bool> {
        self.options.run(&self.common.open()?, &self.common, &format!("/sites/{}/restart", self.site))
    }
}

impl RestartOptions {
    /// Says what won't be recorded, asks, and then restarts what `path` names.
    pub(super) fn run(&self, hub: &Client, common: &CommonArgs, path: &str) -> anyhow::Result<bool> {
        let ask = |dry_run: bool| post::<Outcome<RestartCost>>(hub, &format!("{path}?dry_run={dry_run}"));
        let said = |answer: &Outcome<RestartCost>| clean_lines(&answer.message) + "\n";
        if self.dry_run {
            let preview = ask(true)?;
            return common.show(true, &preview, &said(&preview));
        }
        if !self.yes {
            eprint!("{}", said(&*ask(true)?).trim_start_matches("would: "));
            ensure!(
                std::io::stdin().is_terminal(),
                "nothing was restarted: add --yes to do that without a question"
            );
            ask_for_yes("Restart it?")?;
        }
        let answer = ask(false)?;
        let cost = if self.yes { said(&answer) } else { String::new() };
        common.show(true, &answer, &format!("{cost}The restart has begun.\n"))
    }
}

impl ReportArgs {
    /// `holdfast support`. Returns whether the file lacks nothing.
    pub fn run(&self) -> anyhow::Result<bool> {
        let now = jiff::Timestamp::from_microsecond(wire::clock::wall().0)?.strftime("%Y%m%d-%H%M%S");
        let file =
            self.out.clone().unwrap_or_else(|| format!("holdfast-support-{}-{now}.json", self.site).into());
        let mut part = PartFile::begin(&file, self.force)?;
        let report =
            post::<SupportReport>(&self.common.open()?, &format!("/sites/{}/support-report", self.site))?;
        let content = serde_json::to_string_pretty(&report)? + "\n";
        part.write_all(content.as_bytes()).with_context(|| format!("write {}", file.display()))?;
        part.finish()?;
        let mut text = format!(
            "Wrote {} ({}). It has no password, token, key, picture or text of an event, but it has names and addresses.\n",
            file.display(),
            human::bytes(content.len() as u64)
        );
        text.extend(report.missing.iter().map(|part| line(&format!("It lacks {part}."))));
        self.common.show(
            report.missing.is_empty(),
            &json!({ "file": file, "bytes": content.len(), "missing": report.missing }),
            &text,
        )
    }
}

fn post<T: DeserializeOwned>(hub: &Client, path: &str) -> anyhow::Result<Verbatim<T>> {
    hub.call(Method::POST, path, None::<&()>)
}

/// The state comes last, where a terminal shows it.
fn render(log: &RecorderLog, clock: &Clock) -> String {
    let mut table = Table::new("");
    for (index, start) in log.starts.iter().take(3).enumerate() {
        let text = format!("{}, version {}: {}", clock.full(start.at_us), start.version, start.why);
        table.row([cell(if index == 0 { "started" } else { "before" }), cell(text)]);
    }
    table.row([cell("booted"), cell(clock.full(log.machine.booted_us))]);
    for (name, reading) in readings(&log.machine) {
        table.row([cell(name), cell(reading.unwrap_or_else(|| "unknown".to_owned()))]);
    }
    for disk in &log.disks {
        let free = disk.free_bytes.map(|bytes| format!("{} free", human::bytes(bytes)));
        let state = if disk.in_use {
            free.unwrap_or_else(|| "in use".to_owned())
        } else {
            format!("not in use: {}", disk.detail)
        };
        table.row([cell("disk"), cell(format!("{}: {state}", disk.dir))]);
    }
    log.lines.iter().map(|text| line(text)).collect::<String>() + "\n" + &table.render(false)
}

fn readings(machine: &MachineReadings) -> [(&'static str, Option<String>); 3] {
    let load = machine.load.zip(machine.cores);
    let memory = machine.available_memory_bytes.zip(machine.memory_bytes).map(|(available, all)| {
        let own =
            machine.agent_memory_bytes.map(|bytes| format!("; the agent takes {}", human::bytes(bytes)));
        format!("{} of {} available{}", human::bytes(available), human::bytes(all), own.unwrap_or_default())
    });
    [
        ("load", load.map(|(load, cores)| format!("{load:.2} on {}", human::count(cores, "core")))),
        ("memory", memory),
        ("temperature", machine.temperature_c.map(|degrees| format!("{degrees:.0} °C"))),
    ]
}

#[cfg(test)]
mod tests {
    use api::support::AgentStart;
    use wire::UnixMicros;

    use super::*;

    #[test]
    fn what_a_site_has_sent_stays_text() {
        let forged = "a\u{1b}[2J\nb".to_owned();
        let log = RecorderLog {
            lines: vec![forged.clone()],
            starts: vec![AgentStart { at_us: UnixMicros(0), version: forged.clone(), why: forged }],
            ..RecorderLog::default()
        };
        let text = render(&log, &Clock::utc(UnixMicros(0)));
        assert!(!text.contains('\u{1b}') && text.lines().count() == 7, "{text}");
    }
}
