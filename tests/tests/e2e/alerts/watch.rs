//! A hub with a mail server and a receiver of webhooks, and what arrives there.

use std::time::Duration;

use anyhow::{Context, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use holdfast_tests::http_receiver::{HttpReceiver, ReceivedRequest};
use holdfast_tests::mail_server::{MAIL_PASSWORD, MailServer};
use holdfast_tests::scene::{PATIENCE, STANDBY, camera, site};
use ring::hmac;
use serde_json::Value;
use testbed::rig::{Process, Rig, RigPlan, eventually, programs, wait_until};
use wire::UnixMicros;
use wire::clock::wall;

pub(super) const AFTER: Duration = Duration::from_secs(4);
pub(super) const OVER_AFTER: Duration = Duration::from_secs(2);
pub(super) const LATE_MAX: Duration = Duration::from_secs(10);
pub(super) const HOOK: &str = "/hook/a-secret-path";
pub(super) const CAMERA: &str = "camera/shop-1/till-2";
pub(super) const SITE: &str = "site/shop-1";
/// A new rule takes what is wrong this early for the effect of a start, and waits longer.
const WAKING: Duration = Duration::from_secs(6);
const SECRET: &str = "a secret that signs webhooks";
/// The second camera has a server of its own, so that it can die alone.
const SECOND_CAMERA_PORT: u16 = 8654;

pub(super) struct Watch {
    second_camera: Option<Process>,
    pub(super) rig: Rig,
    pub(super) mail: MailServer,
    pub(super) receiver: HttpReceiver,
    /// How many messages of each channel the test has accounted for.
    counted: usize,
}

/// Runs `story` once `nodes` nodes and a site with two cameras have no problems. They have no alerts yet.
pub(super) fn play(nodes: usize, story: impl FnOnce(&mut Watch) -> anyhow::Result<()>) {
    let mut dir = tempfile::Builder::new().prefix("holdfast-alerts-").tempdir().expect("make a folder");
    let watch = (|| {
        let sites = vec![site("shop-1", vec![camera("till-1"), camera("till-2")])];
        let rig = Rig::with_plan(dir.path(), RigPlan::new(nodes, sites, STANDBY))?;
        let (mail, receiver) = (MailServer::start(dir.path())?, HttpReceiver::start()?);
        anyhow::Ok(Watch { second_camera: None, rig, mail, receiver, counted: 0 })
    })();
    let mut watch = watch.unwrap_or_else(|error| panic!("{error:#}"));
    if let Err(error) =
        watch.start().and_then(|()| story(&mut watch)).and_then(|()| watch.no_secret_is_logged())
    {
        dir.disable_cleanup(true);
        watch.rig.print_logs();
        panic!("{error:#}\nwebhooks: {:#?}\nmails: {:#?}", watch.receiver.requests(HOOK), watch.mail.mails());
    }
}

impl Watch {
    fn start(&mut self) -> anyhow::Result<()> {
        self.rig.sites[0]
            .change(|text| text.replace(":8554/till-2", &format!(":{SECOND_CAMERA_PORT}/till-2")))?;
        self.start_camera()?;
        self.rig.start()?;
        eventually("the site is protected", PATIENCE, || {
            let why = self.rig.why(0, 0)?;
            let is_protected = ["till-1", "till-2"].iter().all(|camera| {
                let mut all = why["protection"].as_object().into_iter().flatten();
                all.any(|(name, how)| name.contains(camera) && how == "Protected")
            });
            ensure!(is_protected && why["known"]["placement"].is_string(), "{why:#}");
            Ok(())
        })?;
        self.await_well(|_| true).map(drop)
    }

    pub(super) fn start_camera(&mut self) -> anyhow::Result<()> {
        let (site, dir) = (&self.rig.sites[0], self.rig.dir().join("second-camera"));
        std::fs::create_dir_all(&dir)?;
        let command =
            programs::cameras(&site.address().to_string(), SECOND_CAMERA_PORT, &dir, &site.cameras[1..])?;
        let mut process =
            Process::start("second camera", &command, site.namespace.as_deref(), &dir.join("server.log"))?;
        process.await_line("ready", PATIENCE)?;
        self.second_camera = Some(process);
        Ok(())
    }

    /// Returns when it did.
    pub(super) fn kill_camera(&mut self) -> anyhow::Result<UnixMicros> {
        let at = wall();
        self.second_camera.take().context("the camera is dead")?.kill().map(|()| at)
    }

    /// The keys of `[[alert]]` for a signed webhook.
    pub(super) fn webhook(&self) -> String {
        format!("webhook = \"{}\"\nsecret = \"{SECRET}\"\n", self.receiver.url(HOOK))
    }

    /// One rule for both channels.
    pub(super) fn tell_of_everything(&self) -> anyhow::Result<()> {
        self.configure(&rule(&format!("mail = [\"ops@example.com\"]\n{}", self.webhook())))
    }

    /// Adds `sections` and `[mail]` at every node, without a restart.
    pub(super) fn configure(&self, sections: &str) -> anyhow::Result<()> {
        for node in &self.rig.hubs {
            node.change(|text| format!("{text}{}{sections}", self.mail.section()))?;
            node.signal("HUP")?;
        }
        wait_until("the nodes have reloaded", PATIENCE, || {
            let mut logs =
                self.rig.hubs.iter().map(|node| std::fs::read_to_string(&node.log).unwrap_or_default());
            Ok(logs.all(|log| log.contains("configuration reloaded")))
        })?;
        self.expect_nothing_for(WAKING)?;
        self.await_well(|_| true).map(drop)
    }

    /// At the leader, without notices about the hub as a whole.
    fn problems(&self, is_meant: impl Fn(&Value) -> bool) -> anyhow::Result<Vec<Value>> {
        let node = if self.rig.hubs.len() == 1 { 0 } else { self.rig.leader()? };
        let answer = self.rig.hubs[node].get("/problems")?;
        let all = answer["problems"].as_array().context("no problems")?.iter();
        let counts = |problem: &&Value| problem["severity"] != "notice" || problem["site"].is_string();
        Ok(all.filter(counts).filter(|problem| is_meant(problem)).cloned().collect())
    }

    /// Returns when the status first showed such a problem.
    pub(super) fn await_problem(&self, is_meant: impl Fn(&Value) -> bool) -> anyhow::Result<UnixMicros> {
        eventually("the hub shows the problem", PATIENCE, || {
            ensure!(!self.problems(&is_meant)?.is_empty(), "it shows {:#?}", self.problems(|_| true)?);
            Ok(wall())
        })
    }

    /// Returns when the status first showed no such problem.
    pub(super) fn await_well(&self, is_meant: impl Fn(&Value) -> bool) -> anyhow::Result<UnixMicros> {
        eventually("the problems are gone", PATIENCE, || {
            let problems = self.problems(&is_meant)?;
            ensure!(problems.is_empty(), "the hub shows {problems:#?}");
            Ok(wall())
        })
    }

    /// All webhooks so far. Each must have a valid signature.
    pub(super) fn messages(&self) -> anyhow::Result<Vec<Value>> {
        self.receiver.requests(HOOK).iter().map(verified).collect()
    }

    /// `begun` for what happened at `fault`, and was in the status at `shown`.
    pub(super) fn expect_begun(
        &mut self,
        key: &str,
        fault: UnixMicros,
        shown: UnixMicros,
    ) -> anyhow::Result<Value> {
        let message = self.expect("begun", Some(key), shown + AFTER)?;
        // A problem counts from the last sign of life, which is up to a fragment earlier.
        let earliest = fault + AFTER - Duration::from_secs(1);
        ensure!(message["at_us"].as_i64() >= Some(earliest.0), "it came before {earliest}: {message:#}");
        Ok(message)
    }

    pub(super) fn expect_over(&mut self, key: &str, gone: UnixMicros) -> anyhow::Result<()> {
        self.expect("over", Some(key), gone + OVER_AFTER).map(drop)
    }

    /// The next message of both channels is this one, about `key` alone, and in time.
    pub(super) fn expect(
        &mut self,
        event: &str,
        key: Option<&str>,
        due: UnixMicros,
    ) -> anyhow::Result<Value> {
        let what = format!("{event} {}", key.unwrap_or_default());
        let (request, mail) = eventually(&format!("`{what}` arrives"), PATIENCE, || {
            let request = self.receiver.requests(HOOK).get(self.counted).cloned().context("no webhook")?;
            Ok((request, self.mail.mails()?.get(self.counted).cloned().context("no mail")?))
        })?;
        self.counted += 1;
        let message = verified(&request)?;
        ensure!(
            message["event"] == event && keys(&message) == Vec::from_iter(key),
            "not `{what}`: {message:#}"
        );
        let name = key.and_then(|key| key.rsplit('/').next()).unwrap_or("test");
        ensure!(
            mail.to == ["ops@example.com"] && mail.text.contains(name) && mail.html.contains(name),
            "{mail:#?}"
        );
        ensure!(
            mail.text.lines().any(|line| line.starts_with("over: ")) == (event == "over"),
            "not `{what}`: {mail:#?}"
        );
        in_time(&format!("{what} by webhook"), request.at, due)?;
        in_time(&format!("{what} by mail"), mail.at_us, due)?;
        Ok(message)
    }

    /// Fails as soon as either channel has more than what was expected.
    pub(super) fn expect_nothing_for(&self, length: Duration) -> anyhow::Result<()> {
        during(length, || {
            let counts = [self.receiver.requests(HOOK).len(), self.mail.mails()?.len()];
            ensure!(counts == [self.counted; 2], "{counts:?} webhooks and mails instead of {}", self.counted);
            Ok(())
        })
    }

    fn no_secret_is_logged(&self) -> anyhow::Result<()> {
        for node in &self.rig.hubs {
            let log = std::fs::read_to_string(&node.log)?;
            let found = [SECRET, HOOK, MAIL_PASSWORD].into_iter().find(|secret| log.contains(secret));
            ensure!(found.is_none(), "{found:?} is in the log of {}", node.name);
        }
        Ok(())
    }
}

/// A section with these keys and the times of the tests.
pub(super) fn rule(keys: &str) -> String {
    format!("[[alert]]\n{keys}after_s = {}\nover_after_s = {}\n", AFTER.as_secs(), OVER_AFTER.as_secs())
}

pub(super) fn keys(message: &Value) -> Vec<&str> {
    message["items"].as_array().into_iter().flatten().filter_map(|item| item["key"].as_str()).collect()
}

pub(super) fn in_time(what: &str, arrived: UnixMicros, due: UnixMicros) -> anyhow::Result<()> {
    let late_s = (arrived.0 - due.0) as f64 / 1e6;
    println!("{what}: {late_s:+.1} s after its due time");
    ensure!(arrived <= due + LATE_MAX, "{what} came {late_s:.1} s after its due time");
    Ok(())
}

/// Checks again and again.
pub(super) fn during(length: Duration, mut check: impl FnMut() -> anyhow::Result<()>) -> anyhow::Result<()> {
    let end = wall() + length;
    wait_until("the time is over", length + PATIENCE, || check().map(|()| wall() >= end)).map(drop)
}

/// As the guide tells receivers to.
fn verified(request: &ReceivedRequest) -> anyhow::Result<Value> {
    let header = |name: &str| request.headers.get(name).with_context(|| format!("no {name}: {request:#?}"));
    let (id, time) = (header("webhook-id")?, header("webhook-timestamp")?);
    let key = hmac::Key::new(hmac::HMAC_SHA256, SECRET.as_bytes());
    let signature = hmac::sign(&key, format!("{id}.{time}.{}", request.body).as_bytes());
    ensure!(*header("webhook-signature")? == format!("v1,{}", STANDARD.encode(signature)), "{request:#?}");
    let message: Value = serde_json::from_str(&request.body)?;
    let is_fresh = (time.parse::<i64>()? - request.at.0 / 1_000_000).abs() <= 10;
    ensure!(request.method == "POST" && message["id"] == id.as_str() && is_fresh, "{request:#?}");
    Ok(message)
}
