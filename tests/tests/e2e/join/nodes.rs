use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use holdfast_tests::scene::PATIENCE;
use ops::client::Client;
use serde_json::json;
use testbed::rig::{Process, wait_until};

use super::{MINUTE, await_renewal, backdate_certificate, fails_with, run, start};

pub(super) struct Node {
    pub(super) name: String,
    pub(super) address: Ipv4Addr,
    pub(super) config: PathBuf,
}

#[test]
fn hub_nodes_join_and_renew_without_the_root_key() -> anyhow::Result<()> {
    let dir = tempfile::tempdir()?;
    let nodes = [1, 2, 3].map(|number| Node::new(dir.path(), number));
    let (first, offline) = (&nodes[0], dir.path().join("offline"));
    let init = format!("dc-hub init {} --authority {}", first.address, offline.display());
    run(&init, &first.config)?;
    fails_with(run(&init, &first.config), "already set up")?;
    std::fs::remove_dir_all(offline)?;
    let mut running = vec![first.start()?];
    for node in &nodes[1..] {
        first.await_voters(1)?;
        let request = json!({ "name": node.name, "address": node.address, "witness": node.name == "hub-3" });
        let invited = first.client()?.post("/node-tokens", &request)?;
        run(invited["command"].as_str().context("a command")?, &node.config)?;
        running.push(node.start()?);
    }
    nodes.iter().try_for_each(|node| node.await_voters(3))?;
    for node in &nodes {
        let config = std::fs::read_to_string(&node.config)?;
        ensure!(config.contains("\nshorten_after_s = 259200\n"), "{} doesn't wait: {config}", node.name);
    }
    first.client()?.put("/hub-names", &json!({ "names": ["hub.test"] }))?;
    nodes.iter().try_for_each(|node| node.await_https_name("hub.test"))?;
    wait_until("a node without an issuer creates a token", PATIENCE, || {
        Ok(nodes[1].client()?.post("/join-tokens", &json!({ "site": "shop-1" })).is_ok())
    })?;

    // The whole hub was switched off for longer than its certificates last.
    running.into_iter().try_for_each(Process::kill)?;
    for node in &nodes {
        backdate_certificate(&node.certificate(), &first.config, wire::clock::wall() - 60 * MINUTE)?;
    }
    let _running = nodes.iter().map(Node::start).collect::<anyhow::Result<Vec<_>>>()?;
    for node in &nodes {
        await_renewal(&node.certificate())?;
    }
    nodes.iter().try_for_each(|node| node.await_voters(3))?;
    ensure!(!nodes[1].config.with_file_name("issuer-key.pem").exists(), "the signing key has spread");
    Ok(())
}

impl Node {
    /// Each has a loopback address of its own, so that all can use the default ports.
    pub(super) fn new(dir: &Path, number: u8) -> Self {
        let [_, _, high, low] = std::process::id().to_be_bytes();
        let name = format!("hub-{number}");
        Self {
            config: dir.join(&name).join("hub.toml"),
            address: Ipv4Addr::new(127, high, low, 100 + number),
            name,
        }
    }

    pub(super) fn certificate(&self) -> PathBuf {
        self.config.with_file_name("certificates/hub.pem")
    }

    fn await_https_name(&self, name: &str) -> anyhow::Result<()> {
        let file = enroll::install::https_certificate_path(&self.certificate());
        let has_name = || Ok(enroll::authority::read_subject_alt_names(&file)?.iter().any(|has| has == name));
        wait_until(&format!("the certificate of {} names {name}", self.name), PATIENCE, has_name).map(drop)
    }

    fn start(&self) -> anyhow::Result<Process> {
        self.start_with(&[])
    }

    pub(super) fn start_with(&self, more: &[String]) -> anyhow::Result<Process> {
        let settings = [
            format!("HUB__LISTEN={}:7443", self.address),
            format!("HTTP__LISTEN={}:8443", self.address),
            format!("VAULT__DIR={}", self.config.with_file_name("vault").display()),
            format!("CONTROL__DIR={}", self.config.with_file_name("control").display()),
        ];
        start("dc-hub", &self.config, &[&settings, more].concat())
    }

    pub(super) fn client(&self) -> anyhow::Result<Client> {
        let [token, ca] = ["vault/http-token", "ca.pem"].map(|name| self.config.with_file_name(name));
        Client::open_with_ca(&format!("https://{}:8443", self.address), &token, PATIENCE, &ca)
    }

    /// Asks over HTTPS, so it also waits for a valid certificate.
    pub(super) fn await_voters(&self, count: usize) -> anyhow::Result<()> {
        let waited = wait_until(&format!("{} has a leader and {count} voters", self.name), PATIENCE, || {
            let control = self.client()?.get("/control").unwrap_or_default();
            Ok(control["log"]["voters"] == count && !control["log"]["leadership"]["leader"].is_null())
        });
        waited
            .map(drop)
            .with_context(|| std::fs::read_to_string(self.config.with_extension("log")).unwrap_or_default())
    }
}
