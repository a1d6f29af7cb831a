//! `holdfast alert acknowledge`, `silence`, `unsilence` and `silences`.

use std::time::Duration;

use anyhow::{Context, ensure};
use api::Outcome;
use api::alerts::{NewSilence, Silence, SilenceList};
use api::status::{Problem, ProblemKind, ProblemList};
use input::time::Role;
use ureq::http::Method;
use wire::UnixMicros;

use crate::client::clean;
use crate::commands::common::CommonArgs;
use crate::commands::requests::RequestArgs;
use crate::commands::table::{Table, cell, number};
use crate::commands::time::{Clock, FORMS, micros};
use crate::commands::{colours, line, print, print_result};
use crate::duration;

const PATH: &str = "/silences";

#[derive(clap::Args, Clone, Debug)]
pub struct AcknowledgeArgs {
    /// The ID of a problem; or a site, SITE/CAMERA or hub node, for its most urgent problem [default: list the problems]
    problem: Option<String>,
    /// A note for your colleagues and the audit log
    #[arg(long, value_name = "TEXT")]
    note: Option<String>,
    #[command(flatten)]
    common: RequestArgs,
}

#[derive(clap::Args, Clone, Debug)]
#[command(after_help = FORMS)]
pub struct SilenceArgs {
    /// A site, or SITE/CAMERA [default: all sites and the hub itself]
    #[arg(required_unless_present_any = ["kind", "problem"])]
    site: Option<String>,
    /// Only problems of this kind, as `holdfast status --json` names it, such as clock_off
    #[arg(long, value_parser = kind)]
    kind: Option<ProblemKind>,
    /// Only the problem with this ID
    #[arg(long, value_name = "ID", conflicts_with_all = ["site", "kind"])]
    problem: Option<String>,
    /// For how long, such as 2h or 3d; at most 90 days
    #[arg(long = "for", value_name = "TIME", value_parser = duration::parse, required_unless_present = "until")]
    length: Option<Duration>,
    /// Until when
    #[arg(long, value_name = "TIME", conflicts_with = "length")]
    until: Option<String>,
    /// A note for your colleagues and the audit log
    #[arg(long, value_name = "TEXT")]
    note: Option<String>,
    #[command(flatten)]
    common: RequestArgs,
}

#[derive(clap::Args, Clone, Debug)]
pub struct UnsilenceArgs {
    /// Number of the silence, see `holdfast alert silences`
    silence: u64,
    #[command(flatten)]
    common: CommonArgs,
}

impl AcknowledgeArgs {
    pub(super) fn run(&self) -> anyhow::Result<bool> {
        let Some(problem) = self.choose()? else { return Ok(true) };
        add(&self.common, self.note.as_deref(), NewSilence { problem: Some(problem), ..Default::default() })
    }

    /// Returns the problem's id. If none is named, it prints them all.
    fn choose(&self) -> anyhow::Result<Option<String>> {
        let list = self.common.target.open()?.fetch_pages::<ProblemList>("/problems")?;
        match &self.problem {
            Some(name) => return Ok(Some(find(&list.problems, name)?.id.clone())),
            None if self.common.json => print_result(true, &list)?,
            None if list.problems.is_empty() => print("there are no problems\n")?,
            None => {
                let mut table = Table::with_heading(&["ID", "PROBLEM", "KNOWN TO"]);
                for problem in &list.problems {
                    let by = problem.silenced.as_ref().map_or("", |silence| &silence.by);
                    table.row(
                        [problem.id.as_str(), problem.summary.as_str(), by].map(|text| cell(clean(text))),
                    );
                }
                print(&table.render(colours()))?;
            }
        }
        Ok(None)
    }
}

/// `problems` are sorted by urgency.
fn find<'a>(problems: &'a [Problem], name: &str) -> anyhow::Result<&'a Problem> {
    let (site, camera) = split(name);
    let is_named = |problem: &&Problem| {
        problem.id == name
            || problem.node.as_deref() == Some(name)
            || problem.site.as_deref() == Some(site)
                && (camera.is_none() || problem.camera.as_deref() == camera)
    };
    let found = problems.iter().filter(is_named).min_by_key(|problem| problem.silenced.is_some());
    found.with_context(|| {
        format!("`{}` has no problem now: `holdfast alert acknowledge` lists them", clean(name))
    })
}

impl SilenceArgs {
    pub(super) fn run(&self) -> anyhow::Result<bool> {
        let place = self.site.as_deref().map(split);
        let request = NewSilence {
            problem: self.problem.clone(),
            site: place.map(|(site, _)| site.to_owned()),
            camera: place.and_then(|(_, camera)| camera).map(str::to_owned),
            kind: self.kind,
            until_us: Some(self.end(&Clock::system())?),
            ..NewSilence::default()
        };
        add(&self.common, self.note.as_deref(), request)
    }

    fn end(&self, clock: &Clock) -> anyhow::Result<UnixMicros> {
        let Some(until) = &self.until else { return Ok(clock.now + self.length.unwrap_or_default()) };
        let until = micros(&clock.read("--until", until, Role::Expiry)?);
        ensure!(until > clock.now, "--until is {}, which is in the past", clock.full(until));
        Ok(until)
    }
}

impl UnsilenceArgs {
    pub(super) fn run(&self) -> anyhow::Result<bool> {
        let path = format!("{PATH}/{}", self.silence);
        let ended = self.common.open()?.call::<Outcome<Silence>>(Method::DELETE, &path, None::<&()>)?;
        self.common.show(true, &ended, &line(&ended.message))
    }
}

pub(super) fn list(common: &CommonArgs) -> anyhow::Result<bool> {
    let list = common.open()?.fetch::<SilenceList>(PATH)?.value;
    if list.silences.is_empty() {
        return common.show(true, &list, "nothing is silenced\n");
    }
    let (clock, mut table) =
        (Clock::system(), Table::with_heading(&[">SILENCE", "WHERE", "KIND", "UNTIL", "BY", "NOTE"]));
    for silence in &list.silences {
        let place = match (&silence.site, &silence.camera) {
            (Some(site), Some(camera)) => format!("{site}/{camera}"),
            (site, _) => site.clone().unwrap_or_else(|| "the hub".to_owned()),
        };
        let kind = serde_json::to_value(silence.kind)?;
        let until = silence.until_us.map_or("it is over".to_owned(), |until| clock.full(until));
        let texts = [place.as_str(), kind.as_str().unwrap_or("any"), &until, &silence.by, &silence.note];
        table.row([number(silence.id)].into_iter().chain(texts.map(|text| cell(clean(text)))));
    }
    common.show(true, &list, &table.render(colours()))
}

fn add(common: &RequestArgs, note: Option<&str>, request: NewSilence) -> anyhow::Result<bool> {
    let (note, by, dry_run) = (note.unwrap_or_default().to_owned(), common.user(), common.dry_run);
    let done = common.post_to::<Outcome<Silence>>(PATH, &NewSilence { note, by, dry_run, ..request })?;
    common.report(&done, &done.message)
}

fn split(place: &str) -> (&str, Option<&str>) {
    place.split_once('/').map_or((place, None), |(site, camera)| (site, Some(camera)))
}

fn kind(text: &str) -> Result<ProblemKind, &'static str> {
    let kind: Option<ProblemKind> = serde_json::from_value(text.to_lowercase().replace('-', "_").into()).ok();
    kind.filter(|kind| *kind != ProblemKind::Other)
        .ok_or("there is no such kind of problem: `holdfast status --json` shows the kind of each")
}
