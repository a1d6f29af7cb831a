//! Scenario files: a hand-written fault schedule, followed by the expected key events (the *story*).
//!
//! ```text
//! # What it shows.
//! hubs 3
//! for 3m
//! at 60s cut s0 hub for 90s
//! ----
//! 60s  cut s0 h0
//! ```
//!
//! The text below the separator is compared with the actual events, to the second. Invariants are checked too.

use std::time::Duration;

use crate::fault::{ScheduledFault, text};
use crate::params::Params;
use crate::time::secs;
use crate::world::World;

/// A parsed scenario file.
#[derive(Clone, Debug)]
pub struct Scenario {
    /// The text above the separator, verbatim.
    pub head: String,
    /// The expected story.
    pub expected: String,
    params: Params,
    plan: Vec<ScheduledFault>,
}

/// Separates the schedule from the story.
const LINE: &str = "----\n";

impl Scenario {
    /// Parses the contents of a scenario file.
    pub fn read(file: &str) -> Result<Self, String> {
        let (head, expected) = file.split_once(LINE).unwrap_or((file, ""));
        let mut params = Params::plain();
        let lines = || head.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
        for line in lines().filter(|line| !line.starts_with("at ")) {
            set(&mut params, line)?;
        }
        let mut plan = Vec::new();
        for line in lines().filter(|line| line.starts_with("at ")) {
            plan.extend(text::read(line, params.sites, params.hubs)?);
        }
        Ok(Self { head: head.to_owned(), expected: expected.to_owned(), params, plan })
    }

    /// Runs the scenario and returns its story and any violations.
    pub fn play(&self) -> (String, Vec<String>) {
        let mut world = World::new(self.params.clone(), self.plan.clone(), None, true);
        world.run();
        let broken = world.stage.violations.iter().map(ToString::to_string).collect();
        (world.stage.trace.story(), broken)
    }

    /// Renders the file with `story` as its expected story.
    pub fn with_story(&self, story: &str) -> String {
        format!("{}{LINE}{story}", self.head)
    }
}

fn set(params: &mut Params, line: &str) -> Result<(), String> {
    let wrong =
        || format!("can't read `{line}`: write `sites`, `hubs`, `cameras` and a number, or `for` and a time");
    let (key, value) = line.split_once(' ').ok_or_else(wrong)?;
    let number = || value.parse::<usize>().map_err(|_| wrong());
    let time = || text::duration(value).ok_or_else(wrong);
    match key {
        "sites" => params.sites = number()?,
        "hubs" => (params.hubs, params.voters) = (number()?, number()?),
        "voters" => params.voters = number()?,
        "cameras" => params.cameras = number()?,
        "sessions" => params.camera_sessions = u8::try_from(number()?).map_err(|_| wrong())?,
        "for" => params.faulty = time()?,
        "stable-min" => params.stable_min = time()?,
        "failback" => params.manual_failback = value == "manual",
        _ => return Err(wrong()),
    }
    Ok(())
}

impl Params {
    /// Scenario defaults: three hub nodes and one site with two cameras. Only delays are random.
    pub fn plain() -> Self {
        Self {
            sites: 1,
            hubs: 3,
            voters: 3,
            cameras: 2,
            camera_sessions: 4,
            single_session_declared: true,
            fragment: secs(1),
            fragments_per_segment: 10,
            wan_delay: Duration::from_millis(20),
            sync_max: Duration::from_millis(20),
            window: 16,
            backlog_jobs: 8,
            entries_per_message: 512,
            late_permille: 0,
            twice_permille: 0,
            hasty_permille: 0,
            manual_failback: false,
            stable_min: secs(30),
            clean_beats: true,
            faulty: secs(180),
            ..Self::of(0)
        }
    }
}
