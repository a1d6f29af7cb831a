//! Sites, gateways and the object store's requests get through a Squid that inspects TLS, and lock no account there.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::scene::{PATIENCE, QUICK, STANDBY, Scene, Side, camera, play, site};
use serde_json::Value;
use testbed::rig::{GatewayLine, StoreKind, TestStore, eventually};
use wire::clock::wall;

use super::nginx::Nginx;
use super::squid::Squid;

const DOMAIN: &str = ".company.invalid";
const HUB: &str = "hub.company.invalid";
const STORE: &str = "store.company.invalid";
const LOGIN: (&str, &str) = ("anna", "first-s3cret");
const NEW_LOGIN: (&str, &str) = ("anna", "second-s3cret");
const REFUSED_LOGIN: &str = "TCP_DENIED/407";

/// Gives the first site, and its gateway if it has one, only a name for the hub that Squid alone can resolve.
fn behind_squid(scene: &mut Scene) -> anyhow::Result<Squid> {
    scene.secrets.extend([LOGIN.1, NEW_LOGIN.1].map(String::from));
    let shop = &scene.rig.sites[0];
    let squid = Squid::install(scene, HUB, shop.cable.hub_address)?;
    let address = shop.configured_hub()?;
    let named = |text: &str| text.replace(&address.to_string(), &format!("{HUB}:{}", address.port()));
    let setting = format!("proxy = \"{}\"\n", squid.url(LOGIN));
    shop.change(|text| named(text).replace("\n[hub]\n", &format!("\n[hub]\n{setting}")))?;
    if let Some(gateway) = &shop.gateway {
        std::fs::write(&gateway.config, named(&std::fs::read_to_string(&gateway.config)?) + &setting)?;
    }
    Ok(squid)
}

fn await_said(what: &str, answer: impl Fn() -> anyhow::Result<Value>) -> anyhow::Result<()> {
    eventually(&format!("the status says `{what}`"), PATIENCE, || {
        let answer = answer()?;
        ensure!(answer.to_string().contains(what), "{answer}");
        Ok(())
    })
}

fn await_problem_of_site(scene: &Scene, what: &str) -> anyhow::Result<()> {
    await_said(what, || Ok(scene.holdfast(Side::Site, 0, &["status"])?["problems"].take()))
}

#[test]
#[ignore = "long: needs Squid"]
fn a_site_and_its_gateway_get_through_if_the_hubs_domain_is_excepted() {
    play(&[site("shop-1", vec![camera("till-1")]).with_gateway(GatewayLine::Wan)], &STANDBY, |scene| {
        let mut squid = behind_squid(scene)?;
        squid.start(&[LOGIN], DOMAIN)?;
        scene.start()?;
        scene.await_recorded(Side::Hub, 0, wall(), 2.0)?;
        scene.await_protected(0)?;
        scene.rig.kill_agent(0)?;
        scene.await_recorded(Side::Hub, 0, wall(), 1.0)?;
        scene.rig.stop()
    });
}

#[test]
#[ignore = "long: needs Squid, and waits for a second login"]
fn a_site_names_inspection_and_a_changed_password_and_tries_a_corrected_one_at_once() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        let mut squid = behind_squid(scene)?;
        squid.start(&[LOGIN], ".bank.invalid")?;
        scene.rig.start()?;
        await_problem_of_site(scene, "if the proxy inspects TLS, have it except the hub")?;
        squid.start(&[LOGIN], DOMAIN)?;
        scene.await_recorded(Side::Hub, 0, wall(), 2.0)?;

        squid.start(&[NEW_LOGIN], DOMAIN)?;
        await_problem_of_site(
            scene,
            "or the password (407); correct them, or they are tried again after 1 min",
        )?;
        let refused = squid.requests_with(REFUSED_LOGIN)?;
        ensure!(refused == 2, "Squid has refused {refused} logins");

        scene.rig.sites[0].change(|text| text.replace(LOGIN.1, NEW_LOGIN.1))?;
        scene.rig.reload_agent(0)?;
        let waited = scene.await_link(0, true)?;
        ensure!(waited < Duration::from_secs(20), "the corrected password has waited for {waited:?}");
        scene.await_recorded(Side::Hub, 0, wall(), 2.0)?;
        scene.rig.stop()
    });
}

#[test]
#[ignore = "long: needs Squid and nginx"]
fn the_store_is_reached_through_the_proxy_in_its_setting_and_through_no_other() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        scene.secrets.extend([LOGIN.1, NEW_LOGIN.1].map(String::from));
        let mut squid = Squid::install(scene, STORE, Ipv4Addr::LOCALHOST)?;
        squid.start(&[LOGIN], DOMAIN)?;
        let variables = ["https_proxy", "HTTPS_PROXY", "http_proxy", "HTTP_PROXY", "ALL_PROXY"];
        let hub = &scene.rig.hubs[0];
        hub.set_environment(variables.map(|name| format!("{name}={}", squid.url(LOGIN))).into());
        let store = TestStore::start(StoreKind::s3(), scene.rig.dir())?;
        store.configure([hub], "")?;
        scene.start()?;
        store.init(hub)?;
        hub.await_stored(wall())?;
        ensure!(squid.requests_with("")? == 0, "a variable has led the store's requests to the proxy");

        // From now on the store is beside Squid, where nginx gives it HTTPS.
        let shop = &scene.rig.sites[0];
        let section = store.section(shop)?;
        let endpoint = section.split('"').find_map(|value| value.strip_prefix("http://"));
        let endpoint: SocketAddr = endpoint.context("the store has no endpoint")?.parse()?;
        let nginx = Nginx::start(scene.rig.dir(), &shop.cable.namespace, STORE, endpoint)?;
        let settings =
            format!("\"https://{STORE}\"\nca = {:?}\nproxy = \"{}\"", nginx.certificate, squid.url(LOGIN));
        hub.stop()?;
        hub.change(|text| text.replace(&format!("\"http://{endpoint}\""), &settings))?;
        hub.start()?;
        scene.await_recorded(Side::Hub, 0, wall(), 2.0)?;
        hub.await_stored(wall())?;
        ensure!(squid.requests_with(&format!("CONNECT {STORE}:443"))? > 0, "the proxy wasn't asked");

        squid.start(&[NEW_LOGIN], DOMAIN)?;
        await_said("or the password (407); correct them, or they are tried again after 1 min", || {
            hub.store_status()
        })?;
        let refused = squid.requests_with(REFUSED_LOGIN)?;
        ensure!(refused == 2, "Squid has refused {refused} logins");
        hub.change(|text| text.replace(LOGIN.1, NEW_LOGIN.1))?;
        hub.signal("HUP")?;
        hub.await_stored(wall())?;
        scene.rig.stop()
    });
}
