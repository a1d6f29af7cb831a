//! `dc-hub init` and `dc-hub join`: make this machine the first node of a new hub, or a further one.

use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use cluster::config::defaults::{HUB_NAME, NEW_SHORTEN_AFTER_S};
use enroll::address::NodeAddress;
use enroll::authority::{CertificateAuthority, ISSUER_FILES, ROOT_FILES};
use enroll::client;
use enroll::install::{Credentials, Installer, toml_string};
use enroll::messages::{HubNodeInfo, MachineKind};
use wire::durable;
use wire::transport::CertificateSubject;

/// Creates the authorities, with the root's key in `offline` only. Returns what to tell the operator.
pub fn init(config: &Path, address: &NodeAddress, offline: &Path) -> Result<String> {
    let mut installer = installer(config)?;
    let now = wire::clock::wall();
    let (root, issuer) = CertificateAuthority::create(now)?;
    let credentials = Credentials { root: root.certificate_pem().to_owned(), key: wire::new_key()? };
    let machine = (&CertificateSubject::Hub(HUB_NAME.to_owned()), &credentials.key);
    let certificates = issuer.issue(machine, issuer.issued()?, std::slice::from_ref(&address.host), now)?;
    installer.add_identity(&credentials, &certificates)?;
    installer.add(ISSUER_FILES[0], issuer.certificate_pem())?;
    installer.add(ISSUER_FILES[1], &issuer.key_pem())?;
    let offline = std::path::absolute(offline)?;
    save(&offline, [(ROOT_FILES, &root), (ISSUER_FILES, &issuer)])
        .with_context(|| format!("can't create {} (--authority names another folder)", offline.display()))?;
    let own = HubNodeInfo { id: 1, name: HUB_NAME.to_owned(), address: address.to_string(), witness: false };
    let daemon = installer.finish(&new_config(HUB_NAME, &[own], NEW_SHORTEN_AFTER_S, None)?)?;
    Ok(format!(
        "Created a hub at {address}. {daemon}\n\
         Move {} to a safe place off this machine: it has the root key of your certificates.\n\
         Add a site with `holdfast site add NAME`.",
        offline.display()
    ))
}

/// Returns what to tell the operator.
pub fn join(config: &Path, line: &client::JoinLine) -> Result<String> {
    let (url, token) = line.read()?;
    let mut installer = installer(config)?;
    let (credentials, joined) = client::join((&url, None), &token, MachineKind::Node, None, None)?;
    installer.add_identity(&credentials, &joined.certificates)?;
    let daemon = installer.finish(&new_config(
        &joined.name,
        &joined.nodes,
        joined.shorten_after_s,
        joined.site_keep_days_min,
    )?)?;
    let next = match joined.nodes.len() {
        2 => "It waits for a third node, because a hub of two nodes loses quorum if either fails.",
        _ => "It becomes a voter as soon as the other nodes reach it.",
    };
    Ok(format!("This machine has joined as hub node {}. {daemon}\n{next}", joined.name))
}

fn installer(config: &Path) -> Result<Installer> {
    for file in [config, &config.with_file_name(cluster::config::defaults::HUB_KEY)] {
        ensure!(!file.exists(), "this machine is already set up: {} exists", file.display());
    }
    Installer::new(config, MachineKind::Node)
}

/// In the layout of `holdfast init`, which can then use the same authority. Fails if `dir` has one.
fn save(dir: &Path, authorities: [([&str; 2], &CertificateAuthority); 2]) -> std::io::Result<()> {
    let folder = dir.join("ca");
    std::fs::create_dir_all(dir)?;
    DirBuilder::new().mode(0o700).create(&folder)?;
    for ([certificate, key], authority) in authorities {
        durable::replace_private(&folder.join(certificate), authority.certificate_pem().as_bytes())?;
        durable::replace_private(&folder.join(key), authority.key_pem().as_bytes())?;
    }
    Ok(())
}

fn new_config(
    name: &str,
    nodes: &[HubNodeInfo],
    shorten_after_s: u64,
    site_floor: Option<f64>,
) -> Result<String> {
    let own = nodes.iter().find(|node| node.name == name).context("the hub didn't list this node")?;
    let role = |node: &HubNodeInfo| toml_string(if node.witness { "witness" } else { "full" });
    let port = own.address.parse::<NodeAddress>()?.port;
    let mut text = format!(
        include_str!("hub.toml"),
        name = toml_string(name),
        port = port,
        shorten_after = match shorten_after_s {
            0 => format!("#shorten_after_s = {NEW_SHORTEN_AFTER_S}"),
            seconds => format!("shorten_after_s = {seconds}"),
        },
        site_floor = site_floor.map_or_else(
            || "#site_keep_days_min = 7".to_owned(),
            |days| format!("site_keep_days_min = {days}")
        ),
        id = own.id,
        role = role(own)
    );
    if nodes.len() == 2 {
        text += "# A third node was still to come.\ntwo_voters = true\n";
    }
    for node in nodes {
        let (id, name, address, role) =
            (node.id, toml_string(&node.name), toml_string(&node.address), role(node));
        text += &format!(
            "\n[[control.member]]\nnode = {id}\nname = {name}\naddress = {address}\nrole = {role}\n"
        );
    }
    Ok(text)
}
