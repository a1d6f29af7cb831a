//! `holdfast deletions`: changes that wait before they delete anything.

use std::fmt::Write;
use std::time::Duration;

use api::deletions::{CancelDeletions, CancelledDeletions, DeletionList};

use super::common::CommonArgs;
use super::human;
use super::requests::RequestArgs;
use super::retention::footage_table;
use super::time::Clock;
use super::{line, print_answer};
use crate::client::clean;

/// Arguments of `holdfast deletions`.
#[derive(clap::Args, Clone, Debug)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Args {
    #[command(subcommand)]
    what: Option<DeletionsCommand>,
    #[command(flatten)]
    list: CommonArgs,
}

#[derive(clap::Subcommand, Clone, Debug)]
enum DeletionsCommand {
    /// Show what will be deleted, when, and who asked
    List(CommonArgs),
    /// Undo changes that wait: released holds are in force again, and retention is as long as it was, also at sites
    Cancel(CancelArgs),
}

#[derive(clap::Args, Clone, Debug)]
struct CancelArgs {
    /// Numbers from `holdfast deletions` [default: all]
    #[arg(value_name = "NUMBER")]
    ids: Vec<u64>,
    #[command(flatten)]
    common: RequestArgs,
}

pub fn run(args: &Args) -> anyhow::Result<bool> {
    match &args.what {
        None => show(&args.list),
        Some(DeletionsCommand::List(list)) => show(list),
        Some(DeletionsCommand::Cancel(cancel)) => cancel.cancel(),
    }
}

fn show(args: &CommonArgs) -> anyhow::Result<bool> {
    let list = args.open()?.fetch::<DeletionList>("/deletions")?.value.typed;
    args.show(true, &list, &describe(&list, &Clock::system()))
}

impl CancelArgs {
    fn cancel(&self) -> anyhow::Result<bool> {
        let (common, ids) = (&self.common, Some(self.ids.clone()).filter(|ids| !ids.is_empty()));
        let request = CancelDeletions { ids, by: common.user(), dry_run: common.dry_run };
        let done = common.post_to::<CancelledDeletions>("/deletions/cancel", &request)?;
        print_answer(common.json, done.not_undone.is_empty(), &done, &line(&done.message))
    }
}

fn describe(list: &DeletionList, clock: &Clock) -> String {
    let mut text = match list.shorten_after_s {
        0 => "Changes delete at once. Set vault.shorten_after_s in the nodes' files to make them wait.\n"
            .to_owned(),
        seconds => {
            format!("Changes wait {} before they delete.\n", human::duration(Duration::from_secs(seconds)))
        }
    };
    for one in &list.deletions {
        let (asked, due) = (clock.short(one.asked_us), clock.short(one.due_us));
        let loss = clean(one.loss.as_deref().unwrap_or("nothing"));
        let effect = if one.is_of_hours { "ends" } else { "deletes" };
        let _ = write!(
            text,
            "\n{}: {} at {asked}.\nAt {due} this {effect} {loss}.\n",
            one.id,
            clean(&one.deed())
        );
        if !one.footage.is_empty() {
            text += &footage_table(&one.footage, clock);
        }
    }
    for change in &list.not_cancellable {
        let _ = write!(text, "\nCan't be cancelled here: {}.\n", clean(change));
    }
    text + match list.deletions.is_empty() {
        true if !list.not_cancellable.is_empty() => "",
        true => "No change is waiting.\n",
        false => {
            "\n`holdfast deletions cancel` undoes all numbered changes, or those whose numbers follow.\n"
        }
    }
}
