//! A case belongs to the hub: no wrong clock, lost node, drain or rebuild takes it from the police.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::clock::faketime_library;
use holdfast_tests::cluster::{self, CAMERA, Cluster, Layout, play_with_store};
use holdfast_tests::scene::PATIENCE;
use serde_json::{Value, json};
use testbed::case_zip::without_verifier;
use testbed::rig::{Daemon, StoreKind, TestStore, eventually, wait_until};
use wire::clock::wall;

use super::cases::{create, play_part, text, visit};

pub(super) fn three_nodes() -> Layout {
    Layout { hubs: 3, sites: 1, ..Layout::default() }
}

/// A case with a link of 30 days, and what the police got through it at first.
pub(super) struct Shared {
    pub(super) id: String,
    pub(super) link: String,
    zip: Vec<u8>,
    video: String,
    is_of_this_release: bool,
}

impl Shared {
    pub(super) fn make(daemon: &Daemon, number: &str) -> anyhow::Result<Self> {
        let case = daemon.holdfast(&(create(daemon, CAMERA, wall(), number)? + " --no-hold"))?;
        let (id, video) = (text(&case["id"])?.to_owned(), text(&case["files"][0]["name"])?.to_owned());
        let link = daemon.holdfast(&format!("case link {id} --recipient police --until +30d"))?;
        let zip = daemon.download(&format!("/exports/{id}/files/all.zip"))?;
        Ok(Self {
            id,
            link: text(&link["path"])?.to_owned(),
            zip,
            video,
            is_of_this_release: daemon.is_current(),
        })
    }

    pub(super) fn is_served_by(&self, daemon: &Daemon) -> anyhow::Result<()> {
        visit(daemon, &self.link)?.says(200, "police")?;
        let answer = visit(daemon, &format!("{}/files/all.zip", self.link))?;
        answer.says(200, "")?;
        let is_same = match self.is_of_this_release {
            true => answer.body == self.zip,
            false => without_verifier(&answer.body) == without_verifier(&self.zip),
        };
        ensure!(is_same, "{} gives other bytes", daemon.name);
        Ok(())
    }

    /// A player gets a part of the video that the ZIP file has.
    fn is_played_by(&self, daemon: &Daemon) -> anyhow::Result<()> {
        let part = play_part(daemon, &format!("{}/videos/{}", self.link, self.video), "28-1027")?;
        let start = self.zip.windows(4).position(|kind| kind == b"mdat").context("a video")? - 4;
        ensure!(
            part.status == 206 && part.body == self.zip[start..start + 1000],
            "{} plays other bytes",
            daemon.name
        );
        Ok(())
    }

    pub(super) fn await_served_by(&self, daemon: &Daemon) -> anyhow::Result<()> {
        eventually(&format!("{} serves the case", daemon.name), PATIENCE, || self.is_served_by(daemon))
    }

    pub(super) fn job(&self, daemon: &Daemon) -> anyhow::Result<Value> {
        daemon.get(&format!("/exports/{}", self.id))
    }

    pub(super) fn await_copies(&self, daemon: &Daemon, nodes: usize, store: bool) -> anyhow::Result<()> {
        eventually("the case has its copies", PATIENCE, || {
            let copies = self.job(daemon)?["copies"].take();
            ensure!(
                copies["store"] == store && copies["nodes"].as_array().map(Vec::len) == Some(nodes),
                "{copies}"
            );
            Ok(())
        })
    }

    pub(super) fn folder(&self, daemon: &Daemon) -> PathBuf {
        daemon.store.join("exports").join(&self.id)
    }

    pub(super) fn video(&self, daemon: &Daemon) -> PathBuf {
        self.folder(daemon).join(&self.video)
    }

    pub(super) fn await_gone(&self, daemons: &[&Daemon]) -> anyhow::Result<()> {
        eventually("the case is gone everywhere", PATIENCE, || {
            daemons.iter().try_for_each(|daemon| {
                ensure!(!self.folder(daemon).exists(), "{} has its files", daemon.name);
                visit(daemon, &self.link)?.says(404, "no such link")
            })
        })
    }
}

pub(super) fn await_case_problems(daemon: &Daemon, kinds: &[&str]) -> anyhow::Result<Value> {
    eventually(&format!("{} reports {kinds:?} of cases", daemon.name), PATIENCE, || {
        let mut problems: Vec<Value> = serde_json::from_value(daemon.get("/status")?["problems"].take())?;
        problems.retain(|problem| problem["kind"].as_str().is_some_and(|kind| kind.starts_with("case_")));
        let found: Vec<_> = problems.iter().filter_map(|problem| problem["kind"].as_str()).collect();
        ensure!(found == kinds, "{problems:?}");
        Ok(json!(problems))
    })
}

pub(super) fn clock(offset: &str) -> anyhow::Result<Vec<String>> {
    let library = format!("LD_PRELOAD={}", faketime_library()?.display());
    Ok(vec![library, format!("FAKETIME={offset}"), "FAKETIME_DONT_FAKE_MONOTONIC=1".to_owned()])
}

/// The node that makes the site's cases, and the two others.
pub(super) fn maker_first(cluster: &Cluster) -> anyhow::Result<[&Daemon; 3]> {
    let at = cluster.vault_node(0)?;
    Ok([0, 1, 2].map(|next| &cluster.hubs[(at + next) % 3]))
}

/// Starts a daemon once with a wrong clock, until it has noticed that, and then with the right one.
pub(super) fn start_once_with(daemon: &Daemon, offset: &str, case: &Shared) -> anyhow::Result<()> {
    daemon.stop()?;
    daemon.start_with(&clock(offset)?)?;
    eventually("the wrong clock is noticed", PATIENCE, || {
        ensure!(case.video(daemon).exists(), "the case is gone");
        let problems: Vec<Value> = serde_json::from_value(daemon.get("/status")?["problems"].take())?;
        let is_of_clock = |problem: &Value| {
            ["clock_in_doubt", "node_clock_off", "clock_off"].iter().any(|kind| problem["kind"] == *kind)
        };
        ensure!(problems.iter().any(is_of_clock), "{problems:?}");
        Ok(())
    })?;
    let answer = visit(daemon, &case.link)?;
    ensure!([200, 503].contains(&answer.status), "a wrong clock has ended the link: {}", answer.status);
    daemon.stop()?;
    daemon.start()?;
    case.await_served_by(daemon)
}

/// Without any wait: whoever has seen the case as done may rely on it.
fn lose_the_maker(cluster: &Cluster) -> anyhow::Result<Shared> {
    let [maker, one, other] = maker_first(cluster)?;
    let case = Shared::make(one, "7")?;
    maker.kill()?;
    maker.wipe()?;
    for node in [one, other] {
        case.is_served_by(node)?;
        case.is_played_by(node)?;
        ensure!(node.holdfast("case show 7")?["id"] == *case.id);
        ensure!(node.get("/exports")?["exports"].as_array().map(Vec::len) == Some(1));
    }
    one.remove_lost(maker)?;
    Ok(case)
}

pub(super) fn drain_and_remove(node: &Daemon, through: &Daemon) -> anyhow::Result<()> {
    let drained = through.holdfast(&format!("node drain {} --timeout 60", node.name))?;
    ensure!(text(&drained["message"])?.contains("loses nothing"), "{drained}");
    eventually("it is removed", PATIENCE, || {
        through.holdfast(&format!("node remove {} --two-voters", node.name))
    })?;
    node.kill()?;
    node.wipe()
}

#[test]
fn without_a_store_a_case_outlives_the_node_that_made_it_and_is_copied_again() {
    cluster::play(3, 1, |cluster| {
        let [_, one, other] = maker_first(cluster)?;
        let case = lose_the_maker(cluster)?;
        case.await_copies(one, 2, false)?;
        ensure!(std::fs::read(case.video(one))? == std::fs::read(case.video(other))?);
        await_case_problems(other, &[])?;
        eventually("the uses at both nodes are counted", PATIENCE, || {
            let link = case.job(one)?["links"][0].take();
            ensure!(link["uses"] == 4, "{link}");
            Ok(())
        })?;
        one.holdfast("case withdraw 7 1")?;
        visit(other, &case.link)?.says(403, "withdrawn")?;
        other.holdfast("case delete 7")?;
        case.await_gone(&[one, other])
    });
}

#[test]
fn without_a_store_a_drain_ends_only_when_other_nodes_have_the_case() {
    cluster::play(3, 1, |cluster| {
        let [maker, one, other] = maker_first(cluster)?;
        // A file in the place of their folder of exports keeps them from taking a copy.
        let obstacles = [one, other].map(|node| node.store.join("exports"));
        obstacles.iter().try_for_each(|path| std::fs::write(path, ""))?;
        let case = Shared::make(maker, "7")?;
        for node in [maker, one, other] {
            await_case_problems(node, &["case_single_copy"])?;
        }
        one.holdfast(&format!("node drain {} --no-wait", maker.name))?;
        let progress = eventually("only the case is left", PATIENCE, || {
            let progress = one.get(&format!("/nodes/{}/drain", maker.name))?;
            ensure!(text(&progress["waits_for"])?.contains(&case.id), "{progress}");
            Ok(progress)
        })?;
        ensure!(progress["done"] == false && progress["cases_left"] == 1, "{progress}");
        eventually("the case alone keeps the node from being removed", PATIENCE, || {
            let refused = one.holdfast_of(None, &format!("node remove {} --two-voters", maker.name))?.json;
            ensure!(text(&refused["error"])?.contains("has the only copy of 1 case"), "{refused}");
            Ok(())
        })?;

        obstacles.iter().try_for_each(std::fs::remove_file)?;
        drain_and_remove(maker, one)?;
        ensure!(case.video(one).exists() && case.video(other).exists());
        [one, other].into_iter().try_for_each(|node| case.is_served_by(node))
    });
}

#[test]
fn with_a_store_a_case_outlives_the_node_that_made_it_and_a_rebuild() {
    play_with_store(three_nodes(), StoreKind::Directory, "", |cluster, store| {
        let [maker, one, other] = maker_first(cluster)?;
        maker.await_stored(wall())?;
        let case = lose_the_maker(cluster)?;
        case.await_copies(one, 0, true)?;
        await_case_problems(one, &[])?;
        let objects = store.objects("cases/")?;
        ensure!(objects.len() == 2, "a video and the report");
        for object in objects {
            let bytes = store.read(&object.name)?;
            ensure!(!bytes.windows(5).any(|part| part == b"theft"), "{} isn't encrypted", object.name);
        }
        let withdrawn = one.holdfast("case link 7 --recipient press")?;
        other.holdfast("case withdraw 7 2")?;
        one.await_stored(wall())?;

        [one, other].into_iter().try_for_each(|node| node.kill().and_then(|_| node.wipe()))?;
        store.rebuild(one)?;
        one.start()?;
        case.await_served_by(one)?;
        visit(one, text(&withdrawn["path"])?)?.says(403, "withdrawn")?;
        let deleted = one.holdfast("case delete 7")?;
        ensure!(case.job(one)?["deletion_waits"] == true, "{deleted}");
        ensure!(store.objects("cases/")?.len() == 2, "a rebuilt hub waits before it deletes");
        Ok(())
    });
}

#[test]
fn a_start_with_a_clock_far_ahead_takes_no_case_from_a_node_or_a_site() {
    cluster::play(1, 1, |cluster| {
        let (hub, shop) = (&cluster.hubs[0], &*cluster.sites[0]);
        let (at_hub, at_site) = (Shared::make(hub, "7")?, Shared::make(shop, "8")?);
        start_once_with(hub, "+40d", &at_hub)?;

        at_hub.await_copies(hub, 1, false)?;
        let store = TestStore::start(StoreKind::Directory, cluster.dir())?;
        hub.stop()?;
        store.configure(&cluster.hubs, "")?;
        hub.start()?;
        store.init(hub)?;
        at_hub.await_copies(hub, 1, true)?;
        ensure!(at_hub.job(hub)?["links"][0]["uses"].as_u64() >= Some(2));
        start_once_with(hub, "+365d", &at_hub)?;

        // The site can't ask the hub for the time.
        hub.stop()?;
        start_once_with(shop, "+365d", &at_site)
    });
}

#[test]
fn a_deleted_case_is_announced_and_stays_until_the_wait_is_over() {
    let cluster = Cluster::new(Layout { hubs: 1, ..three_nodes() }).unwrap();
    cluster.hubs[0].set_wait(600).unwrap();
    cluster::play_in(cluster, |cluster| {
        let hub = &cluster.hubs[0];
        let case = Shared::make(hub, "7")?;
        let deleted = hub.holdfast("case delete 7")?;
        ensure!(text(&deleted["message"])?.contains("after a wait of 10 min"), "{deleted}");
        visit(hub, &case.link)?.says(404, "its case was deleted")?;
        eventually("the deletion is announced", PATIENCE, || {
            let waiting = hub.get("/status")?["waiting_deletions"].take();
            let is_told =
                text(&waiting[0]["change"])?.contains(&format!("deleted the case of export {}", case.id));
            ensure!(is_told && text(&waiting[0]["loss"])?.contains("a case of shop-1"), "{waiting}");
            ensure!(hub.get("/problems")?.to_string().contains("deletion_waits"));
            Ok(())
        })?;
        ensure!(case.job(hub)?["deletion_waits"] == true && case.video(hub).exists());
        hub.holdfast("deletions cancel")?;
        case.is_served_by(hub)?;

        hub.set_wait(2)?;
        hub.signal("HUP")?;
        wait_until("the wait is shorter", PATIENCE, || Ok(hub.get("/deletions")?["shorten_after_s"] == 2))?;
        let asked = wire::clock::now();
        hub.holdfast("case delete 7")?;
        case.await_gone(&[hub])?;
        ensure!(asked.elapsed() >= Duration::from_secs(2), "it didn't wait");
        Ok(())
    });
}
