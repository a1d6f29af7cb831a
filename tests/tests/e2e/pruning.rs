//! Machines whose index is pruned reconcile with machines that lack those entries.

use std::ops::Range;
use std::time::Duration;

use anyhow::{Context, ensure};
use archive::{Archive, ArchiveChange};
use holdfast_tests::account::open;
use holdfast_tests::rot;
use holdfast_tests::scene::{PATIENCE, QUICK, camera, ends, play, site, spans};
use media::proof::verify_export;
use retention::plan::DeletionRules;
use retention::{OwedLedgers, PRUNING_MARGIN, PruningRules, prune};
use serde_json::{Value, json};
use testbed::rig::{Daemon, EmulatedWan, Rig, RigPlan, eventually, programs};
use wire::clock::wall;
use wire::proto::GapCause;
use wire::{LedgerId, Seq, UnixMicros};

const CAMERA: &str = "/sites/shop-1/cameras/till-1";

/// The first four segments of the site's first run.
struct Footage {
    ledger: LedgerId,
    segments: Vec<(u64, Range<UnixMicros>)>,
    /// Whether the ledgers with tombstones sort before this one, which decides the order in which they are sent. `None`: either.
    tombstones_first: Option<bool>,
}

impl Footage {
    /// Stops the agent once its keeper has them, and then the keeper.
    fn record(agent: &Daemon, keeper: &Daemon) -> anyhow::Result<Self> {
        eventually("the keeper has four segments", PATIENCE, || {
            ensure!(rot::names(&keeper.store)?.len() >= 4);
            Ok(())
        })?;
        agent.stop()?;
        keeper.stop()?;
        let vault = open(&keeper.store)?;
        let (ledger, record) =
            vault.ledgers().into_iter().max_by_key(|(_, record)| record.bytes).context("no ledger")?;
        let entries = vault.remaining_entries(&ledger, 0..record.next)?;
        let times = |(seq, entry): &(Seq, wire::entry::Entry)| {
            let segment = entry.segment()?;
            Some((seq.0, UnixMicros(segment.start_us)..UnixMicros(segment.end_us)))
        };
        let segments: Vec<_> = entries.iter().filter_map(times).take(4).collect();
        ensure!(segments.len() == 4, "{segments:?}");
        Ok(Self { ledger, segments, tombstones_first: None })
    }

    /// Deletes the first segments in a stopped daemon's archive, as its retention would.
    fn expire(&self, archive: &Archive, count: usize, is_vault: bool) -> anyhow::Result<()> {
        let site = archive.ledger(&self.ledger).context("it has the ledger")?.site()?;
        let origin = std::iter::repeat_with(archive::random_origin_id)
            .find(|origin| self.tombstones_first.is_none_or(|first| first == (*origin < self.ledger.origin)))
            .context("an origin")?;
        let (own, at) = (LedgerId { origin, ..self.ledger.clone() }, wall());
        archive.submit_blocking(match is_vault {
            true => ArchiveChange::OpenSalvage { ledger: own.clone(), site, opened: at },
            false => ArchiveChange::Open { ledger: own.clone(), site, opened: at },
        })?;
        let (of, seqs) = (self.ledger.clone(), (0..self.segments[count].0).into());
        archive.submit_blocking(ArchiveChange::Free {
            ledger: own.clone(),
            at,
            of,
            seqs,
            cause: GapCause::Expired,
        })?;
        archive.submit_blocking(ArchiveChange::End { ledger: own })?;
        archive.delete_freed_files(count)?;
        Ok(())
    }

    /// Also prunes their entries.
    fn prune(&self, daemon: &Daemon, count: usize, is_vault: bool) -> anyhow::Result<()> {
        let archive = open(&daemon.store)?;
        self.expire(&archive, count, is_vault)?;
        prune(&archive, &rules(Duration::ZERO), wire::clock::TrustedTime::assumed(wall()))?;
        self.ensure_pruned(&archive, count)
    }

    fn ensure_pruned(&self, archive: &Archive, count: usize) -> anyhow::Result<()> {
        for (index, (seq, _)) in self.segments.iter().enumerate() {
            let is_pruned = archive.is_pruned(&self.ledger, Seq(*seq));
            ensure!(is_pruned == (index < count), "segment {index} in {}", archive.dir().display());
        }
        Ok(())
    }

    /// What a machine says of their time: state, cause and end of each span.
    fn timeline(&self, daemon: &Daemon) -> anyhow::Result<Vec<(Value, Value, UnixMicros)>> {
        let (from, to) = (self.segments[0].1.start, self.segments[3].1.end);
        let coverage = daemon.get(&format!("{CAMERA}/coverage?from={}&to={}", from.0, to.0))?;
        ensure!(coverage["unexplained_s"] == 0.0, "{coverage:#}");
        let span = |span: &Value| (span["state"].clone(), span["cause"].clone(), ends(span).1);
        Ok(spans(&coverage)?.iter().map(span).collect())
    }

    /// Waits until a machine says that the first segments have expired, and exports the others with proof.
    fn await_served(&self, daemon: &Daemon, expired: usize) -> anyhow::Result<()> {
        let (gone, held) = self.segments.split_at(expired);
        let mut expected = vec![(json!("gap"), json!("expired"), gone[expired - 1].1.end)];
        expected.extend(held.iter().map(|(_, time)| (json!("recorded"), Value::Null, time.end)));
        eventually(&format!("{} has the timeline", daemon.name), PATIENCE, || {
            let timeline = self.timeline(daemon)?;
            ensure!(timeline == expected, "{timeline:?} instead of {expected:?}");
            Ok(())
        })?;
        let (from, to) = (held[0].1.start, self.segments[3].1.end);
        let export = daemon.download(&format!("{CAMERA}/export.mp4?from={}&to={}", from.0, to.0))?;
        let report = verify_export(export.as_slice());
        ensure!(report.ok && report.fragments > 0 && report.proven == report.fragments, "{report:?}");
        Ok(())
    }
}

fn rules(margin: Duration) -> DeletionRules {
    DeletionRules {
        pruning: Some(PruningRules { margin, owed: OwedLedgers::None }),
        ..DeletionRules::default()
    }
}

fn await_in_sync(agent: &Daemon, keeper: &Daemon) -> anyhow::Result<()> {
    eventually("the site is in sync with its keeper", PATIENCE, || {
        let (uplink, plan) =
            (agent.get("/status")?["uplink"].clone(), keeper.get("/sites/shop-1/reconcile")?);
        let is_done =
            uplink["connected"] == true && uplink["unacked"] == 0 && uplink["quarantined"] == json!([]);
        ensure!(is_done && plan["equal"] == true, "{uplink:#}\n{plan:#}");
        Ok(())
    })
}

/// Of a stopped daemon.
fn verify(program: &str, daemon: &Daemon) -> anyhow::Result<()> {
    let output = std::process::Command::new(programs::sibling_binary(program)?)
        .arg("verify")
        .arg(&daemon.store)
        .output()?;
    ensure!(output.status.success(), "{output:?}");
    Ok(())
}

/// The stopped agent gets an empty disk, and restores everything.
fn replace_machine(agent: &Daemon) -> anyhow::Result<()> {
    std::fs::remove_dir_all(&agent.store)?;
    agent.change(|text| text.replace("[archive]\n", "[archive]\nrestore = \"all\"\n"))?;
    agent.start()
}

fn with_nodes(
    nodes: usize,
    story: impl FnOnce(&Rig<EmulatedWan>) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let mut dir = tempfile::Builder::new().prefix("holdfast-pruning-").tempdir()?;
    let plan = RigPlan::new(nodes, vec![site("shop-1", vec![camera("till-1")])], QUICK);
    let rig = Rig::on(EmulatedWan::new(Duration::from_millis(20))?, dir.path(), plan)?;
    story(&rig).inspect_err(|_| {
        dir.disable_cleanup(true);
        rig.print_logs();
    })
}

#[test]
fn a_wiped_hub_reconciles_with_a_pruned_site() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        let (agent, hub) = (&scene.rig.sites[0].agent, &scene.rig.hubs[0]);
        scene.start()?;
        let footage = Footage::record(agent, hub)?;
        footage.prune(agent, 2, false)?;
        hub.wipe()?;
        hub.start()?;
        agent.start()?;
        await_in_sync(agent, hub)?;
        [agent, hub].into_iter().try_for_each(|daemon| footage.await_served(daemon, 2))?;
        agent.stop()?;
        hub.stop()?;
        footage.ensure_pruned(&open(&hub.store)?, 2)?;
        verify("dc-hub", hub)
    });
}

#[test]
#[ignore = "long: three starts of the agent; ops/test.sh --long"]
fn a_replaced_machine_restores_from_a_pruned_hub() {
    [true, false].into_iter().for_each(restore_from_a_pruned_hub);
}

fn restore_from_a_pruned_hub(tombstones_first: bool) {
    with_nodes(1, |rig| {
        let (agent, hub) = (&rig.sites[0].agent, &rig.hubs[0]);
        rig.start()?;
        let footage = Footage { tombstones_first: Some(tombstones_first), ..Footage::record(agent, hub)? };
        footage.prune(agent, 3, false)?;
        footage.prune(hub, 2, true)?;
        hub.start()?;
        agent.start()?;
        await_in_sync(agent, hub)?;
        footage.await_served(hub, 2)?;
        agent.stop()?;
        replace_machine(agent)?;
        eventually("the restore is allowed", PATIENCE, || hub.holdfast("restore allow shop-1 --for 1h"))?;
        // What had expired on the old machine stays at the hub alone.
        footage.await_served(agent, 3)?;
        footage.await_served(hub, 2)?;
        await_in_sync(agent, hub)?;
        agent.stop()?;
        footage.ensure_pruned(&open(&agent.store)?, 2)?;
        verify("site-agent", agent)
    })
    .expect("the new machine has what had not expired");
}

#[test]
#[ignore = "long: three nodes, a move and a drain; ops/test.sh --long"]
fn a_new_keeper_gets_the_footage_that_the_site_has_pruned_and_the_former_keeper_has() {
    with_nodes(3, |rig| {
        rig.start()?;
        let keeper = eventually("the site has a keeper", PATIENCE, || rig.keeper(0))?;
        let (agent, former, new) = (&rig.sites[0].agent, &rig.hubs[keeper], &rig.hubs[(keeper + 1) % 3]);
        let footage = Footage::record(agent, former)?;
        footage.prune(agent, 3, false)?;
        footage.prune(former, 1, true)?;
        eventually("the site moves", PATIENCE, || {
            new.holdfast(&format!("vault move shop-1 --to {}", new.name))
        })?;
        agent.start()?;
        eventually("the new keeper has only the site's word", PATIENCE, || {
            let uplink = agent.get("/status")?["uplink"].clone();
            ensure!(!rot::names(&new.store)?.is_empty() && uplink["unacked"] == 0, "{uplink:#}");
            Ok(())
        })?;
        former.start()?;
        await_in_sync(agent, new)?;
        footage.await_served(new, 1)?;
        new.holdfast(&format!("node drain {} --timeout 60", former.name))?;
        former.stop()?;
        footage.await_served(new, 1)?;
        agent.stop()?;
        new.stop()?;
        footage.ensure_pruned(&open(&new.store)?, 1)?;
        verify("dc-hub", new)
    })
    .unwrap();
}

#[test]
#[ignore = "long: waits for rounds of retention; ops/test.sh --long"]
fn site_and_hub_prune_by_themselves_what_has_been_gone_for_the_margin() {
    with_nodes(1, |rig| {
        let (agent, hub) = (&rig.sites[0].agent, &rig.hubs[0]);
        rig.start()?;
        let footage = Footage::record(agent, hub)?;
        let pauses = testbed::rig::Pauses::new(rig.dir())?;
        for (daemon, is_vault) in [(hub, true), (agent, false)] {
            let archive = open(&daemon.store)?;
            footage.expire(&archive, 2, is_vault)?;
            ensure!(
                prune(
                    &archive,
                    &rules(PRUNING_MARGIN),
                    wire::clock::TrustedTime::assumed(wall() - 2 * PRUNING_MARGIN)
                )? == 0
            );
            drop(archive);
            // The ledger with the tombstone may have its turn first.
            while !open(&daemon.store)?.is_pruned(&footage.ledger, Seq(footage.segments[1].0)) {
                pauses.arm("prune/committed")?;
                daemon.start_with(&[pauses.variable()])?;
                pauses.await_frozen("prune/committed", std::slice::from_ref(daemon), PATIENCE)?;
                daemon.kill()?;
            }
            footage.ensure_pruned(&open(&daemon.store)?, 2)?;
            daemon.start()?;
        }
        await_in_sync(agent, hub)?;
        [agent, hub].into_iter().try_for_each(|daemon| footage.await_served(daemon, 2))
    })
    .unwrap();
}
