//! People come, set up second factors and are dismissed. What was closed to them must stay closed.

use std::process::Command;
use std::time::Duration;

use anyhow::Context;
use serde_json::{Value, json};
use testbed::rig::{Daemon, eventually};
use ureq::http::Method;

use super::answers::Answer;
use super::model::{DAY, Rule, SECOND};
use super::people::{Door, Person};
use super::play::{Player, now};
use super::stage::{CAMERA, Lines};
use crate::ask::{self, Reply};

const PASSWORD: &str = "correct horse battery";
const APPROVER: &str = "officer";
const OWN_FACTOR: &str = "/api/v1/session/second-factor";

fn text(value: &Value) -> anyhow::Result<String> {
    Ok(value.as_str().with_context(|| format!("{value} is no text"))?.to_owned())
}

fn sign_in(node: &Daemon, user: &str, code: Option<&str>) -> anyhow::Result<(Reply, Option<String>)> {
    let body = json!({ "user": user, "password": PASSWORD, "code": code });
    ask::send_as("", node, Method::POST, "/api/v1/sign-in", &body)
}

fn session(node: &Daemon, user: &str) -> anyhow::Result<String> {
    let (reply, session) = sign_in(node, user, None)?;
    session.with_context(|| reply.to_string())
}

/// Returns its session. It is appointed every time, since restores and new disks undo that.
fn appoint_approver(node: &Daemon) -> anyhow::Result<String> {
    if std::fs::read_to_string(&node.config)?.contains("#approvers") {
        node.change(|text| text.replace("#approvers = []", &format!("approvers = [\"{APPROVER}\"]")))?;
        node.signal("HUP")?;
    }
    let account =
        json!({ "user": APPROVER, "password": PASSWORD, "grants": [{ "role": "auditor", "scope": "all" }] });
    let _ = node.post("/users", &account); // it may exist
    eventually("the node has named its approver", Duration::from_secs(3), || {
        node.holdfast(&format!("approval confirm {APPROVER}"))
    })?;
    session(node, APPROVER)
}

impl<N: Lines> Player<N> {
    pub(super) fn admit(&mut self, via: usize) -> anyhow::Result<()> {
        let (node, name) = (&self.stage.hubs[via], format!("guard-{}", now()));
        let token =
            text(&node.holdfast(&format!("token add {name} --role administrator --export"))?["token"])?;
        let grants = json!([{ "role": "viewer", "scope": "all" }]);
        node.post("/users", &json!({ "user": name, "password": PASSWORD, "grants": grants }))?;
        let link = self.cases.last().map(|case| {
            let link = json!({ "recipient": "friend", "until_us": now() + DAY });
            text(&ask::post_as(&token, node, &format!("/api/v1/exports/{}/links", case.id), &link)?["path"])
        });
        self.people.present.push_back(Person { name, token, link: link.transpose()?, admitted: now() });
        Ok(())
    }

    fn take_person(&mut self, via: usize) -> anyhow::Result<Person> {
        if self.people.present.is_empty() {
            self.admit(via)?;
        }
        self.people.present.pop_front().context("nobody is admitted")
    }

    fn node_after(&self, via: usize) -> &Daemon {
        let nodes = self.stage.answering_nodes();
        &self.stage.hubs[*nodes.iter().find(|other| **other > via).or(nodes.first()).unwrap_or(&via)]
    }

    pub(super) fn dismiss(&mut self, via: usize) -> anyhow::Result<()> {
        let Person { name, token, link, .. } = self.take_person(via)?;
        self.node_after(via).holdfast(&format!("token remove {name} --all"))?;
        let doors = link.map(Door::Link).into_iter().chain([Door::Token(token)]);
        self.people.closed.extend(doors.map(|door| (door, now())));
        Ok(())
    }

    pub(super) fn enrol(&mut self, via: usize) -> anyhow::Result<()> {
        let user = self.take_person(via)?.name;
        let node = &self.stage.hubs[via];
        let session = session(node, &user)?;
        let secret = text(&ask::post_as(&session, node, OWN_FACTOR, &json!({}))?["secret"])?;
        let app = Command::new("oathtool").args(["--totp", "--base32", &secret]).output();
        let code = String::from_utf8(app.context("start oathtool: run ops/setup.sh --tests")?.stdout)?;
        let proof = json!({ "password": PASSWORD, "secret": secret, "code": code.trim() });
        let enrolled =
            ask::send_as(&session, node, Method::PUT, OWN_FACTOR, &proof)?.0.succeeded()?.json()?;
        self.people.closed.push((Door::SignIn { user: user.clone(), code: None }, now()));
        let code = text(&enrolled["recovery_codes"][0])?;
        sign_in(self.node_after(via), &user, Some(&code))?.0.succeeded()?;
        self.people.closed.push((Door::SignIn { user, code: Some(code) }, now()));
        Ok(())
    }

    pub(super) fn approve(&mut self, via: usize) -> anyhow::Result<()> {
        let user = self.take_person(via)?.name;
        let (node, site, (from_us, to_us)) =
            (&self.stage.hubs[via], &self.stage.sites[0].name, (now() - DAY, now()));
        let path =
            format!("/api/v1/sites/{site}/cameras/{CAMERA}/hls.m3u8?from={}&to={to_us}", to_us - 60 * SECOND);
        let door = |token: &str| (Door::Footage { token: token.to_owned(), path: path.clone() }, now());
        let token =
            text(&node.holdfast(&format!("token add {user}-door --role viewer --cameras door-*"))?["token"])?;
        self.people.closed.push(door(&token));

        let grants = json!([{ "role": "viewer", "scope": "all", "limits": { "last_minutes": 0 } }]);
        node.ask(|client| client.put(&format!("/users/{user}/grants"), &grants))?;
        let (approver, asking) = (appoint_approver(node)?, session(node, &user)?);
        self.people.closed.push(door(&approver));
        let request = json!({ "site": site, "cameras": [CAMERA], "from_us": from_us, "to_us": to_us, "reason": "theft", "lasts_s": 3600 });
        self.people.unanswered_requests += 1;
        let request = format!(
            "/api/v1/approvals/{}",
            text(&ask::post_as(&asking, node, "/api/v1/approvals", &request)?["id"])?
        );
        ask::post_as(&approver, self.node_after(via), &format!("{request}/approve"), &json!({}))?;
        self.people.unanswered_requests -= 1;
        ask::open_as(&asking, self.node_after(via), &path)?.succeeded()?;
        ask::send_as(&approver, node, Method::DELETE, &request, &json!({}))?.0.succeeded()?;
        self.people.closed.push(door(&asking));
        Ok(())
    }

    /// Only once the faults have ended: a node that is cut off learns of a removal when it is back.
    pub(super) fn closed_doors(&self, node: usize) -> Answer {
        let node = &self.stage.hubs[node];
        for (door, _) in &self.people.closed {
            let open = |token: &str, path: &str| ask::open_as(token, node, path).and_then(ask::Opened::read);
            let tried = match door {
                Door::Token(token) => open(token, "/api/v1/sites"),
                Door::Footage { token, path } => open(token, path),
                Door::Link(link) => open("", &format!("{link}/files/all.zip")),
                Door::SignIn { user, code } => sign_in(node, user, code.as_deref()).map(|(reply, _)| reply),
            };
            match tried {
                Ok(reply) if reply.status == 200 => {
                    return Answer::Wrong(Rule::AccessIsBack, format!("{} succeeds", reply.request));
                }
                Ok(reply) if reply.status >= 500 => return Answer::Unknown(reply.to_string()),
                Ok(_) => {}
                Err(error) => return Answer::Unknown(format!("{error:#}")),
            }
        }
        let control = match ask::json(node, "/control") {
            Ok(control) => control,
            Err(error) => return Answer::Unknown(format!("{error:#}")),
        };
        let mut revoked =
            self.stage.sites.iter().zip(&self.sites).filter(|(_, model)| model.revoked.is_some());
        let is_accepted = |name: &str| {
            let record = &control["sites"][name];
            record["revoked"] == false && record["revoked_until_us"].is_null()
        };
        match revoked.find(|(site, _)| is_accepted(&site.name)) {
            Some((site, _)) => {
                Answer::Wrong(Rule::AccessIsBack, format!("{} accepts {}", node.name, site.name))
            }
            None => Answer::Right,
        }
    }
}
