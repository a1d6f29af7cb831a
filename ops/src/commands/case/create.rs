//! `holdfast case create`.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use api::footage::{Case, Clip, CreatedExport, Job, JobState, NewExport};
use input::time::Role;
use ureq::http::Method;

use super::{download, show};
use crate::client::{Client, clean};
use crate::commands::part_file::PartFile;
use crate::commands::range::Range;
use crate::commands::requests::RequestArgs;
use crate::commands::time::{Clock, FORMS, micros};
use crate::commands::{bar, print_answer};

const POLL_INTERVAL: Duration = Duration::from_millis(250);

#[derive(clap::Args, Clone, Debug)]
#[command(after_help = FORMS)]
pub struct CreateArgs {
    /// Site ID
    site: String,
    /// Camera; repeat for more
    #[arg(long = "camera", value_name = "CAMERA", required_unless_present = "clips", requires_all = ["from", "to"])]
    cameras: Vec<String>,
    /// Start time; each file begins at the preceding keyframe
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    from: Option<String>,
    /// End time, at most 24 hours after the start; the case waits for one that is up to an hour ahead
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    to: Option<String>,
    /// A clip with its own time, instead of --camera, --from and --to; repeat for more: "door,14:05,+2m,He comes in"
    #[arg(long = "clip", value_name = "CAMERA,FROM,TO[,NOTE]", conflicts_with_all = ["cameras", "from", "to"])]
    clips: Vec<String>,
    /// Case number, such as 2026/1187
    #[arg(long, value_name = "TEXT")]
    number: String,
    /// Reason, for the report and the audit log
    #[arg(long, value_name = "TEXT")]
    reason: String,
    /// Hold the footage until a time or +180d from now; only at a hub [default: for a week, if you may place holds]
    #[arg(long, value_name = "TIME")]
    hold_until: Option<String>,
    /// Place no hold
    #[arg(long, conflicts_with = "hold_until")]
    no_hold: bool,
    /// Take only this recorder's footage, as with `holdfast export`
    #[arg(long, value_name = "RECORDER")]
    recorder: Option<String>,
    /// Leave out what is on a hub node that is down, instead of refusing; the exit status is 1 if anything is left out
    #[arg(long)]
    incomplete: bool,
    /// Add another stream where the main stream lacks footage, as every case does
    #[arg(long)]
    other_streams: bool,
    /// Download the case as this ZIP file when it is ready
    #[arg(short, long = "output", value_name = "FILE")]
    output: Option<PathBuf>,
    /// Overwrite FILE if it exists
    #[arg(long, requires = "output")]
    force: bool,
    #[command(flatten)]
    common: RequestArgs,
}

impl CreateArgs {
    /// Returns whether the case is complete.
    pub(super) fn run(&self) -> anyhow::Result<bool> {
        let (clock, daemon) = (Clock::system(), self.common.target.open()?);
        let new = self.request(&daemon, &clock)?;
        let output = self.output.as_ref().filter(|_| !new.dry_run);
        let part = output.map(|output| PartFile::begin(output, self.force)).transpose()?;
        let created = daemon.call::<CreatedExport>(
            Method::POST,
            &format!("/sites/{}/exports", self.site),
            Some(&new),
        )?;
        let Some(job) = &created.export else {
            return self.common.report(&created, &created.message);
        };
        eprintln!("{}", clean(&created.message));
        let job = wait_for(&daemon, job)?;
        let mut text = show::case(&job, &clock);
        if let Some((part, output)) = part.zip(output) {
            let again =
                || format!("the case is made; get it with `holdfast case download {}`", clean(&job.id));
            text += &download::save(&daemon, &job, part, output).with_context(again)?;
        }
        print_answer(self.common.json, show::tell_if_incomplete(&job), &job, &text)
    }

    fn clip(&self, typed: &str, daemon: &Client, clock: &Clock) -> anyhow::Result<Clip> {
        let parts: Vec<_> = typed.splitn(4, ',').map(str::trim).collect();
        let [camera, from, to, note @ ..] = parts.as_slice() else {
            bail!("write a camera, a start and an end, as in door,14:05,+2m")
        };
        let (from_us, to_us) =
            Range::past(Some(from), Some(to), clock)?.at_site(&self.site, daemon, clock)?;
        Ok(Clip { camera: (*camera).to_owned(), from_us, to_us, note: note.concat() })
    }

    fn request(&self, daemon: &Client, clock: &Clock) -> anyhow::Result<NewExport> {
        let range = Range::past(self.from.as_deref(), self.to.as_deref(), clock)?;
        let clip = |typed: &String| {
            self.clip(typed, daemon, clock).with_context(|| format!("--clip {}", clean(typed)))
        };
        let until = self.hold_until.as_ref().map(|until| clock.read("--hold-until", until, Role::Expiry));
        let hold_until_us = until.transpose()?.as_ref().map(micros);
        let (from_us, to_us) = if self.clips.is_empty() {
            range.at_site(&self.site, daemon, clock)?
        } else {
            Default::default()
        };
        Ok(NewExport {
            cameras: self.cameras.clone(),
            clips: self.clips.iter().map(clip).collect::<anyhow::Result<_>>()?,
            stills: Vec::new(),
            stream: None,
            other_streams: Some(true),
            from_us,
            to_us,
            incomplete: self.incomplete,
            recorder: self.recorder.clone(),
            case: Some(Case { number: self.number.clone(), reason: self.reason.clone() }),
            hold_until_us,
            no_hold: self.no_hold,
            time_zone: Some(clock.zone()),
            by: self.common.user(),
            dry_run: self.common.dry_run,
        })
    }
}

fn wait_for(daemon: &Client, job: &Job) -> anyhow::Result<Job> {
    let bar = bar(1000, "exporting {bar:32} {percent} % {msg}");
    let (path, id) = (format!("/exports/{}", job.id), clean(&job.id));
    let ended = loop {
        match daemon.fetch::<Job>(&path).map(|answer| answer.value.typed) {
            Ok(job) if matches!(job.state, JobState::Waiting | JobState::Running) => {
                bar.set_message(clean(&job.detail));
                bar.set_position((job.progress * 1000.0) as u64);
            }
            ended => break ended,
        }
        std::thread::sleep(POLL_INTERVAL);
    };
    bar.finish_and_clear();
    let job = ended.with_context(|| format!("the export may go on; see `holdfast case show {id}`"))?;
    let hold = job.hold.as_ref().map(|hold| format!("; hold {} stays", hold.numbers())).unwrap_or_default();
    ensure!(job.state == JobState::Done, "export {id} has failed: {}{hold}", clean(&job.detail));
    Ok(job)
}
