//! A shop's only way out is a web proxy, which alone can resolve the hub's name.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::Command;

use anyhow::{Context, ensure};
use enroll::authority::{CertificateAuthority, ISSUER_FILES, KeyPair};
use holdfast_tests::scene::{PATIENCE, QUICK, STANDBY, Scene, Side, camera, play, site};
use testbed::rig::{GatewayLine, programs, wait_until};
use wire::clock::wall;

use super::web_proxy::WebProxy;
use super::{MINUTE, await_renewal, backdate_certificate, fails_with, invite};

const NAME: &str = "hub.invalid";
const USER: &str = r"SHOP\anna";
const PASSWORD: &str = "p@ss/w#rd:100%";

fn start_proxy(scene: &mut Scene) -> anyhow::Result<WebProxy> {
    scene.secrets.push(PASSWORD.to_owned());
    WebProxy::start(scene.rig.sites[0].cable.hub_address, &format!("{USER}:{PASSWORD}"))
}

fn url(proxy: &WebProxy, password: &str) -> String {
    format!("http://{USER}:{password}@{}/", proxy.address)
}

fn hub_address(scene: &Scene) -> anyhow::Result<SocketAddr> {
    scene.rig.sites[0].configured_hub()
}

fn allow_hub(proxy: &WebProxy, hub: SocketAddr) {
    proxy.allow(&format!("{NAME}:{}", hub.port()), hub);
    proxy.allow(&hub.to_string(), hub);
}

fn replace_in(file: &Path, old: &str, new: &str) -> anyhow::Result<()> {
    let text = std::fs::read_to_string(file)?;
    ensure!(text.contains(old), "{} lacks {old}", file.display());
    Ok(std::fs::write(file, text.replace(old, new))?)
}

/// Restarts the hub with HTTPS under [`NAME`].
fn serve_under_name(scene: &Scene) -> anyhow::Result<()> {
    let folder = scene.rig.hub_config().parent().context("the hub's folder")?;
    let (issuer, key) = (CertificateAuthority::open(folder, ISSUER_FILES)?, KeyPair::generate()?);
    let holder = wire::transport::CertificateSubject::Hub("hub-1".to_owned());
    let issued = issuer.issue((&holder, &key), wall(), &[NAME.to_owned()], wall())?;
    scene.rig.hubs[0].stop()?;
    std::fs::write(folder.join("https.pem"), issued.https)?;
    std::fs::write(folder.join("https-key.pem"), key.serialize_pem())?;
    scene.rig.hubs[0].serve_https()?;
    scene.rig.start_hub()
}

/// On the site's machine.
fn join(scene: &Scene, arguments: [&str; 2], proxy: &str) -> anyhow::Result<()> {
    let site = &scene.rig.sites[0];
    let mut command = Command::new("ip");
    command.args(["netns", "exec", &site.cable.namespace]).arg(programs::sibling_binary("site-agent")?);
    command.arg("join").args(arguments).arg("--config").arg(&site.config);
    let output = programs::without_proxy(&mut command).env("HTTPS_PROXY", proxy).output()?;
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    scene.ensure_no_secret("the output of join", &printed)?;
    ensure!(output.status.success(), "{printed}");
    Ok(())
}

#[test]
fn a_site_joins_sends_and_renews_through_a_proxy_whose_refusals_are_named() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        let (proxy, hub) = (start_proxy(scene)?, hub_address(scene)?);
        let config = scene.rig.sites[0].config.clone();
        replace_in(&config, "#certificate = \"site.pem", "certificate = \"certificates/site.pem")?;
        replace_in(&config, &hub.to_string(), &format!("{NAME}:{}", hub.port()))?;
        scene.rig.sites[0].cable.block_port(hub.port())?;
        scene.rig.start_hub()?;
        let line = invite(scene, "add shop-1")?;
        serve_under_name(scene)?;

        let api = SocketAddr::from((Ipv4Addr::LOCALHOST, scene.rig.hubs[0].http().port()));
        let target = format!("{NAME}:{}", api.port());
        let token = line.split(' ').find(|word| word.starts_with("join_")).context("a token")?;
        let address = format!("https://{target}");
        let arguments = [address.as_str(), token];
        proxy.allow(&target, api);
        fails_with(join(scene, arguments, &url(&proxy, "wrong")), "or the password (407)")?;
        join(scene, arguments, &url(&proxy, PASSWORD))?;

        // Like a service, the agent doesn't get the variable.
        scene.rig.start_cameras(0)?;
        scene.rig.start_agent(0)?;
        let refusal = format!("(403); have this host and port {} allowed", hub.port());
        wait_until("the status names the proxy's refusal", PATIENCE, || {
            let status = scene.holdfast(Side::Site, 0, &["status"])?;
            Ok(status["problems"].to_string().contains(&refusal))
        })?;
        allow_hub(&proxy, hub);
        scene.await_recording(0)?;
        scene.await_recorded(Side::Hub, 0, wall(), 2.0)?;

        let certificate = config.with_file_name("certificates/site.pem");
        backdate_certificate(&certificate, scene.rig.hub_config(), wall() + 60 * MINUTE)?;
        scene.rig.reload_agent(0)?;
        await_renewal(&certificate)?;
        scene.rig.stop()
    });
}

#[test]
#[ignore = "long: waits until UDP is trusted again"]
fn a_proxy_is_used_only_while_the_direct_way_is_closed() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        let (proxy, hub) = (start_proxy(scene)?, hub_address(scene)?);
        allow_hub(&proxy, hub);
        scene.rig.environment.push(format!("https_proxy={}", url(&proxy, PASSWORD)));
        let await_transport = |transport: &str| {
            let what = format!("the session goes over {transport}");
            wait_until(&what, 2 * PATIENCE, || Ok(scene.uplink(0)?["transport"] == transport))?;
            scene.await_recorded(Side::Hub, 0, wall(), 2.0)
        };
        scene.start()?;
        await_transport("udp")?;
        ensure!(proxy.requests() == 0, "the proxy was asked although the direct way works");
        scene.rig.sites[0].cable.block_port(hub.port())?;
        await_transport("tcp")?;
        scene.rig.sites[0].cable.heal()?;
        await_transport("udp")?;
        scene.rig.stop()
    });
}

#[test]
#[ignore = "long: a takeover"]
fn a_gateway_renews_and_carries_a_standby_through_a_proxy() {
    play(&[site("shop-1", vec![camera("till-1")]).with_gateway(GatewayLine::Wan)], &STANDBY, |scene| {
        let (proxy, hub) = (start_proxy(scene)?, hub_address(scene)?);
        allow_hub(&proxy, hub);
        let setting = format!("proxy = '{}'\n", url(&proxy, PASSWORD));
        let gateway = scene.rig.gateway(0)?.config.clone();
        let named = format!("{NAME}:{}\"]\n{setting}", hub.port());
        replace_in(&gateway, &format!("{hub}\"]\n"), &named)?;
        replace_in(&scene.rig.sites[0].config, "\n[hub]\n", &format!("\n[hub]\n{setting}"))?;
        scene.rig.sites[0].cable.block_port(hub.port())?;
        scene.start()?;
        let certificate = gateway.with_file_name("certificates/gateway.pem");
        scene.rig.gateway(0)?.kill()?;
        backdate_certificate(&certificate, scene.rig.hub_config(), wall() - 60 * MINUTE)?;
        scene.rig.gateway(0)?.start()?;
        await_renewal(&certificate)?;
        scene.await_protected(0)?;
        scene.rig.kill_agent(0)?;
        scene.await_recorded(Side::Hub, 0, wall(), 1.0)?;
        scene.rig.stop()
    });
}
