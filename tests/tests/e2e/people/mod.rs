//! People who leave, and second factors, at a hub of three nodes of which one is dead. The browser's steps are in
//! `ops/web/browser/people.spec.ts`.

mod leaving;
mod second_factor;

use std::io::{BufRead, BufReader};

use anyhow::{Context, bail, ensure};
use holdfast_tests::browser;
use holdfast_tests::cluster::{Cluster, play};
use holdfast_tests::scene::PATIENCE;
use serde_json::{Value, json};
use testbed::rig::{Daemon, eventually, programs};
use ureq::http::Response;

use super::case_copies::maker_first;

const PASSWORD: &str = "correct horse battery";

#[test]
fn who_leaves_keeps_nothing_and_a_code_works_once_at_any_node() {
    play(3, 1, |cluster| {
        let [keeper, other] = lose_a_node(cluster)?;
        leaving::check(keeper, other)?;
        second_factor::check(keeper, other, || in_a_browser(cluster, other))
    });
}

/// Returns the node that keeps the site, and the other one that lives.
fn lose_a_node(cluster: &Cluster) -> anyhow::Result<[&Daemon; 2]> {
    let [keeper, mut other, mut dead] = maker_first(cluster)?;
    // An election would only take time.
    if cluster.hubs[cluster.leader()?].name == dead.name {
        std::mem::swap(&mut other, &mut dead);
    }
    dead.kill()?;
    Ok([keeper, other])
}

fn in_a_browser(cluster: &Cluster, node: &Daemon) -> anyhow::Result<()> {
    let rig = json!({
        "programs": programs::sibling_binary("holdfast")?.parent(),
        "hub": node.url(),
        "tokenFile": node.token_file(),
    });
    browser::run_described("people", cluster.dir(), rig, node.namespace.as_deref(), |line| {
        bail!("unknown action `{line}`")
    })
}

/// Somebody with a token or a session.
struct Person(String);

struct Answer {
    status: u16,
    json: Value,
    session: Option<Person>,
}

impl Person {
    fn stranger() -> Self {
        Self(String::new())
    }

    /// `request` is a method and a path.
    fn send(&self, node: &Daemon, request: &str, body: &Value) -> anyhow::Result<Response<ureq::Body>> {
        let (method, path) = request.split_once(' ').context("expected METHOD PATH")?;
        let config = ureq::Agent::config_builder().http_status_as_error(false).proxy(None);
        let agent: ureq::Agent = config.timeout_global(Some(PATIENCE)).build().into();
        let request =
            ureq::http::Request::builder().method(method).uri(format!("{}/api/v1{path}", node.url()));
        let request = request.header("Authorization", format!("Bearer {}", self.0));
        node.beside_api(|| {
            Ok(match body {
                Value::Null => agent.run(request.body(())?)?,
                _ => agent.run(request.header("Content-Type", "application/json").body(body.to_string())?)?,
            })
        })
    }

    fn ask(&self, node: &Daemon, request: &str, body: &Value) -> anyhow::Result<Answer> {
        let mut response = self.send(node, request, body)?;
        let cookie = response.headers().get("set-cookie").and_then(|cookie| cookie.to_str().ok());
        let session = cookie.and_then(|cookie| cookie.split(';').next()?.split_once('='));
        let session = session.map(|(_, token)| Self(token.to_owned()));
        Ok(Answer { status: response.status().as_u16(), json: response.body_mut().read_json()?, session })
    }

    fn does(&self, node: &Daemon, request: &str, body: &Value) -> anyhow::Result<Value> {
        let Answer { status, json, .. } = self.ask(node, request, body)?;
        ensure!(status == 200, "{request} at {}: {json}", node.name);
        Ok(json)
    }

    /// A node hears of a change a moment after another has made it.
    fn await_status(&self, node: &Daemon, path: &str, expected: u16) -> anyhow::Result<()> {
        eventually(&format!("{} answers {path} with {expected}", node.name), PATIENCE, || {
            let Answer { status, json, .. } = self.ask(node, &format!("GET {path}"), &Value::Null)?;
            ensure!(status == expected, "{json}");
            Ok(())
        })
    }

    fn follow_changes(&self, node: &Daemon) -> anyhow::Result<impl BufRead + use<>> {
        self.await_status(node, "/session", 200)?;
        let response = self.send(node, "GET /changes", &Value::Null)?;
        ensure!(response.status() == 200, "{response:?}");
        Ok(BufReader::new(response.into_body().into_reader()))
    }
}

impl Answer {
    fn is(&self, kind: &str, words: &str) -> anyhow::Result<()> {
        let is_right = self.json["type"] == format!("urn:holdfast:error:{kind}") && self.session.is_none();
        ensure!(is_right && self.json.to_string().contains(words), "not {kind} {words}, but {}", self.json);
        Ok(())
    }

    fn person(self) -> anyhow::Result<Person> {
        self.session.with_context(|| format!("no session: {}", self.json))
    }
}

fn administrator() -> Value {
    json!([{ "role": "administrator", "scope": "all", "export": true }])
}

fn sign_in(node: &Daemon, user: &str, code: Option<&str>) -> anyhow::Result<Answer> {
    Person::stranger().ask(
        node,
        "POST /sign-in",
        &json!({ "user": user, "password": PASSWORD, "code": code }),
    )
}

fn add_user(node: &Daemon, user: &str, grants: &Value) -> anyhow::Result<Person> {
    node.post("/users", &json!({ "user": user, "password": PASSWORD, "grants": grants }))?;
    sign_in(node, user, None)?.person()
}
