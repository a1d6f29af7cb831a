//! Runs failovers at all sites at once, and compares every frame afterwards.

use std::sync::Barrier;
use std::sync::atomic::{AtomicU32, Ordering};

use anyhow::{Context, ensure};
use archive::Archive;
use testbed::oracle::{self, Comparison};
use testbed::rig::{EmulatedLine, Site, wait_until};
use wire::StreamId;

use super::listeners::Listeners;
use super::sample::Sample;
use super::{Args, CAMERAS};
use crate::lab::{Lab, PATIENCE};

struct Trials<'a> {
    args: &'a Args,
    lab: &'a Lab,
    listeners: Option<Listeners>,
    started: AtomicU32,
    finished: Barrier,
}

pub(super) fn measure(lab: &Lab, args: &Args) -> anyhow::Result<(Vec<Sample>, Comparison)> {
    lab.start()?;
    let listeners = args.event_streams.map(|streams| listen(lab, streams.into())).transpose()?;
    let finished = Barrier::new(lab.sites.len());
    let trials = &Trials { args, lab, listeners, started: AtomicU32::new(0), finished };
    ensure!(!lab.sites.is_empty(), "there is no site");
    let mut samples = std::thread::scope(|scope| {
        let others: Vec<_> =
            (1..lab.sites.len()).map(|site| scope.spawn(move || trials.run_at(site))).collect();
        // On this thread, because a restarted hub node ends with the thread that started it.
        let first = trials.run_at(0);
        let others = others
            .into_iter()
            .map(|site| site.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)));
        std::iter::once(first).chain(others).collect::<anyhow::Result<Vec<_>>>()
    })?;
    lab.stop_daemons()?;
    let vaults = lab.hubs.iter().map(|node| Archive::open(&node.store)).collect::<Result<Vec<_>, _>>()?;
    let mut frames = Comparison::default();
    for (site, samples) in lab.sites.iter().zip(&mut samples) {
        account(site, &vaults, samples, &mut frames)?;
    }
    Ok((samples.concat(), frames))
}

impl Trials<'_> {
    fn run_at(&self, site: usize) -> anyhow::Result<Vec<Sample>> {
        let numbers = std::iter::repeat_with(|| self.started.fetch_add(1, Ordering::Relaxed) + 1);
        let samples: anyhow::Result<Vec<_>> = numbers
            .take_while(|number| *number <= self.args.times)
            .map(|number| {
                self.take(site, number)
                    .with_context(|| format!("failover {number}, at {}", self.lab.sites[site].id))
            })
            .collect();
        // After an error, the other sites stop too.
        self.started.store(self.args.times, Ordering::Relaxed);
        self.finished.wait();
        let samples = samples?;
        self.lab.stop_agent(site)?;
        Ok(samples)
    }

    fn take(&self, site: usize, number: u32) -> anyhow::Result<Sample> {
        let streams = usize::from(self.args.event_streams.unwrap_or(0)) * self.args.voters;
        let are_connected = || Ok(self.listeners.as_ref().is_none_or(|all| all.are_connected(streams)));
        wait_until("all clients of the API are connected", PATIENCE, are_connected)?;
        let sample = Sample::take(self.lab, site, self.args.by, number)?;
        eprintln!("{number:>3}, {}: {sample}", self.lab.sites[site].id);
        Ok(sample)
    }
}

/// Connects event streams and a slow reader of live video to every node.
fn listen(lab: &Lab, event_streams: usize) -> anyhow::Result<Listeners> {
    let listeners = Listeners::default();
    let live = format!("/sites/{}/cameras/{}/live.mp4", lab.sites[0].id, CAMERAS[0]);
    for node in &lab.hubs {
        node.ask(|client| {
            listeners.add(client, event_streams, &live);
            Ok(())
        })?;
    }
    Ok(listeners)
}

/// Completes a site's samples with the gaps in the archives, and adds its frames to `sum`.
pub(super) fn account(
    site: &Site<EmulatedLine>,
    vaults: &[Archive],
    samples: &mut [Sample],
    sum: &mut Comparison,
) -> anyhow::Result<()> {
    let own = Archive::open(&site.archive)?;
    let archives: Vec<&Archive> = vaults.iter().chain([&own]).collect();
    for camera in CAMERAS {
        let log = oracle::read_log(&site.camera_logs.join(format!("{camera}.log")))?;
        let all = oracle::read_merged(&archives, &site.id, &StreamId::new(camera, "main")?)?;
        samples.iter_mut().for_each(|sample| sample.add_gap(&all.gaps));
        let found = oracle::compare(&log, &all, &all)?;
        sum.sent += found.sent;
        sum.recorded += found.recorded;
        sum.lost += found.lost;
        sum.explained += found.explained;
        sum.foreign += found.foreign;
    }
    Ok(())
}
