//! Keeps one module running on one stream.

use std::sync::Arc;
use std::time::Duration;

use api::events::{DetectorState, EventSource};
use archive::Archive;
use archive::live::LiveSegments;
use events::{Detectors, EventWriter};
use sandbox::{Limits, Program};
use tokio::sync::watch;
use wire::{LedgerId, SiteId, UnixMicros, clock};

use crate::feed::Fragment;
use crate::health::Activity;
use crate::host::ModuleHost;
use crate::process::{Launch, Process, last_line};
use crate::relief::{KeptVideo, SAME_KEYFRAME};
use crate::reporter::Reporter;
use crate::settings::{MOTION, Module};
use crate::source::Source;
use crate::states::{Claim, StateKey};

/// How often to look whether a missing program has been installed, and to renew the status while there is no video.
const RECHECK: Duration = Duration::from_secs(5);
/// There is no video after this long without a fragment, or after three fragments if those are longer.
const SILENCE_MIN: Duration = Duration::from_secs(5);
/// How long a standby's module goes on to the next keyframe, at which the site's can begin.
const LAST_PICTURES_MAX: Duration = Duration::from_secs(6);

/// A run of a recorder, at the site or on a standby.
#[derive(Clone)]
pub struct RunContext {
    pub site: SiteId,
    pub archive: Archive,
    pub live: Arc<LiveSegments>,
    pub host: ModuleHost,
    /// The maximum length of a fragment.
    pub fragment: Duration,
    pub is_standby: bool,
}

/// If any of it changes, the module restarts.
#[derive(Clone, PartialEq)]
pub(crate) struct Job {
    pub(crate) name: String,
    /// `None` if this machine lacks it.
    pub(crate) module: Option<Module>,
    pub(crate) motion: Option<motion::Settings>,
    pub(crate) ledger: LedgerId,
}

/// Its sender is dropped to stop the module.
pub(crate) type Stop = watch::Receiver<()>;

struct Supervisor {
    context: RunContext,
    job: Job,
    stop: Stop,
    source: Source,
    claim: Claim,
    reporter: Reporter,
    /// The standby's last picture from which it has gone on already.
    followed: Option<UnixMicros>,
}

enum Ending {
    Stopped,
    /// With the first fragment for the next process, if that has arrived.
    Restart(Option<Fragment>),
    Failed(String),
}

/// When it returns, the module's events are committed and its state is saved.
pub(crate) async fn supervise(context: RunContext, job: Job, detectors: Detectors, stop: Stop) {
    let RunContext { site, archive, live, host, is_standby, .. } = context.clone();
    let key = StateKey {
        site: site.clone(),
        camera: job.ledger.stream.camera().to_owned(),
        module: job.name.clone(),
    };
    let source = EventSource::Module(job.name.clone());
    let writer = EventWriter::new(archive, job.ledger.clone(), source.clone());
    let mut supervisor = Supervisor {
        source: Source::new(live, &site, job.ledger.clone()),
        claim: host.states().claim(key.clone(), is_standby.then(clock::wall)),
        reporter: Reporter::new(writer, source, detectors, host.metrics.add(key)),
        followed: None,
        context,
        job,
        stop,
    };
    supervisor.run().await;
    supervisor.reporter.close().await;
    if let Err(error) = host.states().save().await {
        tracing::error!(%site, %error, "can't save the state of a module");
    }
}

impl Supervisor {
    /// Until it is stopped. Every fragment is taken from the source once, so no process gets what another has had.
    async fn run(&mut self) -> Option<()> {
        let mut next = None;
        while self.stop.has_changed().is_ok() {
            let module = match self.context.host.runnable(&self.job.name) {
                Ok(module) => module,
                Err(why) => {
                    self.reporter.set(DetectorState::Failing, why);
                    next = None;
                    self.skip_video(RECHECK).await?;
                    continue;
                }
            };
            let first = match next.take().filter(Fragment::is_key) {
                Some(first) => first,
                None => self.keyframe().await?,
            };
            // A standby may have handed back before the first fragment was complete.
            if self.is_held() || self.watched_by_standby() != self.followed {
                self.wait_for_standby(first).await?;
                continue;
            }
            let began = clock::now();
            match self.run_process(&module, first).await {
                Ending::Stopped => break,
                Ending::Restart(first) => next = first,
                Ending::Failed(why) => {
                    let delay = self.reporter.fail(why, clock::now().saturating_duration_since(began));
                    self.skip_video(delay).await?;
                }
            }
        }
        None
    }

    /// `None` if it is stopped meanwhile.
    async fn keyframe(&mut self) -> Option<Fragment> {
        let mut activity = Activity::Starting;
        loop {
            self.reporter.show(activity);
            tokio::select! {
                biased;
                _ = self.stop.changed() => return None,
                fragment = self.source.next() => if fragment.is_key() {
                    return Some(fragment);
                },
                () = tokio::time::sleep(RECHECK) => activity = Activity::NoVideo,
            }
        }
    }

    fn is_held(&self) -> bool {
        !self.context.is_standby
            && self.context.host.relief().held().borrow().contains(self.job.ledger.stream.camera())
    }

    fn watched_by_standby(&self) -> Option<UnixMicros> {
        let RunContext { host, site, is_standby, .. } = &self.context;
        host.relief().watched_until(site, self.job.ledger.stream.camera()).filter(|_| !is_standby)
    }

    /// Likewise. What the standby hasn't seen of the video in the meantime goes back to the source.
    async fn wait_for_standby(&mut self, first: Fragment) -> Option<()> {
        let (relief, camera) = (self.context.host.relief(), self.job.ledger.stream.camera());
        let (mut held, mut kept) = (relief.held(), KeptVideo::default());
        kept.push(first);
        self.reporter.show(Activity::Starting);
        while held.borrow_and_update().contains(camera) {
            tokio::select! {
                _ = self.stop.changed() => return None,
                _ = held.changed() => {} // never fails: the sender exists
                fragment = self.source.next() => kept.push(fragment),
            }
        }
        // A standby whose clock is ahead must not keep the module waiting.
        let latest = clock::wall() + SAME_KEYFRAME;
        self.followed = self.watched_by_standby();
        let watched_until = self.followed.map(|until| until.min(latest));
        if let Some(until) = watched_until {
            self.reporter.follow_standby(until - SAME_KEYFRAME);
            while !kept.reaches(until) {
                tokio::select! {
                    _ = self.stop.changed() => return None,
                    fragment = self.source.next() => kept.push(fragment),
                }
            }
        }
        let mut unseen = kept.after(watched_until);
        unseen.append(&mut self.source.unused);
        self.source.unused = unseen;
        Some(())
    }

    /// Likewise.
    async fn skip_video(&mut self, period: Duration) -> Option<()> {
        let mut over = std::pin::pin!(tokio::time::sleep(period));
        loop {
            tokio::select! {
                _ = self.stop.changed() => return None,
                _ = self.source.next() => {}
                () = &mut over => return Some(()),
            }
        }
    }

    async fn run_process(&mut self, module: &Module, first: Fragment) -> Ending {
        let silence_max = SILENCE_MIN.max(3 * self.context.fragment);
        let mut watched_until = first.end();
        let launch = Launch { program: self.program(module), first, timeout: module.timeout, silence_max };
        let (site, stream, name) = (&self.context.site, &self.job.ledger.stream, &self.job.name);
        let mut process = match Process::start(launch, &mut self.reporter, &self.claim).await {
            Ok(process) => process,
            Err(error) => {
                tracing::warn!(%site, %stream, module = name, %error, "can't start a module");
                return Ending::Failed(format!("{} can't be started: {error}", module.program.display()));
            }
        };
        tracing::debug!(%site, %stream, module = name, "a module has started");
        let held = self.context.host.relief().held();
        let is_held = || !self.context.is_standby && held.borrow().contains(stream.camera());
        // The built-in module judges whole seconds of its video, and a second across a pause would have one time for both sides.
        let ends_with_video = name == MOTION;
        let (mut stopping_since, mut given) = (None, clock::now());
        let ending = loop {
            // If the recording has ended, no keyframe follows.
            let stop_at = stopping_since
                .map(|since| (given + 2 * self.context.fragment).min(since + LAST_PICTURES_MAX));
            tokio::select! {
                _ = self.stop.changed(), if stop_at.is_none() => match self.context.is_standby {
                    true => stopping_since = Some(clock::now()),
                    false => break Ending::Stopped,
                },
                () = tokio::time::sleep_until(stop_at.unwrap_or(given).into()), if stop_at.is_some() => break Ending::Stopped,
                () = self.claim.replaced() => break Ending::Restart(None),
                fragment = self.source.next() => match process.fits(&fragment) && !is_held() {
                    true if stop_at.is_some() && fragment.is_key() => {
                        watched_until = fragment.start;
                        break Ending::Stopped;
                    }
                    true => {
                        given = clock::now();
                        watched_until = fragment.end();
                        process.give(fragment);
                    }
                    false => break Ending::Restart(Some(fragment)),
                },
                () = tokio::time::sleep_until((given + silence_max).into()), if ends_with_video => break Ending::Restart(None),
                stepped = process.step() => if let Err(why) = stepped {
                    break Ending::Failed(why);
                },
            }
        };
        if self.context.is_standby {
            self.context.host.relief().set_watched_until(site, stream.camera(), watched_until);
        }
        let Ending::Failed(why) = ending else {
            process.finish().await;
            process.end().await;
            return ending;
        };
        let errors = process.end().await;
        tracing::warn!(%site, %stream, module = name, why, ?errors, "a module has failed, and will be started again");
        Ending::Failed(match last_line(&errors) {
            Some(line) => format!("it {why}{}{line}", api::support::MODULE_OUTPUT),
            None => format!("it {why}"),
        })
    }

    fn program(&self, module: &Module) -> Program {
        let (site, camera) = (self.context.site.to_string(), self.job.ledger.stream.camera().to_owned());
        let mut environment = vec![("HOLDFAST_SITE", site), ("HOLDFAST_CAMERA", camera)];
        environment.extend(self.claim.begin().map(|state| ("HOLDFAST_STATE", state.to_string())));
        let settings = self.job.motion.as_ref().and_then(|settings| serde_json::to_string(settings).ok());
        environment.extend(settings.map(|settings| ("HOLDFAST_MOTION", settings)));
        Program {
            path: module.program.clone(),
            arguments: module.arguments.clone(),
            environment,
            read: module.read.clone(),
            has_scratch: module.name != MOTION,
            limits: Limits { memory_bytes: module.memory_bytes, cpu_percent: module.cpu_percent },
        }
    }
}
