//! Three nodes, their sites and gateways go from an earlier release to this one, one at a time, while cameras record.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};
use archive::Archive;
use holdfast_tests::scene::{PATIENCE, STANDBY, camera, site, spans};
use serde_json::Value;
use testbed::oracle;
use testbed::rig::programs::{self, Release};
use testbed::rig::{
    CameraPlan, Daemon, EmulatedLine, EmulatedWan, GatewayLine, Network, Rig, RigPlan, Site, StoreKind,
    StoreReader, TestStore, eventually, wait_until,
};
use wire::clock::wall;
use wire::{SiteId, StreamId, UnixMicros};

const CAMERA: &str = "till-1";
/// Nine encoders would fall seconds behind on two slow cores, which a standby can't tell from a full line.
const LOAD_SPEC: &str = "canned=1,size=640x360,fps=25,gop=25,kbit=2000";
/// After its start, an agent connects to the camera and waits for a keyframe.
const FIRST_FRAME: Duration = Duration::from_secs(3);
/// The last frames before a restart may be this much older than the signal.
const LAST_FRAME: Duration = Duration::from_secs(1);

struct Installation {
    rig: Rig<EmulatedWan>,
    release: Release,
    /// The folder with its programs.
    old: PathBuf,
    /// The folder with the programs that replace them. `None` stands for the unoptimised ones of this build.
    new: Option<PathBuf>,
    store: Option<TestStore>,
}

#[test]
#[ignore = "long"]
fn nodes_and_sites_of_1928378e_are_updated_one_at_a_time_without_losing_a_frame() {
    update_from(Release::Second, 0).unwrap();
}

#[test]
#[ignore = "long"]
fn nodes_and_sites_of_4acab18f_are_updated_one_at_a_time_under_load_without_losing_a_frame() {
    update_from(Release::Third, 3).unwrap();
}

#[test]
#[ignore = "long"]
fn nodes_and_sites_of_d11159c3_are_updated_one_at_a_time_under_load_without_losing_a_frame() {
    update_from(Release::Fourth, 3).unwrap();
}

#[test]
#[ignore = "long"]
fn nodes_and_sites_of_634ffe54_are_updated_one_at_a_time_under_load_without_losing_a_frame() {
    update_from(Release::Fifth, 3).unwrap();
}

#[test]
#[ignore = "long"]
fn a_hub_of_634ffe54_with_a_store_is_updated_node_by_node_without_losing_a_frame() {
    update_with(Release::Fifth, 1, Some(StoreKind::Directory)).unwrap();
}

fn update_from(release: Release, more_cameras: usize) -> anyhow::Result<()> {
    update_with(release, more_cameras, None)
}

/// Each site has `more_cameras` of 2 Mbit/s.
fn update_with(release: Release, more_cameras: usize, store: Option<StoreKind>) -> anyhow::Result<()> {
    let mut dir = tempfile::Builder::new().prefix("holdfast-update-").tempdir()?;
    let installation = Installation::new(release, more_cameras, store, dir.path())?;
    update(&installation).inspect_err(|_| {
        dir.disable_cleanup(true);
        installation.rig.print_logs();
    })
}

fn update(installation: &Installation) -> anyhow::Result<()> {
    let rig = &installation.rig;
    // The second site's gateway is new from the beginning, and the first site's stays old.
    rig.gateway(1)?.install(installation.new.as_deref());
    rig.start()?;
    if let Some(store) = &installation.store {
        store.init(&rig.hubs[0])?;
    }
    installation.await_well()?;
    let began = wall();
    installation.check("all nodes are old", began)?;
    installation.drill()?;

    // So there is a new site at an old keeper, and an old site at a new one.
    let first = rig.keeper(0)?;
    let nodes = [(first + 1) % 3, first, (first + 2) % 3];
    let mut restarts = Vec::new();
    for (site, node) in nodes.into_iter().enumerate() {
        if site == 2 {
            installation.drill()?;
        }
        if site == 2 && installation.release == Release::Second {
            let refused = installation.move_site(first, nodes[0])?;
            let names_old_node = refused.json.to_string().contains(&rig.hubs[node].name);
            ensure!(
                !refused.succeeded && names_old_node,
                "a site was moved before all nodes could: {refused:?}"
            );
        }
        rig.hubs[node].stop()?;
        rig.hubs[node].install(installation.new.as_deref());
        rig.hubs[node].start()?;
        installation.check(&format!("{} is updated", rig.hubs[node].name), began)?;
        restarts.push(installation.update_site(site)?);
        installation.check(&format!("{} is updated", rig.sites[site].name), began)?;
    }
    installation.drill()?;
    // With a store, the restart of its keeper may have moved it already.
    let keeper = rig.keeper(0)?;
    let moved = installation.move_site(keeper, (keeper + 1) % 3)?;
    ensure!(moved.succeeded, "{moved:?}");
    installation.check("a site has moved", began)?;
    if let Some(store) = &installation.store {
        installation.ensure_old_release_refuses(store)?;
    }

    let ended = wall();
    rig.stop_daemons()?;
    for (site, restart) in rig.sites.iter().zip(&restarts) {
        site.cameras.iter().try_for_each(|camera| installation.account(site, &camera.id, restart, ended))?;
    }
    Ok(())
}

impl Installation {
    fn new(
        release: Release,
        more_cameras: usize,
        store: Option<StoreKind>,
        dir: &Path,
    ) -> anyhow::Result<Self> {
        // Unoptimised nodes are late under this load on two cores, and a drill then rightly fails.
        let new = (more_cameras > 1).then(programs::optimised).transpose()?;
        let load = (0..more_cameras).map(|number| CameraPlan::new(format!("yard-{number}"), LOAD_SPEC));
        let cameras: Vec<_> = [camera(CAMERA)].into_iter().chain(load).collect();
        let behind_nat = |id| site(id, cameras.clone()).with_gateway(GatewayLine::Wan);
        let sites = vec![behind_nat("shop-1"), behind_nat("shop-2"), site("shop-3", cameras.clone())];
        let rig =
            Rig::on(EmulatedWan::new(Duration::from_millis(20))?, dir, RigPlan::new(3, sites, STANDBY))?;
        let old = install_release(release, &rig, dir)?;
        rig.sites.iter().flat_map(|site| &site.gateway).for_each(|gateway| gateway.install(Some(&old)));
        let store = store.map(|kind| TestStore::start(kind, dir)).transpose()?;
        store.iter().try_for_each(|store| store.configure(&rig.hubs, ""))?;
        Ok(Self { rig, release, old, new, store })
    }

    fn is_updated(&self, daemon: &Daemon) -> bool {
        daemon.has_installed(self.new.as_deref())
    }

    fn are_nodes_updated(&self) -> bool {
        self.rig.hubs.iter().all(|node| self.is_updated(node))
    }

    /// As its package does. Returns when it didn't run.
    fn update_site(&self, site: usize) -> anyhow::Result<Range<UnixMicros>> {
        let (site, stopped) = (&self.rig.sites[site], wall());
        site.signal("USR2")?;
        ensure!(site.await_end(PATIENCE), "{} goes on after SIGUSR2", site.name);
        site.install(self.new.as_deref());
        site.start()?;
        Ok(stopped..wall())
    }

    fn move_site(&self, from: usize, to: usize) -> anyhow::Result<testbed::rig::Printed> {
        let arguments = format!("vault move {} --to {}", self.rig.sites[0].name, self.rig.hubs[to].name);
        self.rig.hubs[from].holdfast_of(None, &arguments)
    }

    /// Waits until every site is connected, has authority, and could be taken over.
    fn await_well(&self) -> anyhow::Result<()> {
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

    /// New footage of every site arrives, and `holdfast` of either release works at every node.
    fn check(&self, state: &str, began: UnixMicros) -> anyhow::Result<()> {
        let run = || {
            self.await_well()?;
            let from = wall() + FIRST_FRAME;
            let recent = from..from + Duration::from_secs(2);
            (0..3).try_for_each(|site| self.await_acked(site, &recent))?;
            self.store.iter().try_for_each(|store| self.check_store(store))?;
            for node in &self.rig.hubs {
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

    /// Index objects are compressed once the last node is updated, and not before. No node has ever called one damaged.
    fn check_store(&self, store: &TestStore) -> anyhow::Result<()> {
        let are_all_updated = self.are_nodes_updated();
        eventually("the store has the format that all nodes read", PATIENCE, || {
            let format = store.format()?;
            let (plain, compressed) = store.count_plain_and_compressed()?;
            let is_right =
                if are_all_updated { format == 2 && compressed > 0 } else { format == 1 && compressed == 0 };
            ensure!(
                is_right && plain > 0,
                "format {format}, with {plain} plain and {compressed} compressed objects"
            );
            Ok(())
        })?;
        for node in &self.rig.hubs {
            node.await_stored(wall())?;
            let log = std::fs::read_to_string(&node.log)?;
            ensure!(
                !log.contains("can't read an index object"),
                "{} has met an object that it can't read",
                node.name
            );
        }
        Ok(())
    }

    /// The earlier release doesn't begin to rebuild a hub from objects that it would call damaged.
    fn ensure_old_release_refuses(&self, store: &TestStore) -> anyhow::Result<()> {
        let config = self.rig.dir().join("rebuilt/hub.toml");
        std::fs::create_dir(self.rig.dir().join("rebuilt"))?;
        std::fs::write(&config, store.section(&self.rig.hubs[0])?)?;
        let mut rebuild = Command::new(programs::of_release("dc-hub", Some(&self.old))?);
        rebuild
            .args(["rebuild", "--config"])
            .arg(config)
            .arg("--recovery-key-file")
            .arg(store.recovery_key_file());
        let output = rebuild.output()?;
        let says_why = String::from_utf8_lossy(&output.stderr).contains("which a later release has written");
        ensure!(!output.status.success() && says_why, "the old `dc-hub rebuild`: {output:?}");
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
        for arguments in ["why shop-1", "holds", "plan", "audit --from -5m", "prefer shop-3 hub-3"] {
            succeed(arguments)?;
        }
        // Nodes of 1928378e neither relay nor answer for others.
        let keeper = &self.rig.hubs[self.rig.keeper(0)?];
        if self.release != Release::Second
            || keeper.name == node.name
            || (self.is_updated(keeper) && self.is_updated(node))
        {
            let file = self.rig.dir().join("export.mp4");
            let [from, to] = [recent.start, recent.end].map(media::proof::rfc3339);
            succeed(&format!(
                "export shop-1/{CAMERA} --from {from} --to {to} --force --output {}",
                file.display()
            ))?;
            let verified =
                Command::new(programs::of_release("holdfast", release)?).arg("verify").arg(&file).output()?;
            ensure!(verified.status.success(), "`holdfast verify`: {verified:?}");
        }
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
        // Nodes of 1928378e don't report on themselves or their sites.
        if self.release == Release::Second && !self.are_nodes_updated() {
            return Ok(());
        }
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
    fn drill(&self) -> anyhow::Result<()> {
        for (index, site) in self.rig.sites.iter().enumerate() {
            // 1928378e can judge a drill only if the standby is on the keeper, which a restart ends.
            let keeper = &self.rig.hubs[self.rig.keeper(index)?];
            wait_until("the standby is on the keeper", PATIENCE, || {
                keeper.holdfast(&format!("prefer {} {}", site.name, keeper.name))?;
                let why = keeper.get(&format!("/sites/{}/why", site.name))?;
                let is_protected = why["protection"][format!("{}/{CAMERA}", site.name)] == "Protected";
                Ok(why["known"]["placement"] == keeper.name && is_protected)
            })?;
        }
        // Nodes before 634ffe54 need 15 s of silence, which fails a drill, unless the new standby's probes began before it.
        let moved = wall();
        (0..3).try_for_each(|site| self.await_acked(site, &(moved..moved + FIRST_FRAME)))?;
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

    /// The stopped nodes have every frame of a site, except those of its own restart.
    fn account(
        &self,
        site: &Site<EmulatedLine>,
        camera: &str,
        restart: &Range<UnixMicros>,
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
        let is_restart = |(from, to): &&(UnixMicros, UnixMicros)| {
            restart.start - LAST_FRAME <= *from && *to <= restart.end + FIRST_FRAME
        };
        ensure!(
            holes.iter().all(is_restart),
            "{} restarted during {restart:?}, and lacks {holes:?}",
            site.name
        );
        Ok(())
    }
}

/// Returns the version that the hub in this folder, or today's, calls itself, without its commit.
fn version_of(release: Option<&Path>) -> anyhow::Result<String> {
    let printed = Command::new(programs::of_release("dc-hub", release)?).arg("--version").output()?.stdout;
    let printed = String::from_utf8(printed)?;
    Ok(printed.split_whitespace().nth(1).context("`dc-hub --version` names no version")?.to_owned())
}

/// On nodes and sites, with the certificates that it makes. Returns the folder of its programs.
pub(crate) fn install_release(
    release: Release,
    rig: &Rig<impl Network>,
    dir: &Path,
) -> anyhow::Result<PathBuf> {
    let old = release.programs()?;
    let mut init = Command::new(programs::of_release("holdfast", Some(&old))?);
    init.arg("init").arg(dir.join("old-init"));
    for (index, node) in rig.hubs.iter().enumerate() {
        let address = rig.network.node_address(index).context("a node has an address")?;
        init.arg(format!("--hub={}={address}", node.name));
    }
    let done = init.args(rig.sites.iter().map(|site| format!("--site={}", site.id))).output()?;
    ensure!(done.status.success(), "the old `holdfast init`: {done:?}");
    copy_certificates(&dir.join("old-init"), &dir.join("installation"))?;
    for daemon in rig.daemons() {
        daemon.install_earlier(&old)?;
    }
    Ok(old)
}

fn copy_certificates(from: &Path, to: &Path) -> std::io::Result<()> {
    for entry in std::fs::read_dir(from)? {
        let (path, target) = entry.map(|entry| (entry.path(), to.join(entry.file_name())))?;
        if path.is_dir() {
            copy_certificates(&path, &target)?;
        } else if path.extension().is_some_and(|extension| extension == "pem") {
            std::fs::copy(path, target)?;
        }
    }
    Ok(())
}
