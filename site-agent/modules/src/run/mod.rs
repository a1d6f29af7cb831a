//! The modules of one run of a recorder: which run, and on which stream.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use events::Detectors;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use wire::{LedgerId, StreamId};

use crate::settings::{Analysis, MODULES_MAX, MOTION, Module, ModuleStream};
use crate::supervisor::{Job, RunContext, supervise};

/// A stream that is being recorded.
pub struct AnalysedStream {
    pub ledger: LedgerId,
    pub detectors: Detectors,
    /// It is its camera's first.
    pub is_main: bool,
    pub rate_bps: u64,
}

/// Only [`RunningModules::stop`] waits. Dropping it stops the modules too.
pub struct RunningModules(Arc<Mutex<Run>>);

struct Run {
    context: RunContext,
    cameras: BTreeMap<String, Camera>,
    /// Follows the host's modules, from the first module on.
    follower: Option<JoinHandle<()>>,
}

#[derive(Default)]
struct Camera {
    analysis: Analysis,
    streams: BTreeMap<StreamId, AnalysedStream>,
    slots: BTreeMap<String, Slot>,
}

struct Slot {
    /// `None` while it is stopping.
    running: Option<(Job, watch::Sender<()>)>,
    task: JoinHandle<()>,
}

impl RunningModules {
    pub fn new(context: RunContext) -> Self {
        Self(Arc::new(Mutex::new(Run { context, cameras: BTreeMap::new(), follower: None })))
    }

    /// The stream is recorded from now on, or the `analysis` of its camera has changed. Needs a tokio runtime.
    pub fn set_stream(&self, analysis: &Analysis, stream: AnalysedStream) {
        let Run { context, cameras, follower } = &mut *self.0.lock();
        if follower.is_none() && analysis.names().next().is_some() {
            *follower = Some(tokio::spawn(follow(Arc::downgrade(&self.0), context.host.modules.subscribe())));
        }
        let camera = cameras.entry(stream.ledger.stream.camera().to_owned()).or_default();
        camera.analysis.clone_from(analysis);
        camera.streams.insert(stream.ledger.stream.clone(), stream);
        camera.adjust(context);
    }

    /// Its modules move to another stream of the camera, or stop.
    pub fn remove_stream(&self, stream: &StreamId) {
        let Run { context, cameras, .. } = &mut *self.0.lock();
        if let Some(camera) = cameras.get_mut(stream.camera()) {
            camera.streams.remove(stream);
            camera.adjust(context);
        }
    }

    /// Waits until the events of all modules are committed, including those that were stopped before.
    pub async fn stop(self) {
        let cameras = std::mem::take(&mut self.0.lock().cameras);
        let slots = cameras.into_values().flat_map(|camera| camera.slots.into_values());
        for task in slots.map(|slot| slot.task).collect::<Vec<_>>() {
            let _ = task.await; // a task that panicked has nothing left to commit
        }
    }
}

impl Drop for Run {
    fn drop(&mut self) {
        self.follower.iter().for_each(JoinHandle::abort);
    }
}

async fn follow(run: Weak<Mutex<Run>>, mut modules: watch::Receiver<Vec<Module>>) {
    while let (Ok(()), Some(run)) = (modules.changed().await, run.upgrade()) {
        let Run { context, cameras, .. } = &mut *run.lock();
        cameras.values_mut().for_each(|camera| camera.adjust(context));
    }
}

impl Camera {
    fn adjust(&mut self, context: &RunContext) {
        let names = self.analysis.names().take(MODULES_MAX + 1);
        let wanted: BTreeMap<_, _> =
            names.filter_map(|name| Some((name.to_owned(), self.job(name, context)?))).collect();
        for (name, slot) in &mut self.slots {
            slot.running.take_if(|(job, _)| wanted.get(name).is_none_or(|(wanted, _)| wanted != job));
        }
        self.slots.retain(|_, slot| !slot.task.is_finished());
        for (name, (job, detectors)) in wanted {
            if self.slots.get(&name).is_some_and(|slot| slot.running.is_some()) {
                continue;
            }
            let (earlier, (running, stop)) = (self.slots.remove(&name), watch::channel(()));
            let supervising = supervise(context.clone(), job.clone(), detectors, stop);
            let task = tokio::spawn(async move {
                // It goes on with the last state of the earlier one, and with later video.
                if let Some(earlier) = earlier {
                    let _ = earlier.task.await;
                }
                supervising.await;
            });
            self.slots.insert(name, Slot { running: Some((job, running)), task });
        }
    }

    /// `None` if no stream is recorded.
    fn job(&self, name: &str, context: &RunContext) -> Option<(Job, Detectors)> {
        // Which other cameras it looks at is no reason to restart.
        let module = context.host.declared(name).map(|module| Module { cameras: None, ..module });
        let streams = self.streams.values();
        let stream = match module.as_ref().map(|module| module.stream).unwrap_or_default() {
            ModuleStream::Sub => streams.min_by_key(|stream| (stream.is_main, stream.rate_bps)),
            ModuleStream::Main => streams.max_by_key(|stream| (stream.is_main, stream.rate_bps)),
        }?;
        let motion = self.analysis.motion.clone().filter(|_| name == MOTION);
        Some((
            Job { name: name.to_owned(), module, motion, ledger: stream.ledger.clone() },
            stream.detectors.clone(),
        ))
    }
}
