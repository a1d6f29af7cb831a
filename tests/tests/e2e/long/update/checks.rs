//! What has to hold at each stage of the update, and at its end.

use std::ops::Range;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};
use archive::Archive;
use holdfast_tests::scene::{PATIENCE, spans};
use serde_json::Value;
use testbed::oracle;
use testbed::rig::{Daemon, EmulatedLine, Site, StoreReader, programs, wait_until};
use wire::clock::wall;
use wire::{SiteId, StreamId, UnixMicros};

use super::CAMERA;
use super::installation::Installation;
use crate::e2e::case_copies::Shared;

/// After its start, an agent connects to the camera and waits for a keyframe.
const FIRST_FRAME: Duration = Duration::from_secs(3);

impl Installation {
    /// Waits until every site is connected, has authority, and could be taken over.
    pub(super) fn await_well(&self) -> anyhow::Result<()> {
        for (index, site) in self.rig.sites.iter().enumerate() {
            let mut whys = Vec::new();
            let is_well = || {
                whys = (0..3).map(|node| self.rig.why(node, index).unwrap_or_default()).collect();
                let is_home = |why: &Value| {
                    why["known"]["life"] == "Home" && why["verdict"]["telling"]["line"] == "Well"
                };
                let is_protected = whys
                    .iter()
                    .any(|why| why["protection"][format!("{}/{CAMERA}", site.name)] == "Protected");
                Ok(whys.iter().all(is_home)
                    && is_protected
                    && site.get("/status")?["uplink"]["connected"] == true)
            };
            wait_until("a site is at home and protected", PATIENCE, is_well)
                .with_context(|| format!("{}: {}", site.name, Value::from(whys)))?;
        }
        Ok(())
    }

    /// New footage of every site arrives, and every node serves the case and `holdfast` of either release.
    pub(super) fn check(&self, state: &str, began: UnixMicros, case: &Shared) -> anyhow::Result<()> {
        let run = || {
            self.await_well()?;
            let from = wall() + FIRST_FRAME;
            let recent = from..from + Duration::from_secs(2);
            (0..3).try_for_each(|site| self.await_acked(site, &recent))?;
            for node in &self.rig.hubs {
                if self.store.is_some() {
                    await_stored(node)?;
                }
                case.await_served_by(node)?;
                for (age, release) in [("old", Some(self.old.as_path())), ("new", self.new.as_deref())] {
                    self.use_command_line(node, release, &recent)
                        .with_context(|| format!("the {age} holdfast at {}", node.name))?;
                }
            }
            self.rig.hubs.iter().filter(|node| self.is_updated(node)).try_for_each(|node| {
                self.tells_no_false_gap(node, began).and_then(|()| self.await_outdated(node))
            })
        };
        run().with_context(|| state.to_owned())?;
        for node in &self.rig.hubs {
            let problems = node.get("/problems")?;
            let messages: Vec<_> =
                problems["problems"].as_array().into_iter().flatten().map(|one| &one["message"]).collect();
            println!("{state}: {} has the problems {messages:?}", node.name);
        }
        Ok(())
    }

    fn await_acked(&self, site: usize, period: &Range<UnixMicros>) -> anyhow::Result<()> {
        let site = &self.rig.sites[site];
        let path = format!(
            "/sites/{}/cameras/{CAMERA}/coverage?from={}&to={}",
            site.name, period.start.0, period.end.0
        );
        let is_acked =
            |span: &Value| span["state"] == "recorded" && !span["seq"].is_null() && span["acked"] == true;
        let has_all = || Ok(wall() > period.end && spans(&site.get(&path)?)?.iter().all(is_acked));
        wait_until(&format!("the hub has new footage of {}", site.name), PATIENCE, has_all).map(drop)
    }

    fn use_command_line(
        &self,
        node: &Daemon,
        release: Option<&Path>,
        recent: &Range<UnixMicros>,
    ) -> anyhow::Result<()> {
        let succeed = |arguments: &str| {
            let printed = node.holdfast_of(release, arguments)?;
            ensure!(printed.succeeded, "`holdfast {arguments}` printed {}", printed.json);
            Ok(printed.json)
        };
        // It fails if there is a problem, which nodes of different releases may be.
        let status = node.holdfast_of(release, "status")?.json;
        ensure!(
            status["sites"].as_array().is_some_and(|sites| sites.len() == 3),
            "`holdfast status` printed {status}"
        );
        // It fails while a site that is being updated may have further records.
        let audit = node.holdfast_of(release, "audit --from -5m")?.json;
        ensure!(
            audit["records"].is_array() && audit["broken"][0].is_null(),
            "`holdfast audit` printed {audit}"
        );
        for arguments in ["why shop-1", "hold list", "plan", "prefer shop-3 hub-3"] {
            succeed(arguments)?;
        }
        let file = self.rig.dir().join("export.mp4");
        let [from, to] = [recent.start, recent.end].map(wire::time::rfc3339);
        succeed(&format!(
            "export shop-1/{CAMERA} --from {from} --to {to} --force --output {}",
            file.display()
        ))?;
        let mut verify = Command::new(programs::of_release("holdfast", release)?);
        let verified = verify.arg("verify").arg(&file).arg("--ca").arg(self.rig.authority()).output()?;
        ensure!(verified.status.success(), "`holdfast verify`: {verified:?}");
        Ok(())
    }

    /// The last site has no gap until it is updated itself, whether or not the node can see its footage.
    fn tells_no_false_gap(&self, node: &Daemon, began: UnixMicros) -> anyhow::Result<()> {
        let site = &self.rig.sites[2];
        let coverage =
            node.get(&format!("/sites/{}/cameras/{CAMERA}/coverage?from={}", site.name, began.0))?;
        let has_gap = spans(&coverage)?.iter().any(|span| span["state"] == "gap");
        ensure!(self.is_updated(site) || !has_gap, "{} says of {}: {coverage}", node.name, site.name);
        Ok(())
    }

    /// An updated node marks exactly the machines that run an earlier version. Until the number is raised after a release, none does.
    fn await_outdated(&self, node: &Daemon) -> anyhow::Result<()> {
        let is_earlier = version_of(Some(&self.old))? != version_of(self.new.as_deref())?;
        let is_outdated = |machine: &Daemon| is_earlier && !self.is_updated(machine);
        let mut status = Value::Null;
        let is_right = || {
            status = node.get("/status")?;
            let is_node_right = |hub: &Daemon| {
                let mut listed = status["nodes"].as_array().into_iter().flatten();
                listed.any(|one| one["name"] == hub.name && one["outdated"] == is_outdated(hub))
            };
            let mut sites = self.rig.sites.iter();
            Ok(self.rig.hubs.iter().all(is_node_right)
                && sites.all(|site| status["sites"][&site.name]["outdated"] == is_outdated(site)))
        };
        wait_until("the machines of the earlier release are outdated", PATIENCE, is_right)
            .with_context(|| format!("{} counts {}", node.name, status["versions"]))
            .map(drop)
    }

    /// Standbys record the cameras that only the gateways lead to.
    pub(super) fn drill(&self) -> anyhow::Result<()> {
        self.await_well()?;
        let report = self.rig.hubs[self.rig.keeper(0)?].holdfast("drill --all --shadow --for 8s")?;
        ensure!(
            report["cameras"] == 3 * self.rig.sites[0].cameras.len()
                && report["frames_compared"].as_u64() > Some(0),
            "{report:#}"
        );
        self.await_well()
    }

    /// What a stopped node has no file of comes from the store.
    fn read_vaults(&self, site: &SiteId, stream: &StreamId) -> anyhow::Result<oracle::Recorded> {
        let nodes = self.rig.hubs.iter();
        let Some(store) = &self.store else {
            let vaults = nodes.map(|node| Archive::open(&node.store)).collect::<Result<Vec<_>, _>>()?;
            return oracle::read_merged(&Vec::from_iter(&vaults), site, stream);
        };
        let runtime = tokio::runtime::Runtime::new()?;
        let reader = StoreReader::new(store, runtime.handle())?;
        let vaults = nodes.map(|node| reader.open_vault(node)).collect::<anyhow::Result<Vec<_>>>()?;
        oracle::read_merged(&Vec::from_iter(vaults.iter().map(|vault| &**vault.archive())), site, stream)
    }

    /// The stopped nodes have every frame of a camera, since a standby has recorded it while its site restarted.
    pub(super) fn account(
        &self,
        site: &Site<EmulatedLine>,
        camera: &str,
        ended: UnixMicros,
    ) -> anyhow::Result<()> {
        let stream = StreamId::new(camera, "main")?;
        let at_hub = self.read_vaults(&site.id, &stream)?;
        let at_site = oracle::read_open_archive(&Archive::open(&site.archive)?, &site.id, &stream)?;
        let log = oracle::read_log(&site.camera_logs.join(format!("{camera}.log")))?;
        let found = oracle::compare(&log, &at_site, &at_hub)?;
        let holes: Vec<_> = at_hub.gaps.iter().filter(|(from, _)| *from < ended).collect();
        let lengths: Vec<_> = holes.iter().map(|(from, to)| to.since(*from)).collect();
        println!("{}/{camera}: {found:?}, not recorded for {lengths:.1?}", site.name);
        ensure!(found.sent > 0 && found.lost + found.foreign == 0, "{}: {found:?}", site.name);
        ensure!(holes.is_empty(), "{}/{camera} lacks {holes:?}", site.name);
        Ok(())
    }
}

/// Returns the version that the hub in this folder, or today's, calls itself, without its commit.
fn version_of(release: Option<&Path>) -> anyhow::Result<String> {
    let printed = Command::new(programs::of_release("dc-hub", release)?).arg("--version").output()?.stdout;
    let printed = String::from_utf8(printed)?;
    Ok(printed.split_whitespace().nth(1).context("`dc-hub --version` names no version")?.to_owned())
}

/// Waits until the store has what the node has received. The node must never have called an index object damaged.
fn await_stored(node: &Daemon) -> anyhow::Result<()> {
    node.await_stored(wall())?;
    let log = std::fs::read_to_string(&node.log)?;
    ensure!(
        !log.contains("can't read an index object"),
        "{} has met an object that it can't read",
        node.name
    );
    Ok(())
}
