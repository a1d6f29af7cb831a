//! `holdfast case`: footage to hand over, with its hold, its report and its links.

mod create;
mod download;
mod show;

use std::path::PathBuf;

use anyhow::{Context, bail, ensure};
use api::Outcome;
use api::footage::{CaseLink, CreatedCaseLink, ExportList, ExportSharing, Job, NewCaseLink};
use input::time::Role;
use serde::Serialize;
use ureq::http::Method;

use super::common::CommonArgs;
use super::line;
use super::part_file::PartFile;
use super::time::{Clock, FORMS, micros};
use crate::client::{Client, clean};

#[derive(clap::Subcommand, Clone, Debug)]
pub enum Command {
    /// Export cameras or clips of a site under a case number, and wait until the files are ready
    Create(create::CreateArgs),
    /// List your cases, and those that are shared with you; an administrator of all sites sees all
    List(CommonArgs),
    /// Show the files of a case with their fingerprints, and its links
    Show(CaseArgs),
    /// Download the videos, the report and verify.html as one ZIP file
    Download {
        /// The file to write
        #[arg(short, long = "output", value_name = "FILE")]
        output: PathBuf,
        /// Overwrite FILE if it exists
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        case: CaseArgs,
    },
    /// Make a link that gives this case to somebody without an account
    #[command(after_help = FORMS)]
    Link {
        /// Who gets it, for the audit log
        #[arg(long, value_name = "TEXT")]
        recipient: String,
        /// When the link ends: within 90 days
        #[arg(long, value_name = "TIME", default_value = "+7d")]
        until: String,
        /// Draw a password without which the link doesn't open
        #[arg(long)]
        with_password: bool,
        /// Only report what would happen
        #[arg(long)]
        dry_run: bool,
        #[command(flatten)]
        case: CaseArgs,
    },
    /// Let all colleagues open this case who could have exported its footage themselves
    Share {
        /// End that
        #[arg(long)]
        undo: bool,
        #[command(flatten)]
        case: CaseArgs,
    },
    /// Withdraw a link
    Withdraw {
        /// Only report what would happen
        #[arg(long)]
        dry_run: bool,
        #[command(flatten)]
        case: CaseArgs,
        /// Number of the link, see `holdfast case show`
        #[arg(help_heading = None::<&str>)]
        link: u32,
    },
    /// Delete the files of a case and end its links; its hold stays
    Delete {
        /// Only report what would happen
        #[arg(long)]
        dry_run: bool,
        #[command(flatten)]
        case: CaseArgs,
    },
}

#[derive(clap::Args, Clone, Debug)]
pub struct CaseArgs {
    /// Case number, or the id of its export
    case: String,
    #[command(flatten)]
    common: CommonArgs,
}

impl CaseArgs {
    fn run<T: Serialize>(
        &self,
        act: impl FnOnce(&Client, Job) -> anyhow::Result<(T, String)>,
    ) -> anyhow::Result<bool> {
        self.common.run(|daemon| act(daemon, choose(list(daemon)?, &self.case)?))
    }

    /// For a command that hands the case out. It does so also if the case is incomplete, but then doesn't succeed.
    fn hand_out<T: Serialize>(
        &self,
        act: impl FnOnce(&Client, Job) -> anyhow::Result<(T, String)>,
    ) -> anyhow::Result<bool> {
        let daemon = self.common.open()?;
        let job = choose(list(&daemon)?, &self.case)?;
        let (answer, text) = act(&daemon, job.clone())?;
        self.common.show(show::tell_if_incomplete(&job), &answer, &text)
    }
}

pub fn run(command: &Command) -> anyhow::Result<bool> {
    let clock = Clock::system();
    match command {
        Command::Create(create) => create.run(),
        Command::List(common) => common.run(|daemon| {
            let mut cases = list(daemon)?;
            cases.exports.retain(|job| job.case.is_some());
            let text = show::list(&cases, &clock);
            Ok((cases, text))
        }),
        Command::Show(case) => case.run(|_, job| Ok((job.clone(), show::case(&job, &clock)))),
        Command::Share { undo, case } => case.run(|daemon, job| {
            let path = format!("/exports/{}/sharing", job.id);
            let answer =
                daemon.call::<Outcome<Job>>(Method::PUT, &path, Some(&ExportSharing { shared: !undo }))?;
            let text = line(&answer.message);
            Ok((answer, text))
        }),
        Command::Download { output, force, case } => case.hand_out(|daemon, job| {
            let saved = download::save(daemon, &job, PartFile::begin(output, *force)?, output)?;
            Ok((job, saved))
        }),
        Command::Link { recipient, until, with_password, dry_run, case } => case.hand_out(|daemon, job| {
            let until_us = micros(&clock.read("--until", until, Role::Expiry)?);
            link(
                daemon,
                &job,
                &NewCaseLink {
                    recipient: recipient.clone(),
                    until_us,
                    with_password: *with_password,
                    dry_run: *dry_run,
                },
            )
        }),
        Command::Withdraw { dry_run, case, link } => case.run(|daemon, job| {
            let path = format!("/exports/{}/links/{link}?dry_run={dry_run}", job.id);
            let done = daemon.call::<Outcome<CaseLink>>(Method::DELETE, &path, None::<&()>)?;
            let text = line(&done.message);
            Ok((done, text))
        }),
        Command::Delete { dry_run, case } => case.run(|daemon, job| {
            let path = format!("/exports/{}?dry_run={dry_run}", job.id);
            let done = daemon.call::<Outcome<Job>>(Method::DELETE, &path, None::<&()>)?;
            let text = line(&done.message);
            Ok((done, text))
        }),
    }
}

fn list(daemon: &Client) -> anyhow::Result<ExportList> {
    Ok(daemon.fetch::<ExportList>("/exports")?.value.typed)
}

/// A number doesn't stand for an export while a node that may have another of that case is down.
fn choose(list: ExportList, typed: &str) -> anyhow::Result<Job> {
    let typed = typed.split_whitespace().collect::<Vec<_>>().join(" ");
    if let Some(job) = list.exports.iter().find(|job| job.id == typed) {
        return Ok(job.clone());
    }
    let has_number = |job: &Job| job.case.as_ref().is_some_and(|case| case.number == typed);
    let mut found: Vec<Job> = list.exports.into_iter().filter(has_number).collect();
    // A case that was made again shouldn't be confused with its deleted export.
    if found.iter().any(|job| !job.deletion_waits) {
        found.retain(|job| !job.deletion_waits);
    }
    let ids = clean(&found.iter().map(|job| job.id.as_str()).collect::<Vec<_>>().join(", "));
    let (typed, down) = (clean(&typed), clean(&list.nodes_down.join(", ")));
    // Every node lists the cases that belong to the hub.
    let is_of_hub = !found.is_empty() && found.iter().all(|job| job.copies.is_some());
    match (found.is_empty(), down.is_empty() || is_of_hub) {
        (true, false) => {
            bail!("no node that answers has case {typed}; it may be on {down}, which can't be asked")
        }
        (false, false) => {
            bail!("{down} can't be asked, and may have more of case {typed}: name the export, {ids}")
        }
        (_, true) => ensure!(found.len() < 2, "case {typed} has several exports: name one of {ids}"),
    }
    found.pop().with_context(|| format!("you have no case {typed}; see `holdfast case list`"))
}

fn link(daemon: &Client, job: &Job, new: &NewCaseLink) -> anyhow::Result<(CreatedCaseLink, String)> {
    let path = format!("/exports/{}/links", job.id);
    let mut created = daemon.call::<CreatedCaseLink>(Method::POST, &path, Some(new))?.typed;
    let advice = match created.url {
        Some(_) => "",
        None => " Its beginning must be an address that the recipient can reach.",
    };
    created.url = created.url.take().or_else(|| Some(format!("{}{}", daemon.base(), created.path.as_ref()?)));
    let mut text = format!("{}\n", clean(&created.message));
    if let Some(url) = &created.url {
        text += &format!("{}\n", clean(url));
        eprintln!("The link is shown only now.{advice}");
    }
    if let Some(password) = &created.password {
        text += &format!("password: {}\n", clean(password));
        eprintln!("Tell the recipient the password in another way than you send the link.");
    }
    if let Some(warning) = &created.warning {
        eprintln!("warning: {}", clean(warning));
    }
    Ok((created, text))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_number_chooses_an_export_only_if_it_certainly_has_no_other() {
        let chosen = |typed: &str, nodes_down: &[&str]| {
            let exports = [("a1", "2026/1"), ("b2", "K 2"), ("c3", "K 2")].map(|(id, number)| {
                json!({
                    "id": id, "site": "shop-1", "streams": [], "from_us": 0, "to_us": 1, "by": "vera",
                    "created_us": 0, "state": "done", "detail": "", "progress": 1.0, "files": [],
                    "case": { "number": number, "reason": "theft" },
                })
            });
            let list =
                serde_json::from_value(json!({ "exports": exports, "nodes_down": nodes_down })).unwrap();
            choose(list, typed).map_or_else(|error| error.to_string(), |job| job.id)
        };
        assert_eq!([chosen(" 2026/1 ", &[]), chosen("c3", &["hub-2"])], ["a1", "c3"]);
        assert!(chosen("K  2", &[]).ends_with("name one of b2, c3"));
        assert!(chosen("2026/1", &["hub-2"]).ends_with("name the export, a1"));
        assert!(chosen("9", &["hub-2"]).contains("may be on hub-2"));
        assert!(chosen("9", &[]).contains("no case 9"));
    }
}
