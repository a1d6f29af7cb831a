//! Calls every documented API operation as every kind of caller, and checks that only permitted calls are served.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::scene::{QUICK, Scene, Side, camera, play, site};
use serde_json::{Value, json};

/// A caller and its grants, in the API's format.
struct Caller {
    name: &'static str,
    role: &'static str,
    scope: Value,
    export: bool,
    token: String,
}

#[test]
fn every_operation_requires_authorization() {
    let sites = [site("shop-1", vec![camera("till-1")]), site("shop-2", vec![camera("till-2")])];
    play(&sites, &QUICK, |scene| {
        scene.start()?;
        scene.await_recorded(Side::Hub, 1, wire::clock::wall(), 2.0)?;
        let shop = || json!({ "sites": ["shop-1"] });
        let mut callers = [
            caller("viewer", "viewer", shop(), false),
            caller("exporter", "viewer", shop(), true),
            caller("local-operator", "operator", shop(), false),
            caller("operator", "operator", json!("all"), false),
            caller("administrator", "administrator", json!("all"), true),
        ];
        for caller in &mut callers {
            let grant = json!({ "role": caller.role, "scope": caller.scope, "export": caller.export });
            let body = json!({ "name": caller.name, "grants": [grant], "days": 1 });
            let created = scene.rig.hub()?.post("/tokens", &body)?;
            caller.token = created["token"].as_str().context("no token")?.to_owned();
            scene.secrets.push(caller.token.clone());
        }
        let api = scene.rig.hub()?.get("/openapi.json")?;
        let mut calls = 0;
        for (path, item) in api["paths"].as_object().context("no paths")? {
            for (method, operation) in item.as_object().context("no operations")? {
                for site in ["shop-1", "shop-2"].into_iter().take(1 + usize::from(path.contains("{site}"))) {
                    calls += check(scene, &callers, (method, path, site), operation)?;
                }
            }
        }
        ensure!(calls > 300, "only {calls} calls");
        scene.rig.stop()
    });
}

fn caller(name: &'static str, role: &'static str, scope: Value, export: bool) -> Caller {
    Caller { name, role, scope, export, token: String::new() }
}

/// Calls an operation as each caller, and returns the number of calls.
fn check(
    scene: &Scene,
    callers: &[Caller],
    (method, path, site): (&str, &str, &str),
    operation: &Value,
) -> anyhow::Result<usize> {
    let camera = if site == "shop-1" { "till-1" } else { "till-2" };
    let filled = path.replace("{site}", site).replace("{camera}", camera).replace("{file}", "1.m4s");
    let filled = filled.split('/').map(|part| if part.starts_with('{') { "1" } else { part });
    let url = format!("http://{}/api/v1{}", scene.rig.hub_http, filled.collect::<Vec<_>>().join("/"));
    let is_open = operation["security"] == json!([]);
    let status = call(scene, method, &url, None)?;
    ensure!((status == 401) != is_open || path == "/sign-in", "{method} {path} without a session: {status}");
    ensure!(status < 500, "{method} {path}: {status}");
    for caller in callers {
        let status = call(scene, method, &url, Some(&caller.token))?;
        // A restore may have revived any API token, so only a node's own token closes its review. Nor has one a part in approvals.
        let is_closed = method == "post"
            && ["/review", "/approvals/{id}/approve", "/approvers/{user}/confirm"].contains(&path);
        let may = (is_open || caller.may(operation, site)) && !is_closed;
        ensure!(may == (status != 403), "{method} {path} at {site} as {}: {status}", caller.name);
        ensure!(status < 500 && (is_open || status != 401), "{method} {path} as {}: {status}", caller.name);
    }
    Ok(1 + callers.len())
}

impl Caller {
    /// Whether the caller has the right that the API description requires.
    fn may(&self, operation: &Value, site: &str) -> bool {
        let has_right = match operation["x-right"].as_str() {
            Some("view") => true,
            Some("export") => self.export,
            Some("operate" | "post events") => self.role != "viewer",
            _ => self.role == "administrator",
        };
        let is_everywhere = self.scope == "all";
        has_right
            && match operation["x-reach"].as_str() {
                Some("site") => is_everywhere || site == "shop-1",
                Some("any site") => true,
                _ => is_everywhere,
            }
    }
}

fn call(scene: &Scene, method: &str, url: &str, token: Option<&str>) -> anyhow::Result<u16> {
    let config = ureq::Agent::config_builder().http_status_as_error(false).max_redirects(0);
    let agent: ureq::Agent = config.timeout_recv_response(Some(Duration::from_secs(20))).build().into();
    let mut request = ureq::http::Request::builder().method(method.to_ascii_uppercase().as_str()).uri(url);
    if let Some(token) = token {
        request = request.header("Authorization", format!("Bearer {token}"));
    }
    let request = request.header("Content-Type", "application/json");
    let response = match method {
        "get" | "delete" => agent.run(request.body(())?),
        _ => agent.run(request.body("{}")?),
    };
    let mut response = response.with_context(|| format!("{method} {url}"))?;
    if response.body().mime_type().is_some_and(|kind| kind.ends_with("json")) {
        scene.ensure_no_secret(url, &response.body_mut().read_to_string()?)?;
    }
    Ok(response.status().as_u16())
}
