//! Checksums, versions and locks of real servers. `holdfast-torture store --only break-in` has the rebuild after a theft.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::browser;
use holdfast_tests::cluster::{Cluster, Layout, play_in};
use holdfast_tests::scene::PATIENCE;
use serde_json::{Value, json};
use testbed::rig::{BucketKind, Daemon, StoreKind, StoredVersion, TestStore, Weather, eventually};
use wire::clock::wall;

/// 8.64 s.
const SHORTEST_DAYS: &str = "0.0001";

/// The story gets what `holdfast store init` has said.
fn play(
    hubs: u8,
    start: impl FnOnce(&Path) -> anyhow::Result<TestStore>,
    more: &str,
    story: impl FnOnce(&mut Cluster, &TestStore, &str) -> anyhow::Result<()>,
) {
    if !TestStore::can_have_versions() {
        return;
    }
    let prepare = || {
        let cluster = Cluster::new(Layout { hubs, sites: 1, one_camera: true, ..Layout::default() })?;
        let store = start(cluster.dir())?;
        store.configure(&cluster.hubs, more)?;
        anyhow::Ok((cluster, store))
    };
    let (cluster, store) = prepare().unwrap_or_else(|error| panic!("make a cluster with a store: {error:#}"));
    play_in(cluster, |cluster| {
        let said = store.init(&cluster.hubs[0])?.to_string();
        story(cluster, &store, &said)
    });
}

fn await_status(node: &Daemon, what: &str, holds: impl Fn(&Value) -> bool) -> anyhow::Result<Value> {
    eventually(&format!("{}: {what}", node.name), PATIENCE, || {
        let status = node.store_status()?;
        ensure!(holds(&status), "{status}");
        Ok(status)
    })
}

fn kinds(status: &Value) -> Vec<&str> {
    status["problems"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(|problem| problem["kind"].as_str())
        .collect()
}

fn await_new_packs(store: &TestStore) -> anyhow::Result<Vec<StoredVersion>> {
    let before = store.versions("packs/")?;
    eventually("there is a new pack", PATIENCE, || {
        let mut packs = store.versions("packs/")?;
        packs.retain(|pack| !pack.is_marker && !before.contains(pack));
        ensure!(!packs.is_empty(), "there is none");
        Ok(packs)
    })
}

fn await_removed(store: &TestStore, gone: &[StoredVersion]) -> anyhow::Result<()> {
    eventually("no version of them is left", PATIENCE, || {
        let mut left = store.versions("")?;
        left.retain(|version| gone.iter().any(|gone| gone.name == version.name));
        ensure!(left.is_empty(), "{left:?}");
        Ok(())
    })
}

#[test]
fn every_upload_has_a_checksum_unless_the_store_refuses_it() {
    let start = |dir: &Path| {
        let store = TestStore::with_versions(BucketKind::LockedByDefault, dir)?;
        store.set_weather(Weather::DemandingChecksums)?;
        Ok(store)
    };
    play(1, start, "", |cluster, store, said| {
        let hub = &cluster.hubs[0];
        ensure!(said.contains("could destroy footage that is older than 1 day"), "{said}");
        await_new_packs(store)?;
        ensure!(store.requests_hit() == 0, "an upload had no checksum");

        store.set_weather(Weather::Flipping)?;
        await_status(hub, "altered uploads are refused", |status| status["state"] == "failing")?;
        ensure!(store.requests_hit() > 0, "no bit was flipped");
        store.set_weather(Weather::Fine)?;
        let status = hub.await_stored(wall())?;
        ensure!(status["protection"]["bucket"]["checksums"] == "checked", "{status}");
        let report = hub.holdfast("store verify --all")?;
        ensure!(report["found"] == 0 && report["read_bytes"].as_u64() > Some(0), "{report}");

        store.set_weather(Weather::RefusingChecksums)?;
        await_status(hub, "it says that uploads are unchecked", |status| {
            status["protection"]["findings"].to_string().contains("refuses checksums")
        })?;
        hub.await_stored(wall()).map(drop)
    });
}

#[test]
fn expired_footage_leaves_a_bucket_with_versions_or_that_is_a_problem() {
    let start = |dir: &Path| {
        let store =
            TestStore::with_versions(BucketKind::Versioned, dir)?.restricted(&["s3:DeleteObjectVersion"])?;
        let rule = "<Rule><ID>tidy</ID><Status>Enabled</Status><Filter/><Expiration><Days>90</Days></Expiration></Rule>";
        store.set("lifecycle", "LifecycleConfiguration", rule)?;
        Ok(store)
    };
    play(1, start, "expire_every_s = 1", |cluster, store, said| {
        let hub = &cluster.hubs[0];
        ensure!(said.contains("tidy") && said.contains("could destroy all footage"), "{said}");
        let hidden = await_new_packs(store)?;
        hub.holdfast(&format!("retention set shop-1 --days {SHORTEST_DAYS} --yes"))?;
        await_status(hub, "both are problems", |status| {
            kinds(status) == ["store_keeps_deleted", "store_lifecycle_rule"]
        })?;
        eventually("a marker hides the pack", PATIENCE, || {
            ensure!(store.versions(&hidden[0].name)?.len() == 2, "it has none");
            Ok(())
        })?;

        store.set_rights(&[])?;
        hub.stop()?;
        hub.start()?;
        await_removed(store, &hidden)?;
        await_status(hub, "only the rule is left", |status| kinds(status) == ["store_lifecycle_rule"])?;
        await_removed(store, &await_new_packs(store)?)?;

        hub.stop()?;
        hub.wipe()?;
        let future = store.rebuild_with(hub, "", &["--as-of", "2999-01-01 00:00"]);
        ensure!(
            future.is_err_and(|error| error.to_string().contains("in the future")),
            "it knows the future"
        );
        Ok(())
    });
}

#[test]
fn locks_are_renewed_for_what_is_needed_also_after_the_keepers_death() {
    const LOCK: Duration = Duration::from_millis(17_280);
    let start = |dir: &Path| TestStore::with_versions(BucketKind::Lockable, dir)?.restricted(&[]);
    play(3, start, "expire_every_s = 1\nlock_days = 0.0002", |cluster, store, said| {
        ensure!(said.contains("can't destroy footage"), "{said}");
        let keeper = cluster.vault_node(0)?;
        let hub = &cluster.hubs[(keeper + 1) % 3];
        let held = await_new_packs(store)?;
        let (to, hour) = (wall(), Duration::from_secs(3600));
        let hold = json!({ "from_us": to - hour, "to_us": to, "until_us": to + hour, "reason": "theft" });
        hub.post("/sites/shop-1/holds", &hold)?;
        hub.holdfast(&format!("retention set shop-1 --days {SHORTEST_DAYS} --yes"))?;
        await_status(hub, "the longer lock is named", |status| {
            status["protection"]["findings"].to_string().contains("would be longer than a retention")
        })?;
        let plan = hub.holdfast_of(None, "plan")?.json;
        ensure!(plan["store"]["lock_renewals"].is_u64(), "{plan}");

        // A node that dies during its first upload has footage that no site sends again.
        hub.await_stored(wall())?;
        cluster.hubs[keeper].kill()?;
        hub.await_stored(wall())?;
        let (expiring, first_end) = (await_new_packs(store)?, wall() + 2 * LOCK);
        ensure!(store.locked_until(&expiring[0])? < wall() + LOCK, "the lock outlasts the retention");
        await_removed(store, &expiring)?;
        let mut needed = held;
        for prefix in ["holdfast.json", "keys/", "index/"] {
            needed.push(store.versions(prefix)?.into_iter().next().context(prefix)?);
        }
        eventually("all that is needed has a later lock", PATIENCE, || {
            for version in &needed {
                let (now, until) = (wall(), store.locked_until(version)?);
                ensure!(until > first_end.max(now + LOCK), "{version:?} is locked until {until} at {now}");
            }
            Ok(())
        })?;
        await_status(hub, "the store is protected", |status| status["protection"]["state"] == "protected")?;
        ensure!(
            hub.metrics()?
                .lines()
                .any(|line| line.starts_with("holdfast_store_protected") && line.ends_with(" 1"))
        );
        Ok(())
    });
}

#[test]
fn a_copy_of_the_bucket_is_protected_only_once_its_objects_are_locked() {
    let start = |dir: &Path| TestStore::with_versions(BucketKind::Lockable, dir);
    play(1, start, "lock_days = 1", |cluster, store, _| {
        let hub = &cluster.hubs[0];
        let is_protected = |status: &Value| status["protection"]["state"] == "protected";
        await_new_packs(store)?;
        await_status(hub, "the store is protected", is_protected)?;
        // The stop may leave a later pack without its index object. Nothing needs that one, so it gets no lock.
        let indexed = store.objects("packs/")?;
        await_new_packs(store)?;
        hub.stop()?;
        for object in store.objects("")? {
            store.write(&format!("copy/{}", object.name), &store.read(&object.name)?)?;
        }
        let mut copies = store.versions("copy/packs/")?;
        copies.retain(|copy| indexed.iter().any(|pack| copy.name.ends_with(&pack.name)));
        ensure!(!copies.is_empty(), "no pack was copied");
        copies.extend(store.versions("copy/keys/")?);
        ensure!(copies.iter().all(|copy| store.locked_until(copy).is_err()), "a copy is locked already");
        hub.change(|text| text.replace("/hub-objects\"", "/hub-objects/copy\""))?;
        hub.start()?;
        await_status(hub, "the copy is protected", is_protected)?;
        copies.iter().try_for_each(|copy| store.locked_until(copy).map(drop).context(copy.name.clone()))
    });
}

#[test]
#[ignore = "long: a browser, and three nodes with a locked bucket"]
fn the_web_interface_tells_what_the_locks_protect_and_keep() {
    let start = |dir: &Path| TestStore::with_versions(BucketKind::Lockable, dir)?.restricted(&[]);
    play(
        3,
        start,
        "expire_every_s = 1\nlock_days = 0.0002\nlock_past_retention = true",
        |cluster, store, _| {
            let keeper = cluster.vault_node(0)?;
            let (keeper, hub) = (&cluster.hubs[keeper], &cluster.hubs[(keeper + 1) % 3]);
            let dir = &cluster.dir().join("browser");
            std::fs::create_dir(dir)?;
            let rig = json!({ "hub": hub.url(), "tokenFile": hub.token_file(), "nodes": [keeper.name] });
            browser::run_described("store-locks", dir, rig, hub.namespace.as_deref(), |action| {
                if action.starts_with("kill-hub") {
                    hub.await_stored(wall())?;
                    return keeper.kill().map(drop);
                }
                await_new_packs(store)?;
                hub.holdfast(&format!("retention set shop-1 --days {SHORTEST_DAYS} --yes")).map(drop)
            })
        },
    );
}

fn is_unprotected(kind: StoreKind, why: &str) {
    play(
        1,
        |dir| TestStore::start(kind, dir),
        "lock_days = 7",
        |cluster, store, said| {
            let hub = &cluster.hubs[0];
            ensure!(said.contains(&format!("Stolen credentials could destroy all footage: {why}")), "{said}");
            hub.await_stored(wall())?;
            await_status(hub, "that is a problem", |status| {
                status["protection"]["state"] == "unprotected" && kinds(status) == ["store_unprotected"]
            })?;
            hub.stop()?;
            hub.wipe()?;
            let refused = store.rebuild_with(hub, "", &["--as-of", "-1s"]);
            ensure!(
                refused.is_err_and(|error| error.to_string().contains("keeps no versions")),
                "it has no past"
            );
            Ok(())
        },
    );
}

#[test]
fn a_bucket_without_object_lock_takes_footage_and_is_unprotected() {
    is_unprotected(StoreKind::Minio, "the bucket has no Object Lock");
}

#[test]
fn a_lock_of_the_mode_governance_doesnt_protect_on_minio() {
    let start = |dir: &Path| TestStore::with_versions(BucketKind::Lockable, dir)?.restricted(&[]);
    play(1, start, "lock_days = 7\nlock_mode = \"governance\"", |cluster, _, said| {
        ensure!(said.contains("can override locks") && said.contains("choose its own time"), "{said}");
        await_status(&cluster.hubs[0], "that is a problem", |status| kinds(status) == ["store_unprotected"])
            .map(drop)
    });
}

#[test]
#[ignore = "long: it needs Garage"]
fn garage_accepts_a_lock_and_is_unprotected() {
    is_unprotected(StoreKind::Garage, "the store accepts a lock and ignores it");
}
