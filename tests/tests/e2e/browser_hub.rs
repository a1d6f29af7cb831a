//! Three nodes behind one address, in both set-ups of `docs/guide/one-address.md`. The steps are in
//! `ops/web/browser/one-hub.spec.ts`.

use std::fs;
use std::path::Path;

use anyhow::{Context, bail};
use enroll::authority::{CertificateAuthority, ROOT_FILES, validity_period};
use enroll::certificate::LIFETIME;
use holdfast_tests::browser;
use holdfast_tests::cluster::{Cluster, play};
use serde_json::json;
use testbed::rig::{Daemon, Process, programs};

const GUIDE: &str = include_str!("../../../docs/guide/one-address.md");
/// Has the addresses of all nodes.
const NAME: &str = "hub.test";
const BALANCER: &str = "balancer.test";
/// On the clients' machine, where the browser test takes webhooks.
const WEBHOOK_PORT: u16 = 9099;

#[test]
#[ignore = "long"]
fn clients_behind_one_address_carry_on_when_their_node_is_lost() {
    play(3, 1, |cluster| {
        let (keeper, standby) = (cluster.vault_node(0)?, cluster.standby_node(0)?);
        let idle = (0..3).find(|node| ![keeper, standby].contains(node)).context("there are three")?;
        // Clients come to the first one.
        let nodes = [idle, 3 - idle - keeper, keeper].map(|node| &cluster.hubs[node]);
        let dir = &cluster.dir().join("clients");
        fs::create_dir(dir)?;
        issue_certificate(cluster, dir)?;
        // The site's machine also runs the load balancer and the clients.
        let machine = &cluster.sites[0];
        let receiver = format!("http://{}:{WEBHOOK_PORT}", machine.address());
        nodes.iter().try_for_each(|node| add_alert_channels(node, &receiver))?;
        nodes.iter().try_for_each(|node| serve_https(node, dir, machine))?;
        let _balancer = start_balancer(&nodes, dir, machine)?;
        let hosts = nodes.map(|node| format!("{} {NAME}\n", node.address())).concat();
        fs::write(dir.join("hosts"), hosts + &format!("127.0.0.1 localhost {BALANCER}\n"))?;
        let rig = json!({
            "programs": programs::sibling_binary("holdfast")?.parent(),
            "hub": format!("https://{}:8443", nodes[2].address()),
            "tokenFile": nodes[2].token_file(),
            "authority": dir.join("ca.pem"),
            "hosts": dir.join("hosts"),
            "receiver": receiver,
            "nodes": nodes.map(|node| &node.name),
        });
        browser::run_described("one-hub", dir, rig, machine.namespace.as_deref(), |line| {
            let (action, node) = line.split_once(' ').context("expected ACTION NODE")?;
            let node = nodes[node.parse::<usize>()?];
            match action {
                "start-hub" => node.start(),
                "kill-hub" => node.kill().map(drop),
                "pause-hub" => node.freeze(),
                "resume-hub" => node.thaw(),
                _ => bail!("unknown action `{action}`"),
            }
        })
    });
}

/// One for the nodes and the load balancer.
pub(super) fn issue_certificate(cluster: &Cluster, dir: &Path) -> anyhow::Result<()> {
    let root = CertificateAuthority::open(cluster.authority().parent().context("a folder")?, ROOT_FILES)?;
    let addresses = cluster.hubs.iter().map(|node| node.address().to_string());
    let (names, key) = (addresses.chain([NAME, BALANCER].map(String::from)).collect(), wire::new_key()?);
    let certificate = root.sign_https(names, &key, validity_period(LIFETIME, wire::clock::wall()))?;
    fs::write(dir.join("hub.pem"), certificate + &key.serialize_pem())?;
    Ok(fs::write(dir.join("ca.pem"), root.certificate_pem())?)
}

/// No problem lasts long enough for them, so they get only tests.
fn add_alert_channels(node: &Daemon, receiver: &str) -> anyhow::Result<()> {
    let section = |name: &str| {
        format!(
            "\n[[alert]]\nname = \"{name}\"\nwebhook = \"{receiver}/{name}/secret-path\"\nafter_s = 3600\n"
        )
    };
    node.change(|text| text.to_owned() + &section("guards") + &section("office"))
}

pub(super) fn serve_https(node: &Daemon, dir: &Path, proxy: &Daemon) -> anyhow::Result<()> {
    let (file, proxy) = (dir.join("hub.pem"), proxy.address());
    let section = format!(
        "listen = \"0.0.0.0:8443\"\ncertificate = {file:?}\nkey = {file:?}\ntrusted_proxies = [\"{proxy}\"]"
    );
    let rtsp = "\n[rtsp]\ntls_listen = \"0.0.0.0:8322\"\n";
    node.change(|text| text.replace(&format!("listen = \"{}\"", node.http()), &section) + rtsp)?;
    node.stop()?;
    node.start()
}

/// With the configuration of the guide, except that it prefers the nodes in the order given.
fn start_balancer(nodes: &[&Daemon], dir: &Path, machine: &Daemon) -> anyhow::Result<Process> {
    let example = GUIDE.split("```").find_map(|block| block.strip_prefix("haproxy")).context("an example")?;
    let mut config = example
        .replace("/etc/haproxy", &dir.display().to_string())
        .replace("hub.example.com", NAME)
        .replace("balance source", "balance first");
    for (number, node) in (1..).zip(nodes) {
        config = config.replace(&format!("hub-{number}.example.com"), &node.address().to_string());
    }
    let file = dir.join("haproxy.cfg");
    fs::write(&file, config)?;
    let command = ["haproxy", "-db", "-f", &file.display().to_string()].map(String::from);
    Process::start("haproxy", &command, machine.namespace.as_deref(), &dir.join("haproxy.log"))
}
