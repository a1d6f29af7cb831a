//! `holdfast retention`: for how long the hub keeps footage.

use std::io::{self, IsTerminal};

use anyhow::{bail, ensure};
use api::retention::{
    ChangeRetention, DoomedFootage, RetentionChanged, RetentionLimit, RetentionList, RetentionRule,
    RetentionRuleView,
};

use super::common::CommonArgs;
use super::requests::RequestArgs;
use super::table::{Table, Tone, cell, number};
use super::time::Clock;
use super::{ask_for_yes, colours, human, line, print_answer};
use crate::client::clean;

const PATH: &str = "/retention";

/// Arguments of `holdfast retention`.
#[derive(clap::Args, Clone, Debug)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Args {
    #[command(subcommand)]
    what: Option<RetentionCommand>,
    #[command(flatten)]
    list: ListArgs,
}

#[derive(clap::Subcommand, Clone, Debug)]
enum RetentionCommand {
    /// Show the default, and the sites and cameras that differ from it
    List(ListArgs),
    /// Set limits for a site, a camera or the whole hub. Asks before it deletes footage
    Set(SetArgs),
    /// Remove the limits of a site or camera, so that the wider ones apply. Asks before it deletes footage
    Unset(ChangeArgs),
}

#[derive(clap::Args, Clone, Debug)]
struct ListArgs {
    /// Site ID [default: all sites]
    site: Option<String>,
    #[command(flatten)]
    common: CommonArgs,
}

#[derive(clap::Args, Clone, Debug)]
struct SetArgs {
    /// Delete footage that is older: a number, or `unlimited`
    #[arg(long, value_name = "DAYS", value_parser = limit, required_unless_present = "gb")]
    days: Option<RetentionLimit>,
    /// Delete the oldest footage of each camera that has more: a number, or `unlimited`
    #[arg(long, value_name = "GB", value_parser = limit)]
    gb: Option<RetentionLimit>,
    /// Limit the sites' own copies too, and show what will apply where. Otherwise only the hub's copy is limited
    #[arg(long, requires = "days", conflicts_with = "gb")]
    everywhere: bool,
    #[command(flatten)]
    change: ChangeArgs,
}

#[derive(clap::Args, Clone, Debug)]
struct ChangeArgs {
    /// Site ID, or SITE/CAMERA
    #[arg(required_unless_present = "default")]
    site: Option<String>,
    /// Camera ID [default: all cameras of the site]
    camera: Option<String>,
    /// The hub's default. While it is unset, the files of the present nodes decide
    #[arg(long, conflicts_with = "site")]
    default: bool,
    /// Confirm that footage is deleted: this can't be undone
    #[arg(long, conflicts_with = "dry_run")]
    yes: bool,
    #[command(flatten)]
    common: RequestArgs,
}

fn limit(text: &str) -> Result<RetentionLimit, String> {
    match text.trim() {
        "unlimited" => Ok(RetentionLimit::UNLIMITED),
        number => (number.parse().ok().filter(|number: &f64| number.is_finite()))
            .map(RetentionLimit::AtMost)
            .ok_or_else(|| "expected a number, such as 30 or 0.5, or `unlimited`".to_owned()),
    }
}

pub fn run(args: &Args) -> anyhow::Result<bool> {
    match &args.what {
        None => args.list.show(),
        Some(RetentionCommand::List(list)) => list.show(),
        Some(RetentionCommand::Set(set)) => set.apply(),
        Some(RetentionCommand::Unset(unset)) => unset.replace(unset.empty_rule()?),
    }
}

impl ListArgs {
    fn show(&self) -> anyhow::Result<bool> {
        let mut list = self.common.open()?.fetch::<RetentionList>(PATH)?.value.typed;
        list.rules.retain(|rule| self.site.is_none() || rule.site.is_none() || rule.site == self.site);
        self.common.show(true, &list, &describe(&list, colours()))
    }
}

impl SetArgs {
    /// A limit that isn't given stays as it is.
    fn apply(&self) -> anyhow::Result<bool> {
        let rule = self.change.empty_rule()?;
        if let Some(days) = self.days.filter(|_| self.everywhere) {
            ensure!(
                rule.camera.is_none(),
                "--everywhere is for a whole site or --default. At its site, a camera has keep_days_max"
            );
            let site = rule.site.map(wire::SiteId::new).transpose()?;
            return super::fleet::retention::set_everywhere(site, days, self.change.yes, &self.change.common);
        }
        let list = self.change.common.target.open()?.fetch::<RetentionList>(PATH)?.value.typed;
        let known = list.rules.iter().find(|known| known.site == rule.site && known.camera == rule.camera);
        let (days, gb) = known.map_or((None, None), |known| (known.days, known.gb));
        self.change.replace(RetentionRule { days: self.days.or(days), gb: self.gb.or(gb), ..rule })
    }
}

impl ChangeArgs {
    fn empty_rule(&self) -> anyhow::Result<RetentionRule> {
        let (mut site, mut camera) = (self.site.clone(), self.camera.clone());
        if let Some((of, joined)) = self.site.as_deref().and_then(|both| both.split_once('/')) {
            ensure!(camera.is_none(), "name one camera: SITE CAMERA, or SITE/CAMERA");
            (site, camera) = (Some(of.to_owned()), Some(joined.to_owned()));
        }
        Ok(RetentionRule { site, camera, ..RetentionRule::default() })
    }

    fn replace(&self, rule: RetentionRule) -> anyhow::Result<bool> {
        let common = &self.common;
        let mut request = ChangeRetention {
            rules: vec![rule],
            accept_deletion: self.yes,
            by: common.user(),
            dry_run: true,
        };
        if !self.yes && !common.dry_run {
            let would = common.post_to::<RetentionChanged>(PATH, &request)?;
            if would.may_delete() {
                confirm(&would, common.json)?;
                request.accept_deletion = true;
            }
        }
        request.dry_run = common.dry_run;
        let done = common.post_to::<RetentionChanged>(PATH, &request)?;
        let was_shown = request.accept_deletion && !self.yes;
        let text = if was_shown { line(&done.message) } else { describe_change(&done, &Clock::system()) };
        print_answer(common.json, true, &done, &text)
    }
}

fn confirm(would: &RetentionChanged, json: bool) -> anyhow::Result<()> {
    eprint!("{}", describe_change(would, &Clock::system()));
    if json || !io::stdin().is_terminal() {
        bail!("nothing was changed, since it would delete footage for good. Confirm with --yes");
    }
    ask_for_yes("Delete this footage for good?")
}

fn describe_change(change: &RetentionChanged, clock: &Clock) -> String {
    let message = clean(&change.message);
    if change.deleted.is_empty() {
        return format!("{message}\n");
    }
    format!("{message}\n\n{}", footage_table(&change.deleted, clock))
}

pub(super) fn footage_table(footage: &[DoomedFootage], clock: &Clock) -> String {
    let mut table = Table::with_heading(&["CAMERA", "FOOTAGE, UNLESS HELD", ">ABOUT"]);
    for DoomedFootage { site, camera, from_us, to_us, bytes } in footage {
        let range = clock.show_range(*from_us, *to_us);
        table.row([cell(format!("{site}/{camera}")), cell(range), number(human::bytes(*bytes))]);
    }
    table.render(false)
}

fn describe(list: &RetentionList, colours: bool) -> String {
    let mut table = Table::with_heading(&["SITE", "CAMERA", ">DAYS", ">GB PER CAMERA"]);
    let shown = |stated: Option<RetentionLimit>, applied: Option<f64>| {
        let text = applied.map_or("unlimited".to_owned(), |most| ((most * 1e6).round() / 1e6).to_string());
        if stated.is_some() { number(text) } else { number(format!("({text})")).tone(Tone::Dim) }
    };
    for RetentionRuleView { site, camera, days, gb, applied } in &list.rules {
        table.row([
            cell(site.as_deref().unwrap_or("(default)")),
            cell(camera.as_deref().unwrap_or("all")),
            shown(*days, applied.keep_days_max),
            shown(*gb, applied.keep_gb_max),
        ]);
    }
    let mut text = table.render(colours);
    text += "\nA limit in brackets comes from the site, the default or the nodes' files.\n";
    if list.is_of_removed_node {
        text += "A removed node had longer limits in its file, and they still apply. To end that: `holdfast retention unset --default`.\n";
    }
    text
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        args: Args,
    }

    fn parse(line: &str) -> Option<Option<RetentionCommand>> {
        Line::try_parse_from(line.split(' ')).ok().map(|line| line.args.what)
    }

    #[test]
    fn a_change_needs_a_scope_and_a_limit() {
        for line in ["r set shop-1 till-1 --days unlimited", "r set shop-1/till-1 --days unlimited"] {
            let Some(Some(RetentionCommand::Set(set))) = parse(line) else { panic!("{line}") };
            assert_eq!(set.change.empty_rule().unwrap().scope(), "shop-1/till-1");
            assert_eq!((set.days, set.gb), (Some(RetentionLimit::UNLIMITED), None));
        }
        for line in ["r", "r shop-1 --json", "r list", "r set --default --gb 5", "r unset shop-1 --yes"] {
            assert!(parse(line).is_some(), "{line}");
        }
        for line in ["r set --days 3", "r set shop-1", "r unset", "r unset a --default", "r set a --days NaN"]
        {
            assert!(parse(line).is_none(), "{line}");
        }
    }
}
