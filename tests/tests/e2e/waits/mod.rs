//! What an administrator's token asks to destroy waits, is announced, and can be cancelled.

mod at_sites;
mod cases;
mod every_operation;

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::browser;
use holdfast_tests::http_receiver::HttpReceiver;
use holdfast_tests::scene::{self, PATIENCE, QUICK, camera, site};
use ops::client::Client;
use serde_json::{Value, json};
use testbed::rig::{Daemon, Rig, RigPlan, StoreKind, TestStore, eventually, wait_until};
use wire::UnixMicros;
use wire::clock::wall;

/// The shortest that the API takes: 8.64 s.
const SHORTEST_DAYS: f64 = 0.0001;
/// By this age, a hub that doesn't wait has deleted footage under [`SHORTEST_DAYS`].
const OVERDUE: Duration = Duration::from_secs(15);
const HOOK: &str = "/hook";

/// A hub with a store whose changes wait ten minutes, and acknowledged footage of `shop-1/till-1`.
struct Stage {
    rig: Rig,
    store: TestStore,
    alerts: HttpReceiver,
    from: UnixMicros,
    to: UnixMicros,
}

fn play(nodes: usize, story: impl FnOnce(&Stage) -> anyhow::Result<()>) {
    let mut dir = tempfile::Builder::new().prefix("holdfast-waits-").tempdir().expect("make a folder");
    let plan = RigPlan::new(nodes, vec![site("shop-1", vec![camera("till-1")])], QUICK);
    let mut stage = Stage {
        rig: Rig::with_plan(dir.path(), plan).expect("make a rig"),
        store: TestStore::start(StoreKind::Directory, dir.path()).expect("start a store"),
        alerts: HttpReceiver::start().expect("listen for alerts"),
        from: UnixMicros(0),
        to: UnixMicros(0),
    };
    if let Err(error) = stage.start().and_then(|()| story(&stage)) {
        dir.disable_cleanup(true);
        stage.rig.print_logs();
        panic!("{error:#}");
    }
}

impl Stage {
    fn start(&mut self) -> anyhow::Result<()> {
        self.store.configure(&self.rig.hubs, "expire_every_s = 1")?;
        for node in &self.rig.hubs {
            node.set_wait(600)?;
            let alert = format!("\n[[alert]]\nwebhook = \"{}\"\nafter_s = 3600\n", self.alerts.url(HOOK));
            node.change(|text| format!("{text}{alert}"))?;
        }
        self.rig.start()?;
        let hub = &self.rig.hubs[0];
        self.store.init(hub)?;
        wait_until("the camera is recorded", PATIENCE, || {
            Ok(hub.get("/status")?["recording"]["shop-1"]["cameras"][0]["recorded_now"] == true)
        })?;
        self.from = wall() + Duration::from_secs(1);
        self.to = self.from + Duration::from_secs(2);
        eventually("the footage is at the hub", PATIENCE, || self.export(hub))?;
        hub.await_stored(wall() + Duration::from_secs(QUICK.segment_s)).map(drop)
    }

    /// Fails unless all of the footage is there.
    fn export(&self, node: &Daemon) -> anyhow::Result<Vec<u8>> {
        let (camera, range) =
            ("/sites/shop-1/cameras/till-1", format!("from={}&to={}", self.from.0, self.to.0));
        let coverage = node.get(&format!("{camera}/coverage?{range}"))?;
        ensure!(coverage["recorded_s"] == 2.0, "{}: {coverage:#}", node.name);
        node.download(&format!("{camera}/export.mp4?{range}"))
    }

    fn hold(&self) -> Value {
        let until = self.to + Duration::from_secs(35 * 86_400);
        json!({ "from_us": self.from, "to_us": self.to, "until_us": until, "reason": "burglary" })
    }

    /// A client with an administrator's API token of the name `thief`.
    fn thief(&self, node: &Daemon) -> anyhow::Result<Client> {
        self.client(node, "thief", &json!([{ "role": "administrator", "scope": "all", "export": true }]))
    }

    /// A client with a new API token.
    fn client(&self, node: &Daemon, name: &str, grants: &Value) -> anyhow::Result<Client> {
        let made = node.post("/tokens", &json!({ "name": name, "days": 1, "grants": grants }))?;
        let file = self.rig.dir().join(name);
        std::fs::write(&file, made["token"].as_str().with_context(|| made.to_string())?)?;
        Client::open(&node.url(), &file, PATIENCE)
    }

    /// Waits until the footage would be gone, and checks that the store has lost nothing meanwhile.
    fn outlast_the_retention(&self, packs: &[String]) -> anyhow::Result<()> {
        wait_until("the footage is overdue", PATIENCE, || {
            let left = self.packs()?;
            ensure!(
                packs.iter().all(|pack| left.contains(pack)),
                "packs were deleted: {packs:?}, then {left:?}"
            );
            Ok(wall() > self.to + OVERDUE)
        })
        .map(drop)
    }

    fn packs(&self) -> anyhow::Result<Vec<String>> {
        Ok(self.store.objects("packs/")?.into_iter().map(|pack| pack.name).collect())
    }
}

fn announced(node: &Daemon) -> anyhow::Result<Vec<Value>> {
    let problems = node.get("/problems")?["problems"].as_array().cloned().unwrap_or_default();
    Ok(problems.into_iter().filter(|problem| problem["kind"] == "deletion_waits").collect())
}

fn shorten(client: &Client, days: f64) -> anyhow::Result<Value> {
    client.post(
        "/retention",
        &json!({ "rules": [{ "site": "shop-1", "days": days }], "accept_deletion": true }),
    )
}

fn holds_at_site(rig: &Rig) -> anyhow::Result<usize> {
    Ok(rig.sites[0].holdfast("hold list")?["holds"].as_array().context("the site lists its holds")?.len())
}

#[test]
fn a_token_that_releases_the_holds_and_shortens_the_retention_deletes_nothing_before_the_wait_is_over() {
    play(3, |stage| {
        let (rig, packs) = (&stage.rig, stage.packs()?);
        let keeper = rig.keeper(0)?;
        let [keeper, other, victim] = [0, 1, 2].map(|step| &rig.hubs[(keeper + step) % 3]);
        let (thief, hold) =
            (stage.thief(keeper)?, keeper.post("/sites/shop-1/holds", &stage.hold())?["hold"].clone());
        wait_until("the site has the hold", PATIENCE, || Ok(holds_at_site(rig)? == 1))?;

        thief.post(
            "/silences",
            &json!({ "site": "shop-1", "until_us": wall() + Duration::from_secs(3600) }),
        )?;
        shorten(&thief, 30.0)?;
        let release = || thief.post(&format!("/sites/shop-1/holds/{hold}/release"), &json!({}));
        release()?;
        // Without a forecast, a change becomes a problem after five seconds.
        let quiet_until = wall() + Duration::from_secs(6);
        wait_until("what deletes nothing stays quiet", PATIENCE, || {
            ensure!(announced(other)?.is_empty(), "{:#?}", announced(other));
            Ok(wall() > quiet_until)
        })?;
        ensure!(
            stage.alerts.requests(HOOK).is_empty()
                && other.holdfast("deletions")?["deletions"][1].is_object()
        );

        let answer = shorten(&thief, SHORTEST_DAYS)?;
        ensure!(answer["message"].to_string().contains("after a wait of 10 min"), "{answer:#}");
        let first_deleted = answer["deleted"][0]["from_us"].as_i64();
        ensure!(
            first_deleted.is_some_and(|first| first <= stage.from.0),
            "the released hold counts: {answer:#}"
        );
        for node in &rig.hubs {
            eventually(&format!("{} tells what will go, when, and who asked", node.name), PATIENCE, || {
                let told = json!(announced(node)?).to_string();
                let expected =
                    ["thief released hold", "thief shortened the retention of shop-1", "deleted in 9 min"];
                ensure!(
                    expected.iter().all(|words| told.contains(words)) && !told.contains("unknown"),
                    "{told}"
                );
                Ok(())
            })?;
        }
        let acknowledged = thief.post("/silences", &json!({ "problem": announced(keeper)?[0]["id"] }));
        ensure!(acknowledged.is_err_and(|error| error.to_string().contains("can't be silenced")));
        wait_until("the alert has arrived", PATIENCE, || {
            Ok(stage.alerts.requests(HOOK).iter().any(|alert| alert.body.contains("thief shortened")))
        })?;

        let remove = |dry_run: bool| {
            thief.post(
                "/nodes",
                &json!({ "action": "remove", "name": victim.name, "lost": true, "dry_run": dry_run }),
            )
        };
        ensure!(remove(false).is_err_and(|error| error.to_string().contains("isn't lost")));
        ensure!(remove(true)?.to_string().contains("isn't lost"));
        victim.kill()?;
        let would = eventually("a dead node can be written off", PATIENCE, || remove(true))?;
        ensure!(!would.to_string().contains("isn't lost"), "{would:#}");
        stage.outlast_the_retention(&packs)?;
        for node in [keeper, other] {
            stage.export(node)?;
            ensure!(announced(node)?.len() == 2, "{:#?}", announced(node));
        }
        ensure!(holds_at_site(rig)? == 1, "the site has let the hold go");

        let cancelled = other.holdfast("deletions cancel")?;
        ensure!(cancelled["cancelled"].as_array().map(Vec::len) == Some(3), "{cancelled:#}");
        let (holds, rules) = (other.get("/holds")?, other.get("/retention")?);
        ensure!(holds["holds"][0]["hold"] == hold && holds["holds"][0]["released_us"].is_null(), "{holds:#}");
        ensure!(rules["rules"][1].is_null() && announced(other)?.is_empty(), "{rules:#}");

        for node in &rig.hubs {
            node.set_wait(3)?;
        }
        [keeper, other].iter().try_for_each(|node| node.signal("HUP"))?;
        victim.start()?;
        wait_until(
            "the wait is shorter",
            PATIENCE,
            || Ok(keeper.get("/deletions")?["shorten_after_s"] == 3),
        )?;
        let asked = wall();
        release().and_then(|_| shorten(&thief, SHORTEST_DAYS))?;
        wait_until("the footage has expired", PATIENCE, || Ok(!stage.packs()?.contains(&packs[0])))?;
        ensure!(wall().since(asked) >= Duration::from_secs(3), "it didn't wait");
        wait_until("hub and site have let go", PATIENCE, || {
            Ok(holds_at_site(rig)? == 0 && stage.export(keeper).is_err() && announced(keeper)?.is_empty())
        })
        .map(drop)
    });
}

/// The steps are in `ops/web/browser/deletions.spec.ts`.
#[test]
#[ignore = "a browser"]
fn a_waiting_deletion_is_shown_and_cancelled_in_a_browser() {
    browser::isolate_network();
    scene::play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        scene.rig.hubs[0].set_wait(259_200)?;
        scene.start()?;
        browser::run(scene, "deletions")
    });
}
