//! Updates a site through the hub. The test plays the installer, which needs dpkg and systemd; `long::site_updates` runs the real one.

use std::path::Path;

use anyhow::ensure;
use holdfast_tests::packages::{answer, install, request_of};
use holdfast_tests::scene::PATIENCE;
use testbed::rig::{EmulatedLine, Site, eventually};
use update::{Health, Outcome, Places, State};

use super::installation::Installation;

const PACKAGE_BYTES: usize = 1_000_000;

impl Installation {
    /// The new agent runs on trial. `end` says whether it stays or is rolled back.
    pub(super) fn update_site(&self, site: usize, end: State) -> anyhow::Result<()> {
        let node = &self.rig.hubs[site];
        let site = &self.rig.sites[site];
        let package = self.signer.package("0.7.0-1", "amd64", PACKAGE_BYTES)?;
        let begun = node.holdfast(&format!("update {} --site {} --no-wait", package.display(), site.name))?;
        install(site, &package, State::OnTrial.into())?;
        let request = request_of(site)?;
        restart_with(site, self.new.as_deref())?;
        let expected = if end == State::Installed {
            answer(site, &request, end.into())?;
            "updated"
        } else {
            restart_with(site, Some(&self.old))?;
            answer(site, &request, Outcome::failed(end, "the trial has failed"))?;
            "went_back"
        };
        eventually(&format!("{} is `{expected}`", site.name), PATIENCE * 2, || {
            let update = node.get(&format!("/updates/{}", begun["id"]))?;
            ensure!(update["state"] != "running" && update["sites"][0]["state"] == expected, "{update:#}");
            Ok(())
        })
    }
}

/// Returns once the agent tells its installer that it is connected and records all cameras.
fn restart_with(site: &Site<EmulatedLine>, programs: Option<&Path>) -> anyhow::Result<()> {
    site.stop()?;
    let stopped_us = wire::clock::boot_us();
    site.install(programs);
    site.start()?;
    let report = Places::of(&site.config).spool.join(Places::HEALTH);
    eventually(&format!("the agent of {} works", site.name), PATIENCE, || {
        let health: Health = serde_json::from_slice(&std::fs::read(&report)?)?;
        let works = health.is_connected && health.recording.len() == site.cameras.len();
        ensure!(health.boot_us > stopped_us && works, "{health:?}");
        Ok(())
    })
}
