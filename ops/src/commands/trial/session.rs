//! The course of a trial: the site tries the cameras, the hub joins in, and the user kills the recorder.

use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use api::cameras::CameraDiagnosis;
use api::control::{AuthorityState, SiteExplanation, SiteVerdict, StandbyReadiness};
use api::status::{RecordedStream, Status, human};
use wire::version::{self, VERSION};
use wire::{UnixMicros, clock};

use super::cameras::Camera;
use super::controls::Controls;
use super::daemon::Daemon;
use super::footage::Footage;
use super::installation::{Installation, SITE};
use super::report::{CameraReport, Observations, Report};
use crate::client::clean;

/// An export, by which frames are counted, can have a day.
pub(super) const LENGTH_MAX: Duration = Duration::from_secs(12 * 3600);
const POLL: Duration = Duration::from_millis(200);
const IDLE_POLL: Duration = Duration::from_secs(1);
/// For each step. "Smart" codecs take up to 20 s between keyframes.
const PATIENCE: Duration = Duration::from_secs(45);

#[derive(Clone, Copy)]
pub(super) struct Schedule {
    /// From the first picture at the hub.
    pub(super) length: Option<Duration>,
    pub(super) ends_with_takeover: bool,
}

struct Tried {
    camera: Camera,
    seen: Observations,
}

pub(super) struct Session {
    installation: Installation,
    controls: Controls,
    cameras: Vec<Tried>,
    began: (Instant, UnixMicros),
    software: Vec<String>,
    picture_at_hub: Option<Duration>,
    first_kill: Option<UnixMicros>,
}

/// Why waiting has ended.
#[derive(PartialEq)]
enum Waited {
    Done,
    TooLong,
    Quit,
}

impl Session {
    pub(super) fn new(installation: Installation, controls: Controls, cameras: Vec<Camera>) -> Self {
        let cameras =
            cameras.into_iter().map(|camera| Tried { camera, seen: Observations::default() }).collect();
        let began = (clock::now(), clock::wall());
        Self {
            installation,
            controls,
            cameras,
            began,
            software: Vec::new(),
            picture_at_hub: None,
            first_kill: None,
        }
    }

    /// Fails only if the recorder doesn't start. Whatever goes wrong later may be a camera's doing, and is in the report.
    pub(super) fn run(mut self, schedule: Schedule) -> anyhow::Result<Report> {
        self.start_recorder()?;
        self.await_start(|installation| &installation.site)?;
        let played = self.play(schedule).and_then(|()| {
            let is_untried = |one: &Tried| one.seen.failure.is_none() && one.seen.takeovers.is_empty();
            let lacks_takeover = schedule.ends_with_takeover && self.cameras.iter().any(is_untried);
            ensure!(!lacks_takeover, "it was ended before the takeover");
            Ok(())
        });
        let seconds = self.began.0.elapsed().as_secs_f64();
        self.diagnose();
        let measured = self.measure();
        let hide = |text: String, tried: &Tried| tried.camera.secrets.hide_in_message(&text);
        let problem = played.and(measured).err().map(|error| wire::text::format_error_chain(&*error));
        Ok(Report {
            version: version::with_commit(VERSION, version::commit()),
            architecture: std::env::consts::ARCH,
            seconds,
            picture_at_hub_s: self.picture_at_hub.map(|time| time.as_secs_f64()),
            problem: problem.map(|problem| self.cameras.iter().fold(problem, hide)),
            cameras: self.cameras.iter().map(|tried| CameraReport::of(&tried.camera, &tried.seen)).collect(),
            other_software: self.software.into_iter().filter(|one| !one.ends_with(VERSION)).collect(),
        })
    }

    fn play(&mut self, schedule: Schedule) -> anyhow::Result<()> {
        if !self.try_cameras()? || !self.start_hub()? {
            return Ok(());
        }
        eprintln!("\n    {}\n", self.installation.invite()?);
        let end = clock::now() + schedule.length.unwrap_or(LENGTH_MAX);
        loop {
            let is_alive = self.installation.site.is_started();
            let what = if is_alive { "kill the site's recorder" } else { "start the site's recorder again" };
            eprintln!("{}", self.controls.hint(what));
            match (self.await_switch(end)?, is_alive) {
                (Waited::Done, true) => self.take_over()?,
                (Waited::Done, false) => self.hand_back()?,
                (Waited::TooLong, true) if schedule.ends_with_takeover => return self.take_over(),
                _ => return Ok(()),
            }
            if self.controls.wants_quit() {
                return Ok(());
            }
        }
    }

    /// Before the hub is there, and without the cameras that fail: a wrong password is then sent once, and cameras lock a user
    /// out after a few. Returns whether to go on.
    fn try_cameras(&mut self) -> anyhow::Result<bool> {
        let is_known = |run: &RecordedStream| run.findings.video.is_some() || run.state != "connecting";
        let are_known =
            |this: &mut Self| Ok(this.cameras.iter().all(|one| one.seen.runs.iter().all(is_known)));
        if self.wait(are_known)? == Waited::Quit {
            return Ok(false);
        }
        self.diagnose();
        self.give_up(|tried| match tried.seen.runs.last() {
            Some(run) if run.findings.video.is_some() || run.state == "recording" => None,
            Some(run) if !run.detail.is_empty() => Some(run.detail.clone()),
            _ => Some(format!("the camera has sent no picture within {} s", PATIENCE.as_secs())),
        })
    }

    /// Returns whether to go on.
    fn start_hub(&mut self) -> anyhow::Result<bool> {
        self.installation.start_hub(&working(&self.cameras))?;
        self.await_start(|installation| &installation.hub)?;
        let mut lacking: Vec<String> =
            working(&self.cameras).iter().map(|camera| camera.id().to_owned()).collect();
        let waited = self.wait(|this| {
            let hub = this.installation.hub.client()?;
            // The hub doesn't know a camera until the site has connected.
            lacking.retain(|camera| {
                !Footage { hub: &hub, camera, from: this.began.1 }.has_begun().unwrap_or(false)
            });
            Ok(lacking.is_empty())
        })?;
        let why = format!("no picture has reached the hub within {} s", PATIENCE.as_secs());
        let failure = |tried: &Tried| {
            let detail = tried.seen.runs.last().map(|run| run.detail.clone()).filter(|text| !text.is_empty());
            lacking.iter().any(|id| id == tried.camera.id()).then(|| detail.unwrap_or_else(|| why.clone()))
        };
        if waited == Waited::Quit || !self.give_up(failure)? {
            return Ok(false);
        }
        let took = *self.picture_at_hub.insert(self.began.0.elapsed());
        eprintln!("The site records, and the hub has the picture after {}. Watch it:", human::duration(took));
        Ok(true)
    }

    /// Stops recording the cameras that have a failure. Returns whether any are left.
    fn give_up(&mut self, failure: impl Fn(&Tried) -> Option<String>) -> anyhow::Result<bool> {
        let before = working(&self.cameras).len();
        for tried in self.cameras.iter_mut().filter(|tried| tried.seen.failure.is_none()) {
            tried.seen.failure = failure(tried);
            tried.seen.failure.iter().for_each(|why| eprintln!("{}: {}", tried.camera.id(), clean(why)));
        }
        let left = working(&self.cameras);
        if (1..before).contains(&left.len()) {
            self.installation.record(&left)?;
        }
        Ok(!left.is_empty())
    }

    fn take_over(&mut self) -> anyhow::Result<()> {
        let count = working(&self.cameras).len();
        if !is_standing_by(&self.explain()?, count) {
            eprintln!("Waiting until the hub stands by…");
        }
        // If it never does, the takeover fails, and the hub says why.
        if self.wait(|this| Ok(is_standing_by(&this.explain()?, count)))? == Waited::Quit {
            return Ok(());
        }
        self.diagnose();
        self.installation.site.kill();
        let killed = clock::wall();
        self.first_kill.get_or_insert(killed);
        eprintln!("The site's recorder was killed.");
        let mut gaps = vec![None; count];
        let waited = self.wait(|this| {
            let hub = this.installation.hub.client()?;
            for (camera, gap) in working(&this.cameras).iter().zip(&mut gaps).filter(|(_, gap)| gap.is_none())
            {
                *gap = Footage { hub: &hub, camera: camera.id(), from: this.began.1 }.gap_at(killed)?;
            }
            Ok(gaps.iter().all(Option::is_some))
        })?;
        let standby = self.explain()?.standby_cameras;
        let tried = self.cameras.iter_mut().filter(|tried| tried.seen.failure.is_none());
        for (Tried { camera, seen }, gap) in tried.zip(gaps) {
            let outcome = match (gap, &waited) {
                (None, Waited::Quit) => continue,
                (gap, _) => gap.ok_or_else(|| {
                    let detail =
                        standby.get(&format!("{SITE}/{}", camera.id())).and_then(|one| one.detail.clone());
                    detail.unwrap_or_else(|| format!("the hub has no picture after {} s", PATIENCE.as_secs()))
                }),
            };
            match &outcome {
                Ok(gap) => eprintln!(
                    "The hub records {} itself, after a gap of {}.",
                    camera.id(),
                    human::duration(*gap)
                ),
                Err(why) => eprintln!("The hub doesn't record {}: {}", camera.id(), clean(why)),
            }
            seen.takeovers.push(outcome);
        }
        Ok(())
    }

    fn hand_back(&mut self) -> anyhow::Result<()> {
        self.start_recorder()?;
        eprintln!("The site's recorder is starting…");
        let is_home = |this: &mut Self| Ok(matches!(this.explain()?.known.life, AuthorityState::Home));
        match self.wait(is_home)? {
            Waited::Done => eprintln!("The hub has handed the cameras back to the site."),
            Waited::TooLong => {
                eprintln!("The hub still records. The site's page in the browser says why.");
                self.cameras.iter_mut().for_each(|tried| tried.seen.stayed_at_hub = true);
            }
            Waited::Quit => {}
        }
        Ok(())
    }

    fn start_recorder(&mut self) -> anyhow::Result<()> {
        for tried in self.cameras.iter_mut().filter(|tried| tried.seen.failure.is_none()) {
            tried
                .seen
                .runs
                .push(RecordedStream { state: "connecting".to_owned(), ..RecordedStream::default() });
        }
        self.installation.record(&working(&self.cameras))
    }

    fn await_start(&mut self, daemon: fn(&Installation) -> &Daemon) -> anyhow::Result<()> {
        let waited = self.wait(|this| {
            let software = status(daemon(&this.installation)).ok().map(|status| match status {
                Status::Hub(hub) => hub.software,
                Status::Site(site) => site.software,
            });
            Ok(software.map(|software| this.software.push(software)).is_some())
        })?;
        match waited {
            Waited::TooLong => Err(daemon(&self.installation).failure("doesn't answer")),
            Waited::Done | Waited::Quit => Ok(()),
        }
    }

    fn await_switch(&mut self, end: Instant) -> anyhow::Result<Waited> {
        self.poll(end, IDLE_POLL, |this| Ok(this.controls.take_switch()))
    }

    fn wait(&mut self, is_done: impl FnMut(&mut Self) -> anyhow::Result<bool>) -> anyhow::Result<Waited> {
        self.poll(clock::now() + PATIENCE, POLL, is_done)
    }

    fn poll(
        &mut self,
        end: Instant,
        pause: Duration,
        mut is_done: impl FnMut(&mut Self) -> anyhow::Result<bool>,
    ) -> anyhow::Result<Waited> {
        while !self.controls.wants_quit() {
            self.observe()?;
            if is_done(self)? {
                return Ok(Waited::Done);
            }
            let Some(left) = end.checked_duration_since(clock::now()) else { return Ok(Waited::TooLong) };
            self.controls.pause(pause.min(left));
        }
        Ok(Waited::Quit)
    }

    /// Keeps what the recorder knows, which is lost when it is killed.
    fn observe(&mut self) -> anyhow::Result<()> {
        let Installation { site, hub, folder, .. } = &mut self.installation;
        site.check()?;
        hub.check()?;
        if folder.is_full() {
            eprintln!("The trial ends, since it has recorded {}.", human::bytes(folder.bytes_max));
            self.controls.quit();
        }
        // It doesn't answer while it starts.
        let Some(Ok(Status::Site(mut status))) = site.is_started().then(|| status(site)) else {
            return Ok(());
        };
        for Tried { camera, seen } in self.cameras.iter_mut().filter(|tried| tried.seen.failure.is_none()) {
            let stream = status.streams.remove(&format!("{}/main", camera.id()));
            if let Some((last, stream)) = seen.runs.last_mut().zip(stream) {
                *last = stream;
            }
        }
        Ok(())
    }

    /// Keeps the recorder's dialogues with the cameras. The report can do without them.
    fn diagnose(&mut self) {
        let site = &self.installation.site;
        let Some(Ok(site)) = site.is_started().then(|| site.client()) else { return };
        for Tried { camera, seen } in self.cameras.iter_mut().filter(|tried| tried.seen.failure.is_none()) {
            let path = format!("/sites/{SITE}/cameras/{}/diagnosis", camera.id());
            let Ok(answer) = site.get_typed::<CameraDiagnosis>("diagnosis", &path) else { continue };
            // A recorder that has just been started again knows less.
            if seen.diagnosis.is_none() || answer.value.streams.iter().any(|one| one.findings.video.is_some())
            {
                seen.diagnosis = Some(answer.value);
            }
        }
    }

    fn explain(&self) -> anyhow::Result<SiteExplanation> {
        Ok(self.installation.hub.client()?.get_typed("explanation", &format!("/sites/{SITE}/why"))?.value)
    }

    fn measure(&mut self) -> anyhow::Result<()> {
        if self.picture_at_hub.is_none() {
            return Ok(());
        }
        eprintln!("Counting the frames at the hub…");
        let (hub, end) = (self.installation.hub.client()?, clock::wall());
        for Tried { camera, seen } in self.cameras.iter_mut().filter(|tried| tried.seen.failure.is_none()) {
            let footage = Footage { hub: &hub, camera: camera.id(), from: self.began.1 };
            let verb = || format!("export {}", camera.id());
            seen.frames_at_hub = footage.count_frames(end).with_context(verb)?;
            // A gap would count as an interval between keyframes.
            seen.sample = footage
                .sample(self.first_kill.unwrap_or(end), camera.planned.onvif.is_some())
                .with_context(verb)?;
        }
        Ok(())
    }
}

fn working(cameras: &[Tried]) -> Vec<&Camera> {
    cameras.iter().filter(|tried| tried.seen.failure.is_none()).map(|tried| &tried.camera).collect()
}

fn status(daemon: &Daemon) -> anyhow::Result<Status> {
    Ok(daemon.client()?.get_typed("status", "/status")?.value)
}

/// Whether the site has its cameras, and the hub has tried each of them, with whatever result.
fn is_standing_by(site: &SiteExplanation, cameras: usize) -> bool {
    let is_well =
        site.verdict.as_ref().is_some_and(|verdict| matches!(verdict.telling.line, SiteVerdict::Well));
    let tried = site.protection.values().filter(|one| !matches!(one, StandbyReadiness::Untried));
    let is_home = matches!(site.known.life, AuthorityState::Home);
    is_well && is_home && site.known.placement.is_some() && tried.count() >= cameras
}
