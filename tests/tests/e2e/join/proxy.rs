//! A shop's only way out is a web proxy, which alone can resolve the hub's name.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::Command;

use anyhow::{Context, ensure};
use enroll::authority::{CertificateAuthority, ISSUER_FILES};
use holdfast_tests::account::stop_and_verify;
use holdfast_tests::scene::{PATIENCE, QUICK, STANDBY, Scene, Side, camera, play, site};
use testbed::rig::{GatewayLine, eventually, programs, wait_until};
use wire::clock::wall;

use super::{MINUTE, await_renewal, backdate_certificate, fails_with, invite};
use crate::e2e::restore::{allow_restore, await_restored};
use crate::e2e::web_proxy::WebProxy;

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

/// Closes the shop's direct way to the hub, and names the proxy in the recorder's configuration.
fn behind_proxy(scene: &mut Scene) -> anyhow::Result<(WebProxy, SocketAddr)> {
    let (proxy, hub) = (start_proxy(scene)?, hub_address(scene)?);
    allow_hub(&proxy, hub);
    let setting = format!("\n[hub]\nproxy = '{}'\n", url(&proxy, PASSWORD));
    replace_in(&scene.rig.sites[0].config, "\n[hub]\n", &setting)?;
    scene.rig.sites[0].cable.block_port(hub.port())?;
    Ok((proxy, hub))
}

/// Restarts the hub with HTTPS under [`NAME`].
fn serve_under_name(scene: &Scene) -> anyhow::Result<()> {
    let folder = scene.rig.hub_config().parent().context("the hub's folder")?;
    let (issuer, key) = (CertificateAuthority::open(folder, ISSUER_FILES)?, wire::new_key()?);
    let holder = wire::transport::CertificateSubject::Hub("hub-1".to_owned());
    let issued = issuer.issue((&holder, &key), wall(), &[NAME.to_owned()], wall())?;
    scene.rig.hubs[0].stop()?;
    std::fs::write(folder.join("https.pem"), issued.https)?;
    std::fs::write(folder.join("https-key.pem"), key.serialize_pem())?;
    scene.rig.hubs[0].serve_https()?;
    scene.rig.start_hub()
}

/// Runs an invitation's line in a machine's network, with the hub under [`NAME`].
fn join(
    scene: &Scene,
    line: &str,
    (namespace, config): (&str, &Path),
    (proxy, password): (&WebProxy, &str),
) -> anyhow::Result<()> {
    let api = SocketAddr::from((Ipv4Addr::LOCALHOST, scene.rig.hubs[0].http().port()));
    let target = format!("{NAME}:{}", api.port());
    proxy.allow(&target, api);
    let mut words = line.split(' ');
    let program = programs::sibling_binary(words.next().unwrap_or_default())?;
    let mut command = Command::new("ip");
    command.args(["netns", "exec", namespace]).arg(program).args(["join", &format!("https://{target}")]);
    command.args(words.skip_while(|word| !word.starts_with("join_"))).arg("--config").arg(config);
    let output = programs::without_proxy(&mut command).env("HTTPS_PROXY", url(proxy, password)).output()?;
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

        let machine = (scene.rig.sites[0].cable.namespace.as_str(), config.as_path());
        fails_with(join(scene, &line, machine, (&proxy, "wrong")), "or the password (407)")?;
        join(scene, &line, machine, (&proxy, PASSWORD))?;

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
        let (proxy, hub) = behind_proxy(scene)?;
        let setting = format!("proxy = '{}'\n", url(&proxy, PASSWORD));
        let gateway = scene.rig.gateway(0)?.config.clone();
        let named = format!("{NAME}:{}\"]\n{setting}", hub.port());
        replace_in(&gateway, &format!("{hub}\"]\n"), &named)?;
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

#[test]
#[ignore = "long: a takeover"]
fn a_gateway_joins_through_a_proxy_and_goes_on_using_it() {
    play(&[site("shop-1", vec![camera("till-1")]).with_gateway(GatewayLine::Wan)], &STANDBY, |scene| {
        let (proxy, hub) = behind_proxy(scene)?;
        let gateway = scene.rig.gateway(0)?;
        replace_in(&gateway.config, &hub.to_string(), &format!("{NAME}:{}", hub.port()))?;
        scene.rig.start_hub()?;
        scene.rig.start_cameras(0)?;
        scene.rig.start_agent(0)?;
        let line = eventually("the hub invites a gateway", PATIENCE, || {
            let answer = scene.holdfast(Side::Hub, 0, &["gateway", "add", "shop-1", "nas-1"])?;
            Ok(answer["command"].as_str().with_context(|| answer.to_string())?.to_owned())
        })?;
        serve_under_name(scene)?;
        let machine = (gateway.namespace.as_deref().context("a network")?, gateway.config.as_path());
        fails_with(join(scene, &line, machine, (&proxy, "wrong")), "or the password (407)")?;
        join(scene, &line, machine, (&proxy, PASSWORD))?;

        // Neither its configuration nor its environment names the proxy.
        gateway.start()?;
        scene.await_protected(0)?;
        scene.rig.kill_agent(0)?;
        scene.await_recorded(Side::Hub, 0, wall(), 1.0)?;
        scene.rig.stop()
    });
}

#[test]
#[ignore = "long: an archive is recorded and restored"]
fn a_new_disk_gets_the_archive_back_through_a_proxy() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        let (_proxy, _) = behind_proxy(scene)?;
        scene.start()?;
        let began = wall();
        scene.await_recorded(Side::Hub, 0, began, 10.0)?;
        scene.rig.stop_agent(0)?;
        let lost = (began, wall());
        std::fs::rename(&scene.rig.sites[0].archive, scene.file("thrown-away"))?;
        replace_in(&scene.rig.sites[0].config, "\n[archive]\n", "\n[archive]\nrestore = \"all\"\n")?;
        scene.rig.start_agent(0)?;
        allow_restore(scene)?;
        await_restored(scene, lost)?;
        let coverage = scene.coverage(Side::Site, 0, "till-1", lost)?;
        ensure!(coverage["recorded_s"].as_f64() >= Some(10.0), "{coverage:#}");
        scene.await_acked(0, (began, wall()))?;
        stop_and_verify(scene).map(drop)
    });
}
