//! A hub outlives its first node: joining, renewal, retention, replication policies and fetches.

use std::net::TcpListener;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, ensure};
use enroll::authority::{CertificateAuthority, ISSUER_FILES};
use enroll::certificate::{MachineCertificate, read_certificates};
use holdfast_tests::scene::PATIENCE;
use serde_json::{Value, json};
use testbed::rig::{Process, programs, wait_until};
use wire::transport::CertificateChain;

use super::nodes::Node;
use super::{await_log, fails_with, run, start};

#[test]
fn a_hub_outlives_its_first_node_and_revokes_its_issuer() -> anyhow::Result<()> {
    let dir = tempfile::tempdir()?;
    let (nodes, offline) =
        ([1, 2, 3].map(|number| Node::new(dir.path(), number)), dir.path().join("offline"));
    let [first, second, third] = &nodes;
    run(&format!("dc-hub init {} --authority {}", first.address, offline.display()), &first.config)?;
    let keeping = |days: u32| [format!("VAULT__KEEP_DAYS_MAX={days}")];
    let first_running = first.start_with(&keeping(90))?;
    first.await_voters(1)?;

    // What a single node has in its files becomes the hub's.
    let silent_camera = TcpListener::bind("127.0.0.1:0")?;
    let shop = dir.path().join("shop-1/site.toml");
    join_site(first, "shop-1", &shop)?;
    let camera = format!(
        "[[camera]]\nid = \"safe\"\n[[camera.stream]]\nname = \"main\"\nurl = \"rtsp://{}/\"\nreplicate = \"on_demand\"\n",
        silent_camera.local_addr()?
    );
    std::fs::write(&shop, std::fs::read_to_string(&shop)? + &camera)?;
    let shop_running = start_site(&shop)?;
    await_answer(first, "/status", |status| status["replicate"]["shop-1"]["safe/main"] == "on_demand")?;
    let range = json!({ "from_us": wire::clock::wall().0 - 60_000_000, "to_us": wire::clock::wall().0 });
    let fetch = first.client()?.post("/sites/shop-1/cameras/safe/fetch", &range)?;
    ensure!(first.client()?.get("/control/export")?["version"] != 3, "a single node has raised its format");

    let mut running = Vec::new();
    for node in [second, third] {
        let invited = holdfast(first, &format!("node invite {} {}", node.name, node.address))?;
        ensure!(invited["message"].to_string().contains("grant-issuer"), "{invited}");
        run(invited["command"].as_str().context("a command")?, &node.config)?;
        running.push(node.start_with(&keeping(30))?);
    }
    let has_fetch = |list: &Value| list["fetches"][0]["asked_us"] == fetch["asked_us"];
    for node in [second, third] {
        node.await_voters(3)?;
        await_log(&node.config.with_file_name("vault/seen-machines"), "site shop-1")?;
        await_log(&node.config.with_file_name("vault/replicate/shop-1"), "on_demand")?;
        await_answer(node, "/control/export", |log| log["state"]["storage"]["fetches"]["1"].is_object())?;
        await_answer(node, "/status", |status| {
            status["replicate"]["shop-1"]["safe/main"] == "on_demand"
                && status["differing_retention"]["configured"].as_object().is_some_and(|all| all.len() == 3)
                && status["issuers"]["living"] == json!(["hub-1"])
        })?;
    }
    ensure!(third.client()?.get("/fetches/1")?["connected"] == true, "the keeper wasn't asked");

    first_running.kill()?;
    let status =
        await_answer(third, "/status", |status| status["problems"].to_string().contains("no_issuer"))?;
    ensure!(status["differing_retention"]["applied"]["keep_days_max"] == 90.0, "{status}");
    ensure!(has_fetch(&third.client()?.get("/fetches")?), "the fetch went down with its node");
    fails_with(holdfast(third, "site add shop-2"), "hub-1 has an issuer, but is down")?;

    let grant = |key: &str| {
        holdfast(
            third,
            &format!("node grant-issuer hub-2 --root-key {}", offline.join("ca").join(key).display()),
        )
    };
    fails_with(grant("hub-key.pem"), "hub-key.pem")?;
    fails_with(grant("issuer-key.pem"), "is not the key of the root")?;
    let mut granted = Value::Null;
    wait_until("the remaining nodes have a leader, and hub-2 an issuer", PATIENCE, || {
        granted = grant("ca-key.pem").unwrap_or_default();
        Ok(granted["issuer"].is_string())
    })?;
    await_answer(third, "/status", |status| !status["problems"].to_string().contains("no_issuer"))?;
    let is_of_second = |file: &Path| {
        anyhow::Ok(
            granted["issuer"] == CertificateChain::parse(&read_certificates(file)?)?.issuers[0].to_string(),
        )
    };
    let new_shop = dir.path().join("shop-2/site.toml");
    join_site(third, "shop-2", &new_shop)?;
    ensure!(is_of_second(&new_shop.with_file_name("certificates/site.pem"))?, "another issuer has signed");
    ensure!(
        std::fs::read_to_string(&new_shop)?.contains(&third.address.to_string()),
        "it dials another node"
    );

    let certificate = shop.with_file_name("certificates/site.pem");
    let before = MachineCertificate::read(&certificate)?;
    let revoked = holdfast(third, "node revoke hub-1 --lost")?["message"].to_string();
    ensure!(revoked.contains("keys of 4 machines") && revoked.contains("connect: site shop-2."), "{revoked}");
    for file in [&certificate, &second.certificate(), &third.certificate()] {
        wait_until(&format!("hub-2 renews {}", file.display()), PATIENCE, || is_of_second(file))?;
    }
    ensure!(MachineCertificate::read(&certificate)?.issued == before.issued, "the time of issue has changed");
    let status = await_answer(second, "/status", |status| status["differing_retention"].is_null())?;
    ensure!(status["issuers"]["living"] == json!(["hub-2"]), "{status}");
    await_answer(second, "/fetches/1", |progress| progress["connected"] == true)?;

    // The same name and date from the revoked issuer, but for another key.
    shop_running.kill()?;
    let (key, issuer) = (wire::new_key()?, CertificateAuthority::open(&offline.join("ca"), ISSUER_FILES)?);
    std::fs::write(
        &certificate,
        issuer.issue((&before.holder, &key), before.issued, &[], wire::clock::wall())?.identity,
    )?;
    std::fs::write(shop.with_file_name("site-key.pem"), key.serialize_pem())?;
    let _refused = start_site(&shop)?;
    await_log(&second.config.with_extension("log"), "the issuer that signed it is revoked")
}

fn holdfast(node: &Node, arguments: &str) -> anyhow::Result<Value> {
    let output = Command::new(programs::sibling_binary("holdfast")?)
        .args(arguments.split(' '))
        .args(["--json", "--at", &format!("https://{}:8443", node.address)])
        .arg("--token-file")
        .arg(node.config.with_file_name("vault/http-token"))
        .arg("--ca")
        .arg(node.config.with_file_name("ca.pem"))
        .output()?;
    let [out, errors] = [&output.stdout, &output.stderr].map(|text| String::from_utf8_lossy(text));
    ensure!(output.status.success(), "{out}{errors}");
    Ok(serde_json::from_str(out.lines().last().unwrap_or_default())?)
}

fn join_site(node: &Node, name: &str, config: &Path) -> anyhow::Result<()> {
    run(holdfast(node, &format!("site add {name}"))?["command"].as_str().context("a command")?, config)
}

fn start_site(config: &Path) -> anyhow::Result<Process> {
    let archive = format!("ARCHIVE__DIR={}", config.with_file_name("archive").display());
    start(
        "site-agent",
        config,
        &[&archive, "ARCHIVE__FREE_LOW_MB=12", "HTTP__LISTEN=127.0.0.1:0"].map(String::from),
    )
}

fn await_answer(node: &Node, path: &str, is_right: impl Fn(&Value) -> bool) -> anyhow::Result<Value> {
    let mut last = Value::Null;
    let waited = wait_until(&format!("{} has the expected {path}", node.name), PATIENCE, || {
        last = node.client()?.get(path).unwrap_or_else(|error| json!({ "failed": format!("{error:#}") }));
        Ok(last["failed"].is_null() && is_right(&last))
    });
    waited.with_context(|| last.to_string()).map(|_| last)
}
