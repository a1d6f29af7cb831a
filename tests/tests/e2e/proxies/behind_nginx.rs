//! A hub behind nginx, set up as the guide says, can be joined, given packages and watched.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::Command;

use anyhow::{Context, ensure};
use holdfast_tests::cluster::{CAMERA, Cluster, Layout, play_in};
use holdfast_tests::scene::PATIENCE;
use ops::client::Client;
use serde_json::{Value, json};
use testbed::rig::{eventually, programs};
use wan::netns::Netns;

use super::nginx::{GUIDES_UPSTREAM, Nginx, PLAIN, block_of_guide};

/// nginx accepts 1 MiB by default.
const PACKAGE_BYTES: usize = 5 << 20;

fn public_url(cluster: &Cluster) -> String {
    format!("https://{}", cluster.hubs[0].address())
}

fn install() -> anyhow::Result<Cluster> {
    let cluster = Cluster::new(Layout { hubs: 1, sites: 1, one_camera: true, ..Layout::default() })?;
    let hub = &cluster.hubs[0];
    let listen = hub.http().to_string();
    let http = block_of_guide("toml")?.replace(GUIDES_UPSTREAM, &listen);
    let public = format!("\n[hub]\npublic_url = \"{}\"\n", public_url(&cluster));
    hub.change(|text| {
        let text = text.replace(&format!("\nlisten = \"{listen}\"\n"), "\n");
        text.replace("\n[http]\n", &http).replace("\n[hub]\n", &public)
    })?;
    Ok(cluster)
}

/// Asks for each kind of line on the hub's own machine, and runs it on another.
fn machines_join(cluster: &Cluster, nginx: &Nginx) -> anyhow::Result<()> {
    let state = cluster.dir().join("gateway-state");
    for (path, request) in [
        ("/join-tokens", json!({ "site": "shop-2" })),
        ("/gateway-tokens", json!({ "site": "shop-1", "name": "nas-1" })),
        ("/node-tokens", json!({ "name": "hub-2", "address": cluster.sites[0].address() })),
    ] {
        let invited = eventually("the hub makes a token", PATIENCE, || cluster.hubs[0].post(path, &request))?;
        let words: Vec<_> = invited["command"].as_str().context("a command")?.split(' ').collect();
        let [program, "join", url, ..] = words[..] else { anyhow::bail!("{path} gives no line for joining") };
        ensure!(url == public_url(cluster), "the line of {program} names {url}");
        let mut command = Command::new(programs::sibling_binary(program)?);
        command.args(&words[1..]).arg("--config").arg(cluster.dir().join(program).join("joined.toml"));
        if program == "holdfast-gateway" {
            command.arg("--state-dir").arg(&state);
        }
        programs::without_proxy(&mut command).env("SSL_CERT_FILE", &nginx.certificate);
        let output = cluster.sites[0].beside_api(|| Ok(command.output()?))?;
        ensure!(output.status.success(), "{program}: {}", String::from_utf8_lossy(&output.stderr));
    }
    Ok(())
}

fn a_package_goes_up_and_live_pictures_come_down(cluster: &Cluster, nginx: &Nginx) -> anyhow::Result<()> {
    let package = cluster.dir().join("package");
    std::fs::write(&package, vec![0; PACKAGE_BYTES])?;
    let token = cluster.hubs[0].token_file();
    let url = public_url(cluster);
    let authority = &nginx.certificate;
    cluster.sites[0].beside_api(|| {
        let client = Client::open_with_ca(&url, &token, PATIENCE, authority)?;
        let uploaded: Value = client.upload("/updates/packages", &package)?;
        ensure!(uploaded["bytes"] == PACKAGE_BYTES, "{uploaded}");
        let (_, mut live) = client.download(&format!("/sites/shop-1/cameras/{CAMERA}/live.mp4"))?;
        let mut start = [0; 3000];
        live.read_exact(&mut start)?;
        ensure!(start.windows(4).any(|name| name == b"moof"), "no pictures have come");
        Ok(())
    })
}

/// nginx has no limit of its own, so it must not collect a body before the hub has seen who sends it.
fn an_upload_without_a_token_is_refused_before_its_body(namespace: &str) -> anyhow::Result<()> {
    let mut stream = Netns::Named(namespace.to_owned()).inside(|| TcpStream::connect(PLAIN))??;
    stream.set_read_timeout(Some(PATIENCE))?;
    let head = format!(
        "POST /api/v1/updates/packages HTTP/1.1\r\nHost: localhost\r\nContent-Length: {PACKAGE_BYTES}"
    );
    stream.write_all(format!("{head}\r\n\r\nthe beginning").as_bytes())?;
    let mut status = String::new();
    BufReader::new(stream).read_line(&mut status).context("nginx waits for the whole body")?;
    ensure!(status.starts_with("HTTP/1.1 401"), "{status}");
    Ok(())
}

#[test]
#[ignore = "long: needs nginx"]
fn machines_join_and_packages_and_pictures_pass_with_the_guides_block() {
    play_in(install().unwrap_or_else(|error| panic!("make a cluster: {error:#}")), |cluster| {
        let hub = &cluster.hubs[0];
        let namespace = hub.namespace.as_deref().context("the hub has a network of its own")?;
        let nginx = Nginx::start(cluster.dir(), namespace, &hub.address().to_string(), hub.http().into())?;
        let welcome = format!("{}/welcome#", public_url(cluster));
        eventually("the first administrator's link leads to nginx", PATIENCE, || {
            ensure!(std::fs::read_to_string(&hub.log)?.contains(&welcome), "the log lacks {welcome}");
            Ok(())
        })?;
        a_package_goes_up_and_live_pictures_come_down(cluster, &nginx)?;
        an_upload_without_a_token_is_refused_before_its_body(namespace)?;
        machines_join(cluster, &nginx)
    });
}
