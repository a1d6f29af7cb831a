//! `holdfast try`: a hub and a site on loopback record the user's cameras, or a generated picture.

mod cameras;
mod cargo;
mod controls;
mod daemon;
mod dialogue;
mod folder;
mod footage;
mod generated;
mod installation;
mod report;
mod secrets;
mod session;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::ensure;

use super::password::read_password;
use super::print_answer;
use crate::duration;
use cameras::{Camera, CameraOptions};
use controls::Controls;
use daemon::Programs;
use folder::Folder;
use installation::Installation;
use session::{LENGTH_MAX, Schedule, Session};

#[doc(hidden)]
pub use dialogue::fuzz_dialogue;

/// Long enough for the recorder to try whether its recording plays.
const BEFORE_TAKEOVER: Duration = Duration::from_secs(20);

/// Arguments of `holdfast try`.
#[derive(clap::Args, Clone, Debug)]
pub struct Args {
    #[command(flatten)]
    cameras: CameraOptions,
    /// How long to record, at most 12h [default: until q or Ctrl-C]
    #[arg(long = "for", value_name = "TIME", value_parser = duration::parse)]
    length: Option<Duration>,
    /// After that time, or else after 20s, kill the recorder, measure the takeover and end
    #[arg(long)]
    takeover: bool,
    /// The port of the web interface on 127.0.0.1 [default: a free one]
    #[arg(long)]
    port: Option<u16>,
    /// Keep configurations, logs and footage in this folder, which must not exist yet
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,
    /// Print the report as JSON, on the last line of output
    #[arg(long)]
    json: bool,
}

/// `holdfast try`. Returns whether everything that was tried has worked with every camera.
pub fn run(args: &Args) -> anyhow::Result<bool> {
    ensure!(args.length.is_none_or(|length| length <= LENGTH_MAX), "--for can be at most 12h");
    let programs = Programs::find()?;
    let mut cameras = args.cameras.read(read_password)?;
    if cameras.is_empty() {
        eprintln!("Recording a generated picture. To try your own camera, give its RTSP URL.");
        cameras.push(Camera::generated(generated::serve()?)?);
    }
    let controls = Controls::listen()?;
    let installation = Installation::create(Folder::create(args.keep.as_deref())?, programs, args.port)?;
    let length = args.length.or(args.takeover.then_some(BEFORE_TAKEOVER));
    let schedule = Schedule { length, ends_with_takeover: args.takeover };
    let report = Session::new(installation, controls, cameras).run(schedule)?;
    if let Some(folder) = &args.keep {
        eprintln!("{} is kept. It holds footage and passwords, so don't pass it on.", folder.display());
    }
    eprintln!("");
    print_answer(args.json, report.is_ok(), &report, &report.describe())
}
