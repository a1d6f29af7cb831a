//! From the packages to replicated footage, and what the hardened units have to allow on the way.

use anyhow::{Context, ensure};
use holdfast_tests::scene::PATIENCE;
use testbed::rig::wait_until;

use super::machines::{add_gateway, eventually, hub_machine};
use super::page::INSTALL;
use super::shop::{CAMERAS, Shop};
use crate::e2e::join::{await_renewal, backdate_certificate};

/// Takes a URL on this machine, whose certificate names another host, and a token.
const FETCH_JPEG: &str = r#"import ssl, sys, urllib.request as web
request = web.Request(sys.argv[1], headers={"Authorization": "Bearer " + sys.argv[2]})
assert web.urlopen(request, context=ssl._create_unverified_context()).read(2) == b"\xff\xd8""#;

#[test]
fn the_first_page_leads_from_packages_to_replicated_footage() -> anyhow::Result<()> {
    let [start_hub, _, _, _, _, check, limit] = INSTALL.blocks()?;
    let dir = tempfile::tempdir()?;
    let hub = hub_machine(dir.path())?;
    let shops = [Shop::build(dir.path(), 1, &hub)?, Shop::build(dir.path(), 2, &hub)?];

    let began = wire::clock::now();
    // The target is five minutes. It isn't checked, since the time depends on what else this machine does.
    let done = |step: &str| eprintln!("{:4} s  {step}", began.elapsed().as_secs());
    hub.run(&start_hub)?;
    done("the hub is running");
    hub.run("rm -r holdfast-authority")?;
    shops[0].add(&hub)?;
    done("a site has joined, and records its cameras");
    eventually(&hub, "holdfast status --json", |status| status["ok"] == true)?;
    let checked = hub.run(&check)?;
    ensure!(checked.contains("https://hub.example.com:8443/"), "{checked}");
    hub.run(&limit)?;
    shops[1].add(&hub)?;

    // The limit waits at the hub and at both shops, and that is no problem anywhere.
    for shop in &shops {
        eventually(&hub, &shop.adapt("holdfast site settings shop-1 --json"), |view| {
            let mut applied = view["applied"].as_array().into_iter().flatten();
            applied.any(|one| one["key"] == "keep_days_max" && one["asked"] == "30" && one["due_us"].is_i64())
        })?;
        eventually(&shop.machine, "holdfast status --json", |status| status["ok"] == true)?;
    }
    eventually(&hub, "holdfast deletions --json", |list| list["deletions"][1].is_object())?;
    eventually(&hub, "holdfast status --json", |status| status["ok"] == true)?;
    done("everything is recorded, replicated and protected");

    // ffmpeg works in its sandbox, inside that of the unit.
    for (machine, at) in [(&hub, "https://127.0.0.1:8443"), (&shops[0].machine, "http://127.0.0.1:8081")] {
        let url = format!("{at}/api/v1/sites/shop-1/cameras/{}/still", CAMERAS[0]);
        let fetch = format!("python3 -c '{FETCH_JPEG}' {url} $(cat /var/lib/holdfast/*/http-token)");
        wait_until("there is a still picture", PATIENCE, || Ok(machine.run(&fetch).is_ok()))
            .with_context(|| format!("{:?}", machine.run(&fetch)))?;
    }

    // The hardened units let both daemons replace their certificates.
    for (machine, name, unit) in [(&hub, "hub", "dc-hub"), (&shops[0].machine, "site", "site-agent")] {
        let certificate = machine.path(&format!("/etc/holdfast/certificates/{name}.pem"))?;
        backdate_certificate(
            &certificate,
            &hub.path("/etc/holdfast/hub.toml")?,
            wire::clock::wall() + PATIENCE,
        )?;
        machine.run(&format!("systemctl reload {unit}"))?;
        await_renewal(&certificate)?;
        eventually(machine, "holdfast status --json", |status| status["ok"] == true)?;
        done("a daemon has renewed its certificates");
    }

    // The recorder's machine stands in for the second one, which saves booting another.
    hub.run("ip route delete 10.7.1.0/24")?;
    add_gateway(&hub, "shop-1", &shops[0].machine, &shops[0].machine, CAMERAS.len())?;
    done("a gateway protects the cameras");
    Ok(())
}
