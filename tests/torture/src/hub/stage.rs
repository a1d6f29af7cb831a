//! The installation: three sites, one of which has moved, so that its footage lies on two nodes; a hold, a fetch, a drill
//! and an export job. It knows the truth against which answers are checked.

use std::ops::Deref;
use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::cluster::{CAMERA, Cluster};
use holdfast_tests::scene::PATIENCE;
use serde_json::{Value, json};
use testbed::rig::{Daemon, eventually, wait_until};
use wire::UnixMicros;
use wire::clock::wall;

use crate::ask::{self, list};

pub(super) const MOVED: usize = 0;
const DRILLED: usize = 1;
/// Footage before and after the move.
const PIECE: Duration = Duration::from_secs(3);
/// A range is exported from the keyframe before it, and a segment lies on one node as a whole.
const SEGMENT_AND_KEYFRAME: Duration = Duration::from_secs(3);

#[derive(Clone, Copy, Debug)]
pub(super) struct Period {
    pub(super) from: UnixMicros,
    pub(super) to: UnixMicros,
}

/// Footage without a gap, all of which is on `nodes` taken together.
#[derive(Clone, Debug)]
pub(super) struct Piece {
    pub(super) site: usize,
    pub(super) period: Period,
    pub(super) nodes: Vec<usize>,
}

pub(super) struct Stage<'a> {
    cluster: &'a Cluster,
    /// Every camera was recorded throughout, and the hub has all of it.
    pub(super) past: Period,
    /// `past` of each site; then the moved site's footage before and after the move.
    pub(super) pieces: Vec<Piece>,
    /// By site.
    pub(super) keepers: Vec<usize>,
    /// The node that kept the moved site before.
    pub(super) former: usize,
    pub(super) drill: String,
    pub(super) fetch: String,
    /// The latest export job.
    pub(super) export: Value,
}

impl Deref for Stage<'_> {
    type Target = Cluster;

    fn deref(&self) -> &Cluster {
        self.cluster
    }
}

impl Period {
    pub(super) fn query(self) -> String {
        format!("from={}&to={}", self.from.0, self.to.0)
    }
}

impl<'a> Stage<'a> {
    /// Every request goes to a node that doesn't keep the site.
    pub(super) fn set(cluster: &'a Cluster) -> anyhow::Result<Self> {
        let mut keepers = (0..3).map(|site| cluster.keeper(site)).collect::<anyhow::Result<Vec<_>>>()?;
        ensure!(
            (0..3).all(|node| keepers.contains(&node)),
            "the sites aren't spread: their keepers are {keepers:?}"
        );
        let (former, new, bystander) = (keepers[MOVED], keepers[2], &cluster.hubs[keepers[DRILLED]]);
        // On another node, the drill's standby would leave a copy that `pieces` doesn't know of.
        bystander.holdfast(&format!("prefer {} {}", cluster.sites[DRILLED].name, bystander.name))?;
        cluster.await_home(DRILLED)?;
        let root_key = cluster.authority().with_file_name("ca-key.pem");
        for node in &cluster.hubs[1..] {
            cluster.hubs[0].holdfast(&format!(
                "node grant-issuer {} --root-key {}",
                node.name,
                root_key.display()
            ))?;
        }
        let (moved, drilled) = (&cluster.sites[MOVED].name, &cluster.sites[DRILLED].name);
        let from = wall() + Duration::from_secs(1);
        let before = Period { from, to: from + PIECE };
        await_acked(cluster, MOVED, before)?;
        // Only now: a standby that has just been placed can't yet tell a dead recorder from a dead line, and waits 15 s.
        let order =
            json!({ "sites": [drilled], "kind": "recorder", "shadow": true, "length_s": 8, "by": "tester" });
        let drill = cluster.hubs[former].post("/drills", &order)?;
        let drill = drill["id"].as_str().with_context(|| format!("no drill began: {drill}"))?.to_owned();
        let mut request = json!({ "stream": "main", "from_us": from, "to_us": before.to });
        let fetch =
            bystander.post(&format!("/sites/{moved}/cameras/{CAMERA}/fetch"), &request)?["id"].to_string();
        let until = wall() + Duration::from_secs(86_400);
        request = json!({ "from_us": from, "to_us": before.to, "until_us": until, "reason": "a theft", "by": "tester" });
        bystander.post(&format!("/sites/{moved}/holds"), &request)?;

        bystander.holdfast(&format!("vault move {moved} --to {}", cluster.hubs[new].name))?;
        let address = cluster.hubs[new].address().to_string();
        wait_until("the site uploads to its new node", PATIENCE, || {
            let uplink = &cluster.sites[MOVED].get("/status")?["uplink"];
            let is_new = |hub: &str| hub.contains(&address) || hub.contains(&cluster.hubs[new].name);
            Ok(uplink["connected"] == true && uplink["hub"].as_str().is_some_and(is_new))
        })?;
        keepers[MOVED] = cluster.keeper(MOVED)?;
        ensure!(keepers[MOVED] == new, "{moved} is still kept by {}", cluster.hubs[keepers[MOVED]].name);
        let from = wall() + SEGMENT_AND_KEYFRAME;
        let after = Period { from, to: from + PIECE };
        let past = Period { from: before.from, to: after.to };
        (0..3).try_for_each(|site| await_acked(cluster, site, past))?;
        wait_until("the drill is reported", PATIENCE, || {
            let keeper = &cluster.hubs[keepers[DRILLED]];
            Ok(keeper.get(&format!("/drills/{drill}"))?["sites"][drilled].is_boolean())
        })?;

        let report = cluster.hubs[former].get(&format!("/drills/{drill}"))?;
        ensure!(report["ok"] == true, "the drill failed: {}", report["reports"][0]["problems"]);

        let whole = |site| Piece { site, period: past, nodes: vec![keepers[site]] };
        let pieces = vec![
            Piece { nodes: vec![former, new], ..whole(MOVED) },
            whole(1),
            whole(2),
            Piece { site: MOVED, period: before, nodes: vec![former] },
            Piece { site: MOVED, period: after, nodes: vec![new] },
        ];
        let stage = Self { cluster, past, pieces, keepers, former, drill, fetch, export: Value::Null };
        stage.await_well()?;
        Ok(stage)
    }

    /// The node that has no footage of the moved site.
    pub(super) fn bystander(&self) -> usize {
        self.keepers[DRILLED]
    }

    pub(super) fn nodes(&self) -> Vec<&'a Daemon> {
        self.cluster.hubs.iter().collect()
    }

    /// Below `/api/v1`.
    pub(super) fn camera_path(&self, site: usize) -> String {
        format!("/sites/{}/cameras/{CAMERA}", self.sites[site].name)
    }

    /// Exports the moved site in the background, and waits until that is done. Jobs end with their node's process.
    pub(super) fn run_export_job(&mut self) -> anyhow::Result<()> {
        let (node, site) = (&self.cluster.hubs[self.bystander()], &self.cluster.sites[MOVED].name);
        let request = json!({ "cameras": [CAMERA], "from_us": self.past.from, "to_us": self.past.to });
        self.export = node.post(&format!("/sites/{site}/exports"), &request)?["export"].take();
        let path = format!("/exports/{}", self.export["id"].as_str().context("an export job has an id")?);
        wait_until("the export job has ended", PATIENCE, || {
            self.export = ask::json(node, &path)?;
            Ok(self.export["state"] != "waiting" && self.export["state"] != "running")
        })?;
        ensure!(self.export["state"] == "done", "{}: the export job failed: {}", node.name, self.export);
        Ok(())
    }

    /// Sites leave a keeper that is away for long, and the hub would take ten minutes to move them back.
    pub(super) fn return_sites(&self) -> anyhow::Result<()> {
        for (site, keeper) in self.sites.iter().zip(&self.keepers) {
            let move_back = format!("vault move {} --to {}", site.name, self.hubs[*keeper].name);
            // The node that was away may not know yet that the site has left.
            for node in &self.hubs {
                eventually("the site is with its keeper", PATIENCE, || {
                    let answer = node.holdfast_of(None, &move_back)?;
                    ensure!(answer.succeeded || answer.json.to_string().contains("already"), "{answer:?}");
                    Ok(())
                })?;
            }
        }
        Ok(())
    }

    /// Waits until `holdfast status` is content at every node.
    pub(super) fn await_well(&self) -> anyhow::Result<()> {
        (0..self.sites.len()).try_for_each(|site| self.await_home(site))?;
        for node in &self.hubs {
            let mut problems = Value::Null;
            let waited = wait_until("all is well", PATIENCE, || {
                problems = node.get("/problems")?;
                Ok(problems["total"] == 0)
            });
            waited.with_context(|| format!("{} has the problems {problems}", node.name))?;
            node.holdfast("status")?;
        }
        Ok(())
    }
}

/// Waits until the site knows that the hub has all of a period.
fn await_acked(cluster: &Cluster, site: usize, period: Period) -> anyhow::Result<()> {
    let site = &cluster.sites[site];
    let path = format!("/sites/{}/cameras/{CAMERA}/coverage?{}", site.name, period.query());
    let mut coverage = Value::Null;
    let waited = wait_until("the hub has acked the footage", PATIENCE, || {
        if wall() < period.to {
            return Ok(false);
        }
        coverage = site.get(&path)?;
        let is_acked =
            |span: &Value| span["state"] == "recorded" && !span["seq"].is_null() && span["acked"] == true;
        Ok(list(&coverage["spans"]).iter().all(is_acked))
    });
    waited.map(drop).with_context(|| format!("{} has {coverage}", site.name))
}
