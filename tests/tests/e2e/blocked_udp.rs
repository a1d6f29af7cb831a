//! Where a firewall drops UDP, everything goes over TCP, and the hub says so if footage arrives neither way.

use std::time::Duration;

use anyhow::ensure;
use holdfast_tests::account::stop_and_verify;
use holdfast_tests::cluster::{self, Cluster, Layout};
use holdfast_tests::scene::{PATIENCE, QUICK, STANDBY, Scene, Side, camera, play, site};
use serde_json::Value;
use testbed::rig::{GatewayLine, wait_until};
use wire::clock::wall;
use wire::transport::{Identity, TcpDialer};
use wire::{frame, proto};

use super::join::{await_renewal, backdate_certificate, start_joined};

const HOUR: Duration = Duration::from_secs(3600);

#[test]
fn a_site_joins_replicates_and_renews_without_udp_and_then_returns_to_it() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        scene.rig.sites[0].cable.block_udp()?;
        let certificate = start_joined(scene)?;
        scene.await_recorded(Side::Hub, 0, wall(), 2.0)?;
        let link = await_transport(scene, "tcp")?;
        let address = link["address"].as_str().unwrap_or_default();
        ensure!(address.starts_with(&format!("{}:", scene.rig.sites[0].cable.site_address)), "{link:#}");

        backdate_certificate(&certificate, scene.rig.hub_config(), wall() + HOUR)?;
        scene.rig.reload_agent(0)?;
        await_renewal(&certificate)?;
        let renewed = enroll::certificate::MachineCertificate::read(&certificate)?.expires.0;
        wait_until("the site uses its new certificate", PATIENCE, || {
            Ok(await_transport(scene, "tcp")?["certificate_expires_us"] == renewed)
        })?;

        let connects = scene.uplink(0)?["connects"].take();
        scene.rig.sites[0].cable.heal()?;
        await_transport(scene, "udp")?;
        scene.await_recorded(Side::Hub, 0, wall(), 2.0)?;
        ensure!(scene.uplink(0)?["connects"] == connects, "the session was interrupted");
        stop_and_verify(scene)?.iter().try_for_each(|camera| camera.ensure_no_gap())
    });
}

/// Waits until `holdfast status` shows the transport at both ends. Returns what the hub says of the site.
fn await_transport(scene: &Scene, transport: &str) -> anyhow::Result<Value> {
    let mut link = Value::Null;
    wait_until(&format!("the session goes over {transport}"), PATIENCE, || {
        link = scene.holdfast(Side::Hub, 0, &["status"])?["sites"][0].take();
        let uplink = scene.holdfast(Side::Site, 0, &["status"])?["uplink"].take();
        Ok([&link, &uplink].iter().all(|end| end["transport"] == transport && end["connected"] == true))
    })?;
    Ok(link)
}

#[test]
fn a_gateway_renews_and_carries_a_standby_without_udp() {
    play(&[site("shop-1", vec![camera("till-1")]).with_gateway(GatewayLine::Wan)], &STANDBY, |scene| {
        scene.rig.sites[0].cable.block_udp()?;
        scene.start()?;
        let certificate = scene.rig.gateway(0)?.config.with_file_name("certificates/gateway.pem");
        scene.rig.gateway(0)?.kill()?;
        backdate_certificate(&certificate, scene.rig.hub_config(), wall() - HOUR)?;
        scene.rig.gateway(0)?.start()?;
        await_renewal(&certificate)?;
        scene.await_protected(0)?;
        let gateway = scene.rig.hub()?.get("/status")?["gateways"]["shop-1"][0].take();
        ensure!(gateway["transport"] == "tcp", "{gateway:#}");
        scene.rig.kill_agent(0)?;
        scene.await_recorded(Side::Hub, 0, wall(), 1.0)?;
        scene.rig.stop()
    });
}

#[test]
fn a_site_of_which_only_heartbeats_arrive_is_a_problem() {
    play(&[site("shop-1", Vec::new())], &QUICK, |scene| {
        scene.rig.start_hub()?;
        let (identity, hub) = (scene.rig.sites[0].load_identity()?, scene.rig.sites[0].configured_hub()?);
        let runtime = tokio::runtime::Runtime::new()?;
        runtime.spawn(async move {
            send_heartbeats(&identity, hub).await.inspect_err(|error| eprintln!("{error:#}"))
        });
        wait_until("the hub misses the site's footage", PATIENCE, || {
            Ok(is_stranded(&scene.holdfast(Side::Hub, 0, &["status"])?, "but its footage doesn't"))
        })
        .map(drop)
    });
}

async fn send_heartbeats(identity: &Identity, hub: std::net::SocketAddr) -> anyhow::Result<()> {
    use proto::site_message::Kind;
    let (_, mut stream) = TcpDialer::new(identity)?.connect(hub, PATIENCE).await?;
    let origin = bytes::Bytes::from_static(&[7; 16]);
    let hello = proto::Hello {
        protocol_min: wire::PROTOCOL,
        protocol_max: wire::PROTOCOL,
        origin: origin.clone(),
        purpose: proto::Purpose::Beats.into(),
        path: "wan".to_owned(),
        software: wire::version::SITE_SOFTWARE.to_owned(),
        knows_received: true,
        ..Default::default()
    };
    let beats =
        (1..).map(|number| Kind::Beat(proto::Beat { number, origin: origin.clone(), ..Default::default() }));
    let mut interval = tokio::time::interval(Duration::from_millis(500));
    for kind in [Kind::Hello(hello)].into_iter().chain(beats) {
        interval.tick().await;
        frame::write(&mut stream, &proto::SiteMessage { kind: Some(kind) }).await?;
    }
    Ok(())
}

fn is_stranded(status: &Value, cause: &str) -> bool {
    status["problems"].as_array().into_iter().flatten().any(|problem| {
        let has_cause = problem["message"].as_str().is_some_and(|message| message.contains(cause));
        problem["kind"] == "site_away" && problem["site"] == "shop-1" && has_cause
    })
}

#[test]
#[ignore = "long: three nodes, two outages and a takeover"]
fn hub_nodes_work_without_udp_and_each_knows_when_footage_reaches_none() {
    cluster::play_with(Layout { hubs: 3, sites: 1, ..Layout::default() }, |cluster| {
        let all_say = |cluster: &Cluster, what: &str, hubs: &[usize], holds: &dyn Fn(&Value) -> bool| {
            hubs.iter().try_for_each(|hub| {
                wait_until(what, PATIENCE, || Ok(holds(&cluster.hubs[*hub].get("/status")?))).map(drop)
            })
        };
        cluster.hubs.iter().try_for_each(|hub| hub.block_udp())?;
        all_say(cluster, "both other nodes use TCP, and all is well", &[0, 1, 2], &|status| {
            status["nodes_over_tcp"].as_array().is_some_and(|nodes| nodes.len() == 2)
                && status["problems"].as_array().is_some_and(Vec::is_empty)
        })?;
        let keeper = cluster.vault_node(0)?;
        let others: Vec<_> = (0..3).filter(|hub| *hub != keeper).collect();

        cluster.hubs[keeper].cut(&cluster.sites[0])?;
        all_say(cluster, "footage is missed", &others, &|status| {
            is_stranded(status, "but its footage doesn't")
        })?;
        cluster.hubs[keeper].heal()?;
        cluster.sites[0].heal()?;
        all_say(cluster, "footage arrives again", &[0, 1, 2], &|status| !is_stranded(status, ""))?;

        cluster.hubs[keeper].kill()?;
        all_say(cluster, "the dead node is named", &others, &|status| {
            is_stranded(status, "which stores its footage, is down")
        })?;

        // What a standby records meanwhile is forwarded once the node is back.
        let killed = cluster.sites[0].kill()?;
        let standby = cluster.await_standby((others[0], 0))?;
        cluster.await_recorded(&cluster.hubs[standby], 0, wall(), 3.0)?;
        cluster.hubs[keeper].start()?;
        wait_until("the standby's footage is forwarded", PATIENCE, || {
            let brought = cluster.hubs[keeper].get("/status")?["standbys"]["brought"].take();
            Ok(brought[0]["site"] == "shop-1" && cluster.recorded_s(&cluster.hubs[keeper], 0, killed)? >= 3.0)
        })?;
        cluster.start_agent(0)?;
        cluster.await_home(0)
    });
}
