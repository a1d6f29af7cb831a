//! Polls files and processes four times a second, and every source about once a second, until stopped.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::ensure;
use parking_lot::Mutex;
use testbed::rig::wait_until;

use super::answers::Hub;
use super::files::{Files, ObservedSite, WatchedArchive};
use super::history::{Answer, History, Recorder, Source};

const LOOK_EVERY: Duration = Duration::from_millis(250);
const ASK_EVERY: Duration = Duration::from_secs(1);

/// Observes until it is dropped.
pub struct Observer {
    shared: Arc<Shared>,
    threads: Vec<JoinHandle<()>>,
}

struct Shared {
    began: Instant,
    sites: Vec<ObservedSite>,
    over: AtomicBool,
    /// When the latest complete round of questions began.
    asked: Mutex<Duration>,
    cameras: Mutex<BTreeMap<String, History>>,
    /// Running sites that the hub can't hear, because their link is cut or they are refused.
    cut_off: Mutex<BTreeSet<String>>,
    /// An error in the observer itself.
    failed: Mutex<Option<String>>,
}

impl Observer {
    /// `vaults` must include those of all potential standby nodes.
    pub fn start(hub: Hub, sites: Vec<ObservedSite>, vaults: Vec<WatchedArchive>) -> Self {
        let shared = Arc::new(Shared {
            began: wire::clock::now(),
            asked: Mutex::default(),
            cameras: Mutex::default(),
            cut_off: Mutex::default(),
            failed: Mutex::default(),
            over: AtomicBool::new(false),
            sites,
        });
        let (looking, asking) = (shared.clone(), shared.clone());
        let files = shared.sites.iter().map(|site| (Some(site.id.clone()), Files::new(site.home.clone())));
        let mut files: Vec<_> =
            files.chain(vaults.into_iter().map(|vault| (None, Files::new(vault)))).collect();
        let threads = vec![
            std::thread::spawn(move || looking.repeat(LOOK_EVERY, |shared| shared.look(&mut files))),
            std::thread::spawn(move || asking.repeat(ASK_EVERY, |shared| shared.ask(&hub))),
        ];
        Self { shared, threads }
    }

    /// Sets whether the site is cut off from the hub while its recorder runs.
    pub fn set_cut_off(&self, site: &str, is_cut_off: bool) {
        let mut cut_off = self.shared.cut_off.lock();
        match is_cut_off {
            true => drop(cut_off.insert(site.to_owned())),
            false => drop(cut_off.remove(site)),
        }
    }

    /// Waits until every source has been asked anew. On a busy machine the latest answers are seconds old.
    pub fn await_answers(&self, patience: Duration) -> anyhow::Result<()> {
        let since = self.shared.began.elapsed();
        wait_until("every source has answered", patience, || Ok(*self.shared.asked.lock() >= since)).map(drop)
    }

    /// A camera's actual recorders, and each source's latest answer.
    pub fn now(&self, camera: &str) -> (Vec<Recorder>, BTreeMap<Source, Answer>) {
        let now = self.shared.began.elapsed();
        let cameras = self.shared.cameras.lock();
        cameras.get(camera).map(|known| (known.recorders(now), known.latest_answers())).unwrap_or_default()
    }

    /// Checks that every answer so far was true when given or in the preceding 10 s, unless it is `excused`.
    pub fn check(&self, excused: impl Fn(&str, Source, Answer) -> bool) -> anyhow::Result<()> {
        if let Some(failed) = self.shared.failed.lock().as_ref() {
            anyhow::bail!("observing failed: {failed}");
        }
        let now = self.shared.began.elapsed();
        let cameras = self.shared.cameras.lock();
        let untrue = cameras.iter().flat_map(|(camera, history)| {
            history.wrong_answers(now).into_iter().map(move |one| (camera, one))
        });
        let untrue = untrue.filter(|(camera, one)| !excused(camera, one.source, one.answer));
        let untrue = untrue.map(|(camera, one)| format!("{camera}: {one}"));
        let untrue: Vec<_> = untrue.collect();
        ensure!(untrue.is_empty(), "{} answers were untrue:\n{}", untrue.len(), untrue.join("\n"));
        Ok(())
    }
}

impl Drop for Observer {
    fn drop(&mut self) {
        self.shared.over.store(true, Ordering::Relaxed);
        for thread in self.threads.drain(..) {
            let _ = thread.join(); // a panic has already been printed
        }
    }
}

impl Shared {
    fn repeat(&self, every: Duration, mut act: impl FnMut(&Self) -> anyhow::Result<()>) {
        while !self.over.load(Ordering::Relaxed) {
            let began = wire::clock::now();
            if let Err(error) = act(self) {
                self.failed.lock().get_or_insert_with(|| format!("{error:#}"));
                return;
            }
            std::thread::sleep(every.saturating_sub(began.elapsed()));
        }
    }

    fn look(&self, files: &mut [(Option<String>, Files)]) -> anyhow::Result<()> {
        let mut deaf = BTreeSet::new();
        for (site, files) in files {
            let grown = files.grown()?;
            let at = self.began.elapsed();
            let mut cameras = self.cameras.lock();
            for camera in grown {
                cameras.entry(camera).or_default().note_growth(at, files.watched.recorder);
            }
            drop(cameras);
            if let Some(site) = site.as_ref().filter(|_| !files.runs().unwrap_or(false)) {
                deaf.insert(site.clone());
            }
        }
        deaf.extend(self.cut_off.lock().iter().cloned());
        let at = self.began.elapsed();
        let mut cameras = self.cameras.lock();
        for site in self.sites.iter().filter(|site| deaf.contains(&site.id)) {
            for camera in &site.cameras {
                cameras.entry(camera.clone()).or_default().note_unreachable(at);
            }
        }
        Ok(())
    }

    /// An unreachable hub, such as one that is restarting, yields no answers.
    fn ask(&self, hub: &Hub) -> anyhow::Result<()> {
        let began = self.began.elapsed();
        for source in Source::ALL {
            let at = self.began.elapsed();
            for (camera, answer) in hub.ask(source, &self.sites)? {
                self.cameras.lock().entry(camera).or_default().add_answer(at, source, answer);
            }
        }
        *self.asked.lock() = began;
        Ok(())
    }
}
