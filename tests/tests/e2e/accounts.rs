//! People sign in with the command line and may do what their role allows, at the sites that it covers.

use std::io::Write;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use anyhow::{Context, ensure};
use holdfast_tests::scene::{PATIENCE, QUICK, Scene, Side, camera, play, site};
use serde_json::{Value, json};
use testbed::rig::{programs, wait_until};

const PASSWORD: &str = "correct horse battery staple";

#[test]
fn users_are_limited_to_their_role_and_its_sites() {
    let sites = [site("shop-1", vec![camera("till-1")]), site("shop-2", vec![camera("till-2")])];
    play(&sites, &QUICK, |scene| {
        scene.secrets.push(PASSWORD.to_owned());
        scene.start()?;
        let began = wire::clock::wall();
        scene.await_recorded(Side::Hub, 1, began, 2.0)?;
        create_administrator(scene)?;
        let ada = Person { name: "ada", home: tempfile::tempdir()? };
        let vic = Person { name: "vic", home: tempfile::tempdir()? };
        refused(&ada.run(scene, &["user", "list"], "")?, "holdfast login")?;
        ada.login(scene)?;
        let viewer = ["user", "add", "vic", "--role", "viewer", "--sites", "shop-1"];
        refused(&ada.run(scene, &viewer, "short")?, "too short")?;
        done(&ada.run(scene, &viewer, PASSWORD)?)?;

        vic.login(scene)?;
        scene.secrets.extend([ada.session_token()?, vic.session_token()?]);
        let range = ["--from", "-1m"];
        done(&vic.run(scene, &[&["coverage", "shop-1/till-1"], &range[..]].concat(), "")?)?;
        refused(
            &vic.run(scene, &[&["coverage", "shop-2/till-2"], &range[..]].concat(), "")?,
            "no camera `shop-2/till-2`",
        )?;
        refused(&vic.run(scene, &["failover", "shop-1"], "")?, "vic may not operate site shop-1")?;
        refused(&vic.run(scene, &["user", "list"], "")?, "vic may not read the audit log of all sites")?;
        refused(&vic.run(scene, &["user", "remove", "ada"], "")?, "vic may not administer")?;

        signs_in_at_the_site(scene, &vic)?;
        let north = json!({ "region": "north" });
        ensure!(ada.session(scene)?.put("/sites/shop-2/labels", &north)?["labels"] == north);
        let operator = ["user", "set", "vic", "--role", "operator", "--label", "region=north"];
        done(&ada.run(scene, &operator, "")?)?;
        // The name comes from the session, whatever the request says.
        done(&vic.run(scene, &["maintenance", "on", "shop-2", "--by", "somebody"], "")?)?;
        let plan = scene.why(1)?["known"]["plan"].to_string();
        ensure!(plan.contains("\"vic\""), "{plan}");
        refused(&vic.run(scene, &["revoke", "shop-2"], "")?, "vic may not administer site shop-2")?;
        refused(&vic.run(scene, &["maintenance", "on", "shop-1"], "")?, "vic may not operate")?;

        done(&ada.run(scene, &["user", "remove", "vic"], "")?)?;
        refused(&vic.run(scene, &["maintenance", "off", "shop-2"], "")?, "sign in again")?;
        refused(&ada.run(scene, &["user", "remove", "ada"], "")?, "last administrator")?;
        guesses_sent_together_are_limited_too(scene)?;
        scene.rig.stop()
    });
}

fn guesses_sent_together_are_limited_too(scene: &Scene) -> anyhow::Result<()> {
    let (hub, body) = (scene.rig.hub()?, json!({ "user": "ada", "password": "a guess" }));
    let is_checked =
        || hub.post("/sign-in", &body).is_err_and(|error| error.to_string().contains("password is wrong"));
    let checked = std::thread::scope(|scope| {
        let guesses: Vec<_> = (0..40).map(|_| scope.spawn(is_checked)).collect();
        guesses.into_iter().filter_map(|guess| guess.join().ok()).filter(|is_checked| *is_checked).count()
    });
    // Two are checked at once, so one more than five may have begun.
    ensure!((5..=6).contains(&checked), "{checked} guesses were checked");
    Ok(())
}

/// Uses the welcome link that a hub logs at its first start.
fn create_administrator(scene: &Scene) -> anyhow::Result<()> {
    let log = std::fs::read_to_string(scene.rig.dir().join("logs/hub.log")).context("read the hub's log")?;
    let (_, link) = log.split_once("/welcome#").context("the hub printed no link")?;
    let link = link.split_whitespace().next().unwrap_or_default();
    let body = json!({ "link": link, "user": "Ada", "password": PASSWORD });
    let hub = scene.rig.hub()?;
    ensure!(hub.post("/welcome", &body)? == json!({ "user": "ada" }));
    let again = hub.post("/welcome", &body).err().context("the link worked twice")?.to_string();
    ensure!(again.contains("was used already"), "{again}");
    Ok(())
}

/// An access code works even while the hub is down. The site's own token isn't needed.
fn signs_in_at_the_site(scene: &mut Scene, vic: &Person) -> anyhow::Result<()> {
    refused(&vic.run(scene, &["access-code", "shop-2"], "")?, "vic may not view site shop-2")?;
    let code = vic.run(scene, &["access-code", "shop-1"], "")?["code"].clone();
    let code = code.as_str().context("no code")?;
    scene.secrets.push(code.to_owned());
    let (site, coverage) = (scene.rig.site_http(0), ["coverage", "shop-1/till-1", "--from", "-1m"]);
    let login = |code: &str| vic.start_at(scene, &site, &["login", "vic"], code);
    // The site learns it from the hub.
    wait_until("the site accepts the code", PATIENCE, || Ok(login(code)?.status.success()))?;
    ensure!(!login(PASSWORD)?.status.success(), "the site accepts the account's password");
    scene.rig.stop_hub()?;
    let seen = vic.start_at(scene, &site, &coverage, "")?;
    ensure!(seen.status.success(), "{}", String::from_utf8_lossy(&seen.stderr));
    let scrub = vic.start_at(scene, &site, &["scrub"], "")?;
    ensure!(String::from_utf8_lossy(&scrub.stderr).contains("vic may not operate"), "{scrub:?}");
    let logout = vic.start_at(scene, &site, &["logout"], "")?;
    ensure!(logout.status.success(), "{logout:?}");
    scene.rig.start_hub()?;
    scene.await_recording(0)
}

/// A user with a home directory, where the command line stores the session.
struct Person {
    name: &'static str,
    home: tempfile::TempDir,
}

impl Person {
    fn login(&self, scene: &Scene) -> anyhow::Result<()> {
        let output = self.start(scene, &["login", self.name], PASSWORD)?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        Ok(())
    }

    /// Runs `holdfast … --json` and parses the output.
    fn run(&self, scene: &Scene, arguments: &[&str], input: &str) -> anyhow::Result<Value> {
        let output = self.start(scene, &[arguments, &["--json"]].concat(), input)?;
        let printed = String::from_utf8_lossy(&output.stdout);
        serde_json::from_str(printed.lines().last().unwrap_or_default()).with_context(|| {
            format!("holdfast said `{printed}`, and `{}`", String::from_utf8_lossy(&output.stderr))
        })
    }

    fn start(&self, scene: &Scene, arguments: &[&str], input: &str) -> anyhow::Result<std::process::Output> {
        self.start_at(scene, &format!("http://{}", scene.rig.hub_http), arguments, input)
    }

    fn start_at(
        &self,
        scene: &Scene,
        at: &str,
        arguments: &[&str],
        input: &str,
    ) -> anyhow::Result<std::process::Output> {
        let mut child = Command::new(programs::sibling_binary("holdfast")?)
            .args(arguments)
            .args(["--at", at])
            .env("HOLDFAST_CA", scene.rig.authority())
            .env("XDG_CONFIG_HOME", self.home.path())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .context("start holdfast")?;
        // It may have exited without reading stdin.
        let _ = child.stdin.take().context("its input")?.write_all(input.as_bytes());
        child.wait_with_output().context("wait for holdfast")
    }

    fn session_file(&self) -> anyhow::Result<PathBuf> {
        let mut files = std::fs::read_dir(self.home.path().join("holdfast"))?;
        Ok(files.next().context("no session was kept")??.path())
    }

    fn session_token(&self) -> anyhow::Result<String> {
        Ok(std::fs::read_to_string(self.session_file()?)?)
    }

    fn session(&self, scene: &Scene) -> anyhow::Result<ops::client::Client> {
        let file = self.session_file()?;
        ops::client::Client::open(
            &format!("http://{}", scene.rig.hub_http),
            &file,
            std::time::Duration::from_secs(20),
        )
    }
}

fn done(answer: &Value) -> anyhow::Result<()> {
    ensure!(answer["ok"] == true, "{answer:#}");
    Ok(())
}

fn refused(answer: &Value, why: &str) -> anyhow::Result<()> {
    ensure!(answer["ok"] == false && answer.to_string().contains(why), "expected `{why}`: {answer:#}");
    Ok(())
}
