//! What users type has a limit, and stays text in the terminal and in logs.

use std::process::Command;

use anyhow::{Context, ensure};
use holdfast_tests::scene::{PATIENCE, QUICK, camera, play, site};
use serde_json::{Value, json};
use testbed::rig::{Daemon, eventually, programs};

const DESCRIPTION: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/openapi.json");
const ORDINARY: &str = "Köln門👩\u{200d}👧";
const CONTROLS: [char; 6] = ['\u{202e}', '\u{2067}', '\u{9b}', '\u{1b}', '\u{7}', '\r'];
const COMMANDS: [&str; 11] = [
    "site list",
    "status --all",
    "events till-1",
    "hold list",
    "alert silences",
    "audit",
    "report",
    "report --csv",
    "fleet export",
    "why shop-1",
    "token list",
];

/// A body for each text in `schema`, which has only that text and is too long there. Fails if a text states no limit.
fn too_long(api: &Value, schema: &Value) -> anyhow::Result<Vec<Value>> {
    let mut bodies = Vec::new();
    let kind = &schema["type"];
    if (kind == "string" || kind[0] == "string") && schema["enum"].is_null() {
        let limit = schema["maxLength"].as_u64().with_context(|| format!("no limit in {schema}"))?;
        ensure!(limit < 100_000, "{schema}");
        bodies.push(json!("x".repeat(usize::try_from(limit)?.max(20_000) + 1)));
    }
    let named = schema["$ref"].as_str().and_then(|path| api.pointer(&path[1..]));
    let parts = ["allOf", "anyOf", "oneOf"].into_iter().filter_map(|key| schema[key].as_array()).flatten();
    for part in parts.chain(named) {
        bodies.extend(too_long(api, part)?);
    }
    if let Some(items) = schema.get("items") {
        bodies.extend(too_long(api, items)?.into_iter().map(|item| json!([item])));
    }
    let members = schema["properties"].as_object().into_iter().flatten();
    let others = schema.get("additionalProperties").map(|member| ("any", member));
    for (name, member) in members.map(|(name, member)| (name.as_str(), member)).chain(others) {
        bodies.extend(too_long(api, member)?.into_iter().map(|member| json!({ name: member })));
    }
    Ok(bodies)
}

/// Returns how many texts it has tried.
fn every_text_is_limited(hub: &Daemon) -> anyhow::Result<usize> {
    let api: Value = serde_json::from_slice(&std::fs::read(DESCRIPTION)?)?;
    hub.ask(|client| {
        let mut tried = 0;
        for (route, operations) in api["paths"].as_object().context("no paths")? {
            let path =
                route.replace("{site}", "shop-1").replace("{camera}", "till-1").replace(['{', '}'], "");
            for (method, operation) in operations.as_object().context("no methods")? {
                let schema = &operation["requestBody"]["content"]["application/json"]["schema"];
                for body in too_long(&api, schema).with_context(|| format!("{method} {route}"))? {
                    let answer = match method.as_str() {
                        "put" => client.put(&path, &body),
                        "patch" => client.patch(&path, &body),
                        _ => client.post(&path, &body),
                    };
                    let refusal = answer.err().map(|error| format!("{error:#}")).unwrap_or_default();
                    let limits = [
                        "characters; no text here may have more than",
                        "an event has at most 16 KiB",
                        "the body of this request has at most 16 KiB",
                    ];
                    let is_clear = limits.iter().any(|limit| refusal.contains(limit));
                    ensure!(is_clear, "{method} {route} with {:.80}: {refusal:.300}", body.to_string());
                    tried += 1;
                }
            }
        }
        Ok(tried)
    })
}

/// Standard output, then standard error.
fn printed(hub: &Daemon, arguments: &[&str]) -> anyhow::Result<String> {
    let mut command = Command::new(programs::sibling_binary("holdfast")?);
    command.args(arguments).args(["--at", &hub.url(), "--token-file"]).arg(hub.token_file());
    let output = hub.beside_api(|| Ok(command.output()?))?;
    ensure!(output.status.code() != Some(2), "{arguments:?} is no command");
    let text = String::from_utf8([output.stdout, output.stderr].concat())?.replace("\r\n", "\n");
    ensure!(!text.contains(CONTROLS), "{arguments:?} prints {text:?}");
    Ok(text)
}

#[test]
fn no_text_of_a_user_is_too_long_or_controls_the_terminal() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        scene.start()?;
        let hub: &Daemon = &scene.rig.hubs[0];
        let hostile = format!("{ORDINARY}{}x", String::from_iter(CONTROLS));
        // For the operations that refuse the other controls.
        let turned = format!("{ORDINARY}\u{202e}\u{2067}x");
        hub.ask(|client| client.put("/sites/shop-1/labels", &json!({ "name": hostile, "region": hostile })))?;
        let sale = json!({ "kind": "sale", "label": hostile, "text": hostile });
        eventually("the hub takes an event", PATIENCE, || {
            hub.post("/sites/shop-1/cameras/till-1/events", &sale)
        })?;
        let scope = format!("region={hostile}");
        for arguments in [
            &["hold", "add", "shop-1", "--from", "-2h", "--to", "-1h", "--until", "+1d", "--reason", &turned]
                [..],
            &["alert", "silence", "shop-1", "--for", "1h", "--note", &turned, "--by", &turned],
            &["token", "add", "wall", "--role", "viewer", "--label", &scope],
            &["case", "show", &hostile],
        ] {
            printed(hub, arguments)?;
        }
        for command in COMMANDS {
            let text = printed(hub, &Vec::from_iter(command.split(' ')))?;
            ensure!(text.contains(ORDINARY) || command.starts_with("why"), "{command} prints {text}");
            printed(hub, &Vec::from_iter(command.trim_end_matches(" --csv").split(' ').chain(["--json"])))?;
        }
        for (text, found) in [("K%C3%96LN", 1), ("shop", 1), ("bonn", 0)] {
            let list = hub.get(&format!("/sites?limit=5&search={text}"))?;
            ensure!(list["total"] == found, "{text}: {list}");
        }
        let events = hub.holdfast("events till-1")?;
        ensure!(events["typed_events"][0]["text"] == hostile, "{events}");
        for log in std::fs::read_dir(scene.rig.dir().join("logs"))? {
            let path = log?.path();
            let is_log = path.extension().is_some_and(|extension| extension == "log");
            ensure!(!is_log || !std::fs::read_to_string(&path)?.contains('\u{202e}'), "{}", path.display());
        }

        let tried = every_text_is_limited(hub)?;
        ensure!(tried > 100, "only {tried} texts were found");
        scene.rig.stop()
    });
}
