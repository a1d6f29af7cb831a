//! Three real nodes with light sites, and what can happen to them.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use serde::Serialize;
use serde_json::{Value, json};
use testbed::rig::{Daemon, eventually, wait_until};
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinHandle;
use wire::UnixMicros;
use wire::clock::{now, wall};

use super::cameras;
use super::site::{CatchUp, LightSite};
use crate::fleet::site::{Hub, Site};
use crate::latency::Latency;
use crate::loopback::Installation;

/// As an agent's.
const BEAT: Duration = Duration::from_millis(500);
const NO_STANDBY: &str = "NOT protected: the site has no standby";
const TAKEOVER_LOGGED: &str = "standby has taken over from the site's recorder";
const JOINS_PER_S: u32 = 40;
pub(super) const PATIENCE: Duration = Duration::from_secs(180);
/// A hub that stays overloaded waits up to five minutes for a silent recorder.
pub(super) const TAKEOVER_PATIENCE: Duration = Duration::from_secs(330);
/// A status of thousands of sites is too much work to be asked for more often.
const STATUS_PAUSE: Duration = Duration::from_secs(2);
/// Every recorder dies so long after a fragment, which is the average. Chance would hide the differences between hubs.
const DEATH_AFTER_FRAGMENT: Duration = Duration::from_millis(500);
/// Nobody asks the hub anything for this long after recorders have died, so as not to slow it down.
const UNDISTURBED: Duration = Duration::from_secs(6);
/// No session outlives a longer cut, so none has to be told what is recorded during it.
const ENDS_SESSIONS: Duration = Duration::from_secs(15);
/// Until then, a status may still have what the cameras did while their lines were cut.
const FIRST_ANSWERS: Duration = Duration::from_secs(6);

pub(super) struct Fleet<'a> {
    pub(super) installation: &'a Installation,
    sites: Vec<(Arc<LightSite>, JoinHandle<()>)>,
    hubs: Arc<[Hub]>,
    camera_server: SocketAddr,
    cameras_each: usize,
    kbit: u32,
    /// How many sites the nodes were told that they can watch.
    watched: Option<usize>,
    /// The sites before this one are dead.
    living_from: usize,
    /// One thread for all sites.
    runtime: Runtime,
    /// Another for all cameras, whose answers must not wait for the recorders' handshakes.
    camera_runtime: Runtime,
}

#[derive(Clone, Copy, Serialize)]
pub(super) struct Takeover {
    /// From the recorder's last fragment to the standby's first frame.
    pub(super) gap_s: f64,
    /// From its death until the standby had authority.
    pub(super) decided_s: f64,
}

/// How recorders die.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Deaths {
    /// Their processes end, which closes their connections.
    Killed,
    /// Every second one only falls silent, as when it hangs or loses its power.
    HalfSilent,
}

/// In seconds after the lines were back, for each site.
pub(super) struct Return {
    pub(super) live_s: Vec<f64>,
    pub(super) backlog_s: Vec<f64>,
    pub(super) said: Said,
}

/// By the statuses after the lines were back.
#[derive(Default)]
pub(super) struct Said {
    pub(super) is_overload_named: bool,
    /// The most that one status called silent, although they answered again.
    pub(super) cameras_blamed: usize,
}

impl<'a> Fleet<'a> {
    /// Starts the nodes, with shared room for `at_once` failures. No site has joined yet.
    pub(super) fn start(
        installation: &'a Installation,
        (at_once, watched): (usize, Option<usize>),
        cameras_each: usize,
        kbit: u32,
    ) -> anyhow::Result<Self> {
        // One site may take half of a node's streams.
        let streams = at_once.max(2) * cameras_each;
        let room = [("SITES_AT_ONCE", at_once), ("STREAMS_MAX", streams), ("RATE_MBIT_MAX", streams)];
        let settings = room.into_iter().chain(watched.map(|sites| ("SITES_MAX", sites)));
        installation.start_nodes(&Vec::from_iter(
            settings.map(|(key, value)| format!("HOLDFAST__STANDBY__{key}={value}")),
        ))?;
        let (runtime, camera_runtime) = (preferred_thread()?, preferred_thread()?);
        let clip = cameras::encode_clip()?;
        let camera_server = camera_runtime.block_on(async { cameras::start(clip) })?;
        let node = |address| Hub {
            address,
            quic: runtime.handle().clone().into(),
            counts: Arc::default(),
            bare: false,
        };
        let hubs = installation.addresses().map(node).collect();
        Ok(Self {
            installation,
            sites: Vec::new(),
            hubs,
            camera_server,
            cameras_each,
            kbit,
            watched,
            living_from: 0,
            runtime,
            camera_runtime,
        })
    }

    /// Lets further sites join, until there are `count`.
    pub(super) fn join_until(&mut self, count: usize) -> anyhow::Result<()> {
        eprintln!("{count} sites join");
        let all = &self.installation.sites;
        let joining =
            all.get(self.sites.len()..count).with_context(|| format!("--sites must be at least {count}"))?;
        let began = now();
        for (turn, installed) in (0..).zip(joining) {
            // The odd millisecond spreads their fragments and heartbeats.
            std::thread::sleep(
                (began + Duration::from_millis(1007) * turn / JOINS_PER_S).saturating_duration_since(now()),
            );
            let site = Site::new(installed.id.clone(), &installed.folder, self.cameras_each, BEAT)?
                .with_standby(self.camera_server);
            let site =
                Arc::new(LightSite::new(site, u32::try_from(self.sites.len())?, self.hubs.len(), self.kbit)?);
            self.sites.push((site.clone(), self.runtime.spawn(site.run(self.hubs.clone()))));
        }
        Ok(())
    }

    /// Those of the dead sites too, in the order in which they die.
    pub(super) fn site_names(&self) -> impl Iterator<Item = &str> {
        self.sites.iter().map(|(site, _)| site.site.id.as_str())
    }

    /// How often the running nodes have logged `message` about each site, in the order of [`Self::site_names`].
    pub(super) fn logged(&self, message: &str) -> anyhow::Result<Vec<usize>> {
        let mut lines = Vec::new();
        for node in self.nodes() {
            let log = std::fs::read_to_string(&node.log).context("read a node's log")?;
            lines.extend(log.lines().filter(|line| line.contains(message)).map(str::to_owned));
        }
        let of_site = |site: &str| lines.iter().filter(|line| line.contains(site)).count();
        Ok(self.site_names().map(of_site).collect())
    }

    /// What the living sites record.
    pub(super) fn bytes_per_s(&self) -> f64 {
        self.living().flat_map(|site| &site.recordings).map(|one| one.lock().bytes_per_s()).sum()
    }

    /// How many sites the nodes must call unprotected.
    fn unwatched(&self) -> usize {
        self.watched.map_or(0, |watched| self.sites.len().saturating_sub(watched))
    }

    fn living(&self) -> impl Iterator<Item = &LightSite> {
        self.sites[self.living_from..].iter().map(|(site, _)| &**site)
    }

    pub(super) fn nodes(&self) -> impl Iterator<Item = &Daemon> {
        self.installation.nodes().filter(|node| node.is_running())
    }

    pub(super) fn pin_nodes(&self, cores: &str) -> anyhow::Result<()> {
        self.nodes().try_for_each(|node| super::cores::pin(node.process_id()?, cores))
    }

    fn node(&self) -> anyhow::Result<&Daemon> {
        self.nodes().next().context("no node runs")
    }

    /// Waits until every node says that each living site is recorded at home and protected, and each dead one by a standby.
    pub(super) fn await_protection(&self) -> anyhow::Result<Duration> {
        self.await_protection_for(PATIENCE)
    }

    pub(super) fn await_protection_for(&self, patience: Duration) -> anyhow::Result<Duration> {
        let began = now();
        for node in self.nodes() {
            eventually("every site is protected", patience, || {
                let reasons = self.unprotected(&node.get("/status")?);
                if !reasons.is_empty() {
                    std::thread::sleep(STATUS_PAUSE);
                }
                ensure!(reasons.is_empty(), "{} says: {reasons:?}", node.name);
                Ok(())
            })?;
        }
        Ok(began.elapsed())
    }

    /// Makes the sites that the hub calls protected the next to die. On a busy hub, they aren't the first that have joined.
    pub(super) fn put_protected_first(&mut self) -> anyhow::Result<()> {
        let status = self.node()?.get("/status")?;
        let is_protected = |site: &LightSite| {
            status["standby_cameras"][format!("{}/camera-1", site.site.id)]["protected"] == true
        };
        self.sites[self.living_from..].sort_by_cached_key(|(site, _)| !is_protected(site));
        Ok(())
    }

    /// Waits until a standby watches each camera, whether or not it has tried the camera's stream yet.
    pub(super) fn await_standbys(&self) -> anyhow::Result<Duration> {
        let began = now();
        eventually("every site has a standby", PATIENCE, || {
            std::thread::sleep(STATUS_PAUSE);
            let status = self.node()?.get("/status")?;
            let lacks = |site: &&str| {
                let camera = |number| &status["standby_cameras"][format!("{site}/camera-{number}")];
                (1..=self.cameras_each).map(camera).any(Value::is_null)
            };
            let lacking = Vec::from_iter(self.site_names().filter(lacks));
            let Some(first) = lacking.first() else { return Ok(began.elapsed()) };
            let why = self.node()?.get(&format!("/sites/{first}/why"))?;
            bail!(
                "{} have none. The problems are {}, and of {first} the hub says {why}",
                lacking.len(),
                status["problems"]
            )
        })
    }

    /// The same as [`Self::await_protection`], once no site counts on a node that is dead any more.
    pub(super) fn await_standbys_elsewhere(&self) -> anyhow::Result<Duration> {
        let began = now();
        wait_until("no standby is on the dead node", PATIENCE, || {
            std::thread::sleep(STATUS_PAUSE);
            let hosts = self.node()?.get("/plan?lose=0")?["hosts"].take();
            let is_free = |node: &Daemon| {
                ["reserved", "at_work"].iter().all(|load| hosts[&node.name][load]["streams"] == 0)
            };
            Ok(self.installation.nodes().filter(|node| !node.is_running()).all(is_free))
        })?;
        self.await_protection().map(|_| began.elapsed())
    }

    /// How many sites there are for each reason, apart from those beyond what the nodes can watch.
    fn unprotected(&self, status: &Value) -> BTreeMap<String, usize> {
        let mut reasons = BTreeMap::new();
        for (at, (site, _)) in self.sites.iter().enumerate() {
            let name = site.site.id.as_str();
            let of_camera = |number| &status["standby_cameras"][format!("{name}/camera-{number}")];
            let unprotected =
                (1..=site.recordings.len()).map(of_camera).find(|standby| standby["protected"] != true);
            let is_taken_over = !status["recording"][name]["authority_at_standby"].is_null();
            let reason = match (at < self.living_from, is_taken_over, unprotected) {
                (true, false, _) => "dead, and not taken over".to_owned(),
                // It is counted by itself, and would end only after the time for a failback.
                (false, true, _) => continue,
                (_, _, Some(standby)) => standby["description"].to_string(),
                _ => continue,
            };
            *reasons.entry(reason).or_default() += 1;
        }
        let without_standby: &mut usize = reasons.entry(json!(NO_STANDBY).to_string()).or_default();
        *without_standby = without_standby.abs_diff(self.unwatched());
        reasons.retain(|_, sites| *sites > 0);
        reasons
    }

    pub(super) fn time_command(&self) -> anyhow::Result<Latency> {
        eventually("a busy hub keeps its leader", PATIENCE, || {
            Latency::of_command(self.node()?, self.sites[0].0.site.id.as_str())
        })
    }

    /// Gives every second of the next `count` sites a high priority.
    pub(super) fn favour_every_second(&self, count: usize) -> anyhow::Result<()> {
        let client = self.node()?.client()?;
        self.living().take(count).step_by(2).try_for_each(|site| {
            let (path, body) =
                (format!("/sites/{}/settings", site.site.id), json!({ "settings": { "priority": 200 } }));
            eventually("a busy hub takes a priority", PATIENCE, || client.put(&path, &body).map(drop))
        })
    }

    /// Kills the recorders of the next `count` sites within a second.
    pub(super) fn kill(&mut self, count: usize) -> anyhow::Result<Vec<Takeover>> {
        self.end_recorders((count, Deaths::Killed), TAKEOVER_PATIENCE, |_| Ok(()))
    }

    /// Ends the recorders of the next `count` sites within a second, and waits for each site's standby to record.
    /// `once_decided` is called when all have lost their authority, before the nodes are asked about each.
    pub(super) fn end_recorders(
        &mut self,
        (count, deaths): (usize, Deaths),
        patience: Duration,
        once_decided: impl FnOnce(&Self) -> anyhow::Result<()>,
    ) -> anyhow::Result<Vec<Takeover>> {
        let doomed =
            self.sites.get(self.living_from..self.living_from + count).context("too few sites are left")?;
        let death = |(at, (site, task)): (usize, &(Arc<LightSite>, JoinHandle<()>))| {
            let is_silent = deaths == Deaths::HalfSilent && at % 2 == 1;
            let (site, task) = (site.clone(), task.abort_handle());
            self.runtime.spawn(async move {
                let since = wall().since(site.first().durable_until(now()));
                let second = Duration::from_secs(u64::from(since > DEATH_AFTER_FRAGMENT));
                tokio::time::sleep((DEATH_AFTER_FRAGMENT + second).saturating_sub(since)).await;
                if is_silent {
                    site.freeze();
                } else {
                    task.abort();
                }
                (site.first().durable_until(now()), wall())
            })
        };
        let times =
            self.runtime.block_on(futures::future::try_join_all(doomed.iter().enumerate().map(death)))?;
        std::thread::sleep(UNDISTURBED);
        eventually("all dead recorders have lost their authority", patience, || {
            // A node that has hardly time to watch may not answer its API for minutes.
            let takeovers = self.logged(TAKEOVER_LOGGED)?;
            let waiting = takeovers[self.living_from..][..count].iter().filter(|times| **times == 0).count();
            if waiting > 0 {
                std::thread::sleep(STATUS_PAUSE);
            }
            ensure!(waiting == 0, "{waiting} still have it");
            Ok(())
        })?;
        once_decided(self)?;
        let takeover = |((site, _), (durable, died)): (&(Arc<LightSite>, _), _)| {
            let what = format!("a standby records {}", site.site.id);
            eventually(&what, patience, || self.takeover_of(site, durable, died))
        };
        let takeovers = doomed.iter().zip(times).map(takeover).collect();
        self.living_from += count;
        takeovers
    }

    fn takeover_of(
        &self,
        site: &LightSite,
        durable: UnixMicros,
        died: UnixMicros,
    ) -> anyhow::Result<Takeover> {
        let (node, path) = (self.node()?, format!("/sites/{}", site.site.id));
        let known = node.get(&format!("{path}/why"))?["known"].take();
        ensure!(known["life"]["Standby"]["mode"] == "Recording", "its authority is {}", known["life"]);
        let decided = UnixMicros(
            known["why"]["stamped"].as_i64().with_context(|| format!("no time in {}", known["why"]))?,
        );
        let range = format!("from={}&to={}", died.0, wall().0);
        let coverage = node.get(&format!("{path}/cameras/camera-1/coverage?{range}"))?;
        let mut spans = coverage["spans"].as_array().into_iter().flatten();
        let first = spans.find(|span| span["state"] == "recorded" || span["state"] == "tail");
        let first = first
            .and_then(|span| span["from_us"].as_i64())
            .with_context(|| format!("no footage: {coverage}"))?;
        Ok(Takeover {
            gap_s: UnixMicros(first).since(durable).as_secs_f64(),
            decided_s: decided.since(died).as_secs_f64(),
        })
    }

    /// Neither sites nor cameras answer for `length`, and no connection is closed. Returns when they did again.
    pub(super) fn cut_lines(&self, length: Duration) -> anyhow::Result<std::time::Instant> {
        let sites: Vec<_> = self.sites[self.living_from..].iter().map(|(site, _)| site.clone()).collect();
        self.camera_runtime.spawn(async move { std::thread::sleep(length) });
        let cut = self.runtime.spawn(async move {
            let until = now() + length;
            // If the sites made up for the whole cut at its end, their one thread would send no heartbeat for seconds.
            while length > ENDS_SESSIONS && now() + BEAT < until {
                let mut recordings = sites.iter().flat_map(|site| &site.recordings);
                recordings.try_for_each(|recording| recording.lock().catch_up(None))?;
                std::thread::sleep(BEAT);
            }
            std::thread::sleep(until.saturating_duration_since(now()));
            for site in sites {
                let segments = site.first().segments_due();
                *site.catching_up.lock() = CatchUp { segments, ..CatchUp::default() };
            }
            Ok(now())
        });
        self.runtime.block_on(cut)?
    }

    /// Adds what the next status says. A node that is too busy to answer says nothing false.
    pub(super) fn listen(&self, said: &mut Said, back: std::time::Instant) -> anyhow::Result<()> {
        std::thread::sleep(STATUS_PAUSE);
        let is_current = back.elapsed() > FIRST_ANSWERS;
        if let Ok(status) = self.node()?.get("/status") {
            said.is_overload_named |= status["problems"].to_string().contains("node_overloaded");
            let blamed = unprotected_cameras(&status).saturating_sub(self.unwatched() * self.cameras_each);
            if is_current && blamed > said.cameras_blamed {
                said.cameras_blamed = blamed;
                eprintln!("  after {:.0?}: {:?}", back.elapsed(), self.unprotected(&status));
            }
        }
        Ok(())
    }

    /// Fails unless all that was recorded until the lines were `back` is acknowledged.
    pub(super) fn await_backlogs(&self, back: std::time::Instant) -> anyhow::Result<Return> {
        let seconds = |at: fn(&CatchUp) -> Option<std::time::Instant>| -> Option<Vec<f64>> {
            self.living().map(|site| Some((at(&site.catching_up.lock())? - back).as_secs_f64())).collect()
        };
        let both = || seconds(|site| site.live_at).zip(seconds(|site| site.backlog_at));
        let mut said = Said::default();
        wait_until("all footage of the outage is acknowledged", PATIENCE, || {
            self.listen(&mut said, back)?;
            Ok(both().is_some())
        })?;
        let (live_s, backlog_s) = both().context("they have caught up")?;
        Ok(Return { live_s, backlog_s, said })
    }

    /// The living sites whose authority has ever moved.
    pub(super) fn false_takeovers(&self) -> anyhow::Result<usize> {
        let mut export = eventually("a busy node answers", PATIENCE, || self.node()?.get("/control/export"))?;
        let state = export["state"].take();
        let moves = |site: &LightSite| {
            state["sites"][site.site.id.as_str()]["epoch"]["n"].as_u64().context("its epoch")
        };
        let moves = self.living().map(moves).collect::<anyhow::Result<Vec<_>>>()?;
        Ok(moves.into_iter().filter(|moves| *moves > 0).count())
    }
}

fn unprotected_cameras(status: &Value) -> usize {
    let cameras = status["standby_cameras"].as_object().into_iter().flat_map(|all| all.values());
    cameras.filter(|camera| camera["protected"] == false).count()
}

fn preferred_thread() -> anyhow::Result<Runtime> {
    let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    if let Err(error) = runtime.block_on(runtime.spawn(async { super::cores::prefer_this_thread() }))? {
        eprintln!("the simulated sites have no priority over the nodes: {error:#}");
    }
    Ok(runtime)
}
