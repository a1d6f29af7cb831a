//! A hub of three nodes gets a certificate from a real ACME server, which checks its name at whichever node the DNS says.

use std::io::{Read, Write};
use std::net::{SocketAddrV4, TcpStream};
use std::os::unix::fs::PermissionsExt;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, ensure};
use enroll::authority::{CertificateAuthority, ISSUER_FILES, validity_period};
use enroll::certificate::{LIFETIME, first_certificate_in_pem, read_key};
use holdfast_tests::acme_server::AcmeServer;
use holdfast_tests::cluster::{self, Cluster};
use holdfast_tests::scene::PATIENCE;
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use serde_json::Value;
use testbed::rig::{Daemon, eventually};

use super::case_copies::Shared;
use super::cases::text;

const NAME: &str = "hub.holdfast.test";
/// It is renewed after two thirds of this.
const SHORT_LIFE: Duration = Duration::from_secs(21);
/// An order that was interrupted blocks the next one for almost two minutes.
const RENEWAL_PATIENCE: Duration = Duration::from_secs(180);

/// As a browser that trusts only `root`, and has found `address` under the public name. Returns the certificate and the answer.
fn browse(address: SocketAddrV4, root: &str, path: &str) -> anyhow::Result<(Vec<u8>, String)> {
    let mut roots = RootCertStore::empty();
    roots.add(first_certificate_in_pem(root)?)?;
    let config = ClientConfig::builder_with_provider(wire::crypto_provider())
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_no_client_auth();
    let socket = TcpStream::connect_timeout(&address.into(), PATIENCE)?;
    socket.set_read_timeout(Some(PATIENCE))?;
    let connection = ClientConnection::new(Arc::new(config), NAME.try_into()?)?;
    let (mut stream, mut answer) = (StreamOwned::new(connection, socket), String::new());
    write!(stream, "GET {path} HTTP/1.1\r\nHost: {NAME}\r\nAccept: text/html\r\nConnection: close\r\n\r\n")?;
    stream.read_to_string(&mut answer)?;
    ensure!(answer.starts_with("HTTP/1.1 200"), "{answer}");
    Ok((stream.conn.peer_certificates().context("a certificate")?[0].to_vec(), answer))
}

/// From the site's machine.
fn visit(cluster: &Cluster, node: &Daemon, root: &str, path: &str) -> anyhow::Result<(Vec<u8>, String)> {
    cluster.sites[0].beside_api(|| browse(SocketAddrV4::new(node.address(), 443), root, path))
}

/// Waits until the nodes show the same valid certificate, which is not `old`.
fn await_certificate(
    cluster: &Cluster,
    nodes: &[&Daemon],
    root: &str,
    old: &[u8],
) -> anyhow::Result<Vec<u8>> {
    eventually("the nodes show a new public certificate", RENEWAL_PATIENCE, || {
        let shown = nodes.iter().map(|node| Ok(visit(cluster, node, root, "/healthz")?.0));
        let mut shown = shown.collect::<anyhow::Result<Vec<_>>>()?;
        shown.dedup();
        ensure!(shown.len() == 1 && shown[0] != old, "it is the old one, or they differ");
        Ok(shown.remove(0))
    })
}

/// On the port of `[http]`, and for the public name too.
fn serve_installations_certificate(cluster: &Cluster, node: &Daemon) -> anyhow::Result<()> {
    let issuer =
        CertificateAuthority::open(cluster.hubs[0].config.parent().context("a folder")?, ISSUER_FILES)?;
    let key = read_key(&node.config.with_file_name("https-key.pem"))?;
    let names = [NAME, "127.0.0.1"].map(str::to_owned).to_vec();
    let own = issuer.sign_https(names, &key, validity_period(LIFETIME, wire::clock::wall()))?;
    std::fs::write(node.config.with_file_name("https.pem"), own + issuer.certificate_pem())?;
    node.serve_https()
}

fn problems(node: &Daemon) -> anyhow::Result<Vec<String>> {
    let all: Vec<Value> = serde_json::from_value(node.get("/status")?["problems"].take())?;
    let own = all.iter().filter(|problem| problem["kind"] == "public_certificate");
    own.map(|problem| Ok(text(&problem["message"])?.to_owned())).collect()
}

fn await_problem(node: &Daemon, words: &[&str]) -> anyhow::Result<()> {
    eventually(&format!("{} reports {words:?}", node.name), PATIENCE, || {
        let found = problems(node)?;
        ensure!(found.iter().any(|message| words.iter().all(|word| message.contains(word))), "{found:?}");
        Ok(())
    })
}

fn link(node: &Daemon, case: &Shared, more: &str) -> anyhow::Result<Value> {
    eventually("a link is made", PATIENCE, || {
        node.holdfast(&format!("case link {} --recipient police --until +1d{more}", case.id))
    })
}

#[test]
fn a_hub_with_a_dead_node_gets_and_renews_a_public_certificate_and_links_warn_until_then() {
    cluster::play(3, 1, |cluster| {
        let cluster = &*cluster;
        let [one, two, three] = [0, 1, 2].map(|hub| &cluster.hubs[hub]);
        let authority = AcmeServer::start(cluster.dir(), &cluster.sites[0], SHORT_LIFE)?;
        let (root, case) = (authority.root()?, Shared::make(one, "7")?);
        let made = link(one, &case, "")?;
        ensure!(text(&made["warning"])?.contains("acme.name"), "{made}");
        ensure!(text(&made["url"])?.starts_with(&one.url()), "{made}");

        one.change(|text| {
            text.replace("\n[hub]\n", "\n[hub]\npublic_url = \"https://proxy.holdfast.test\"\n")
        })?;
        one.signal("HUP")?;
        eventually("a link through a proxy doesn't warn", PATIENCE, || {
            let made = link(one, &case, " --dry-run")?;
            ensure!(made["warning"].is_null(), "{made}");
            Ok(())
        })?;
        ensure!(text(&link(one, &case, "")?["url"])?.starts_with("https://proxy.holdfast.test/api/"));

        // The name leads to a dead node.
        authority.resolve_to(three)?;
        for node in [one, two, three] {
            node.kill()?;
            node.change(|text| text.to_owned() + &authority.section(NAME))?;
            serve_installations_certificate(cluster, node)?;
        }
        [one, two].into_iter().try_for_each(Daemon::start)?;
        for node in [one, two] {
            await_problem(
                node,
                &["no public certificate", "the authority reports", &three.address().to_string()],
            )?;
        }
        let early = link(two, &case, "")?;
        ensure!(text(&early["warning"])?.contains("no valid public certificate"), "{early}");
        ensure!(early["url"] == format!("https://{NAME}{}", text(&early["path"])?), "{early}");

        // After a failure the second node orders, and it is checked at the first.
        authority.resolve_to(one)?;
        let first = await_certificate(cluster, &[one, two], &root, &[])?;
        ensure!(authority.issued()? == 1, "{} certificates for one hub", authority.issued()?);
        authority.resolve_to(three)?;
        three.start()?;
        await_certificate(cluster, &[two, three], &root, &[])?;
        one.kill()?;
        await_certificate(cluster, &[two, three], &root, &first)?;

        for node in [two, three] {
            eventually("nothing warns, and the link that was made early opens", PATIENCE, || {
                let (made, found) = (link(node, &case, " --dry-run")?, problems(node)?);
                ensure!(made["warning"].is_null() && found.is_empty(), "{made} {found:?}");
                let (_, page) = visit(cluster, node, &root, text(&early["path"])?)?;
                ensure!(page.contains("police"), "{page}");
                Ok(())
            })?;
            // `holdfast` has just trusted only the installation. So can a program that uses the public name.
            let installations = std::fs::read_to_string(cluster.authority())?;
            node.beside_api(|| browse(node.http(), &installations, "/healthz"))?;

            let file = node.store.join("public-certificate.json");
            ensure!(file.metadata()?.permissions().mode() & 0o077 == 0, "others can read the key");
            let kept: Value = serde_json::from_slice(&std::fs::read(file)?)?;
            let told = std::fs::read_to_string(&node.log)? + &node.get("/status")?.to_string();
            for key in
                [&kept["certificate"]["key"], &kept["account_key"]].into_iter().filter_map(Value::as_str)
            {
                ensure!(!told.contains(key.lines().nth(2).context("a key")?), "{} tells a key", node.name);
            }
        }
        Ok(())
    });
}

#[test]
#[ignore = "long: three nodes, of which one is revoked; ops/test.sh --long"]
fn a_public_certificate_outlives_restarts_reaches_a_new_node_and_is_replaced_when_a_node_is_revoked() {
    cluster::play(3, 1, |cluster| {
        let authority =
            AcmeServer::start(cluster.dir(), &cluster.sites[0], Duration::from_secs(90 * 86_400))?;
        let root = authority.root()?;
        let configure = |node: &Daemon| {
            node.stop()?;
            node.change(|text| text.to_owned() + &authority.section(NAME))?;
            node.start()
        };
        authority.resolve_to(&cluster.hubs[0])?;
        configure(&cluster.hubs[0])?;
        await_problem(&cluster.hubs[2], &["differ in acme.name", "none at hub-2, hub-3"])?;
        let first = await_certificate(cluster, &[&cluster.hubs[0]], &root, &[])?;
        cluster.add_hub()?;
        let cluster = &*cluster;
        let [one, two, three, new] = [0, 1, 2, 3].map(|hub| &cluster.hubs[hub]);
        [two, three, new].into_iter().try_for_each(configure)?;
        ensure!(await_certificate(cluster, &[one, two, three, new], &root, &[])? == first);

        cluster.hubs.iter().try_for_each(|node| node.stop().map(drop))?;
        two.start()?;
        ensure!(
            await_certificate(cluster, &[two], &root, &[])? == first,
            "alone, it has lost the certificate"
        );
        [one, three].into_iter().try_for_each(Daemon::start)?;
        ensure!(authority.are_revoked()? == [false]);

        eventually("the new node is revoked", PATIENCE, || {
            one.holdfast(&format!("node revoke {} --lost", new.name))
        })?;
        await_certificate(cluster, &[one, two, three], &root, &first)?;
        eventually("the certificate that it had is revoked", PATIENCE, || {
            let revoked = authority.are_revoked()?;
            ensure!(revoked == [true, false], "{revoked:?}");
            Ok(())
        })
    });
}

#[test]
fn a_public_certificate_is_replaced_early_when_its_authority_says_so() {
    cluster::play(3, 1, |cluster| {
        let (cluster, nodes) = (&*cluster, [&cluster.hubs[0], &cluster.hubs[1]]);
        let authority = AcmeServer::start(cluster.dir(), &cluster.sites[0], Duration::from_secs(1800))?;
        let (root, (_directory, section)) = (authority.root()?, authority.with_advice(NAME)?);
        authority.resolve_to(nodes[0])?;
        for node in &cluster.hubs {
            node.kill()?;
            node.change(|text| text.to_owned() + &section)?;
            serve_installations_certificate(cluster, node)?;
        }
        nodes.into_iter().try_for_each(Daemon::start)?;
        let first = await_certificate(cluster, &nodes, &root, &[])?;
        authority.advise_replacing()?;
        await_certificate(cluster, &nodes, &root, &first)?;
        ensure!(authority.issued()? == 2, "each node has ordered");
        Ok(())
    });
}
