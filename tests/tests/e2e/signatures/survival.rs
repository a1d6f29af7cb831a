//! Signatures and receipts outlive certificates, nodes and the whole hub.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::cluster::{Cluster, Layout, play_with_store};
use holdfast_tests::scene::PATIENCE;
use serde_json::{Value, json};
use testbed::rig::{Daemon, StoreKind, eventually};
use wire::UnixMicros;
use wire::clock::wall;

use super::{Period, is_confirmed, list, recorder_key, save_authority};
use crate::e2e::join::{await_renewal, backdate_certificate};

/// Footage of the site, and the key of its recorder.
struct Evidence {
    periods: Vec<Period>,
    key: String,
}

#[test]
#[ignore = "long: three nodes, a store and a rebuild"]
fn signatures_survive_expiry_renewal_a_dead_node_a_revocation_and_a_rebuild() {
    let layout = Layout { hubs: 3, sites: 1, one_camera: true, ..Layout::default() };
    play_with_store(layout, StoreKind::Directory, "cache_mb = 0", |cluster, store| {
        let shop = &cluster.sites[0].agent;
        let evidence = Evidence { periods: record_across_a_renewal(cluster)?, key: recorder_key(shop)? };
        let keeper = &cluster.hubs[cluster.keeper(0)?];
        let original = evidence.at(cluster, keeper)?;
        for node in cluster.daemons() {
            evidence.is_unchanged(cluster, node, &original)?;
        }

        // From here on, only the store has the footage and the receipts.
        shop.kill()?;
        keeper.await_stored(wall())?;
        keeper.kill()?;
        let living: Vec<_> = cluster.hubs.iter().filter(|node| node.is_running()).collect();
        for node in &living {
            evidence.is_unchanged(cluster, node, &original).context("the keeper is dead")?;
        }

        eventually("the site is revoked", PATIENCE, || living[0].holdfast("revoke shop-1"))?;
        await_backup(living[0])?;
        living.iter().try_for_each(|node| node.kill().map(drop))?;
        cluster.hubs.iter().try_for_each(Daemon::wipe)?;
        let rebuilt = &cluster.hubs[0];
        store.rebuild(rebuilt)?;
        rebuilt.start()?;
        evidence.is_unchanged(cluster, rebuilt, &original).context("the hub is rebuilt")?;
        let file = evidence.periods[0].export(rebuilt, cluster.dir().join("rebuilt.mp4"))?;
        file.verify_with(&cluster.authority())?
            .passes_as("verified")?
            .says("site shop-1 (key revoked)")
            .map(drop)
    });
}

/// Returns footage from before the site's certificate expired, from while it was expired, and from after its renewal.
fn record_across_a_renewal(cluster: &Cluster) -> anyhow::Result<Vec<Period>> {
    let shop = &cluster.sites[0].agent;
    let (valid, certificate) = (Period::next_at(shop)?, shop.config.with_file_name("site.pem"));
    shop.stop()?;
    backdate_certificate(&certificate, &cluster.hubs[0].config, wall() - Duration::from_secs(3600))?;
    cluster.hubs.iter().try_for_each(|node| shop.cut(node))?;
    shop.start()?;
    let expired = Period::next_at(shop)?;
    cluster.daemons().try_for_each(Daemon::heal)?;
    await_renewal(&certificate)?;
    cluster.await_home(0)?;
    Ok(vec![valid, expired, Period::next_at(shop)?])
}

/// Waits for a backup of the control log as it is now. A new account has one made at once.
fn await_backup(node: &Daemon) -> anyhow::Result<()> {
    node.post("/users", &json!({ "user": "last", "grants": [] }))?;
    let changed = wall();
    eventually("the hub is backed up", PATIENCE, || {
        let status = node.store_status()?;
        let done = |node: &Value| node["report"]["backup"]["done_us"].as_i64().map(UnixMicros);
        ensure!(list(&status["nodes"]).iter().any(|node| done(node) > Some(changed)), "{status}");
        Ok(())
    })
}

impl Evidence {
    /// The times of the site's footage and of its receipts, as a daemon exports them. Fails unless they are verified.
    fn at(&self, cluster: &Cluster, daemon: &Daemon) -> anyhow::Result<Vec<Value>> {
        let node = if daemon.name == "shop-1" { &cluster.hubs[0] } else { daemon };
        let authority = save_authority(node, cluster.dir().join("fresh-ca.pem"))?;
        let flags = ["--ca", &authority.to_string_lossy(), "--recorder-key", &self.key];
        let mut times = Vec::new();
        for period in &self.periods {
            let file = cluster.dir().join("export.mp4");
            let file = period.export_when(daemon, file, " --recorder site", is_confirmed)?;
            let verified = file.verify(&flags)?.passes_as("verified")?.has_roles(&["recorder"])?;
            times.extend(
                verified.footage().iter().map(|part| json!([part["from"], part["to"], part["received"]])),
            );
        }
        Ok(times)
    }

    fn is_unchanged(&self, cluster: &Cluster, daemon: &Daemon, original: &[Value]) -> anyhow::Result<()> {
        let found = self.at(cluster, daemon).with_context(|| format!("at {}", daemon.name))?;
        ensure!(
            found == original,
            "{} says {}, and the keeper said {}",
            daemon.name,
            json!(found),
            json!(original)
        );
        Ok(())
    }
}
