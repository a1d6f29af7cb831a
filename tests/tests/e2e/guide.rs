//! The first page of the guide, command by command, on fresh machines with the packages.

use std::path::Path;

use anyhow::{Context, ensure};
use holdfast_tests::scene::{PATIENCE, camera};
use serde_json::Value;
use testbed::machine::{Machine, Network};
use testbed::rig::{CameraPlan, Process, programs, wait_until};

use super::join::{await_renewal, backdate_certificate};
use super::packages::package;

const PAGE: &str = include_str!("../../../docs/guide/install.md");
/// Takes a URL on this machine, whose certificate names another host, and a token.
const FETCH_JPEG: &str = r#"import ssl, sys, urllib.request as web
request = web.Request(sys.argv[1], headers={"Authorization": "Bearer " + sys.argv[2]})
assert web.urlopen(request, context=ssl._create_unverified_context()).read(2) == b"\xff\xd8""#;
const GATEWAY_PAGE: &str = include_str!("../../../docs/guide/gateway.md");
/// Beyond the shops' own networks: a gateway follows no name that leads into those.
const HUB_ADDRESS: &str = "10.5.0.1";
const CAMERAS: [&str; 3] = ["till", "door", "yard"];

#[test]
fn the_first_page_is_short() {
    let words = PAGE.split_whitespace().count();
    assert!(words < 300, "it has {words} words");
}

#[test]
fn the_first_page_leads_from_packages_to_replicated_footage() -> anyhow::Result<()> {
    let [start_hub, add_site, join, add_found, add_by_url, check, limit] = shell_blocks(PAGE)[..] else {
        anyhow::bail!("the page has other steps than this test");
    };
    let dir = tempfile::tempdir()?;
    let hub = machine(dir.path(), "hub", "holdfast-hub")?;
    hub.run(&format!("ip address add {HUB_ADDRESS}/32 dev lo"))?;
    let shops = [Shop::build(dir.path(), 1, &hub)?, Shop::build(dir.path(), 2, &hub)?];

    let began = wire::clock::now();
    // The target is five minutes. It isn't checked, since the time depends on what else this machine does.
    let done = |step: &str| eprintln!("{:4} s  {step}", began.elapsed().as_secs());
    hub.run(start_hub)?;
    done("the hub is running");
    hub.run("rm -r holdfast-authority")?;
    let add_shop = |shop: &Shop| {
        let printed = hub.run(&shop.adapt(add_site))?;
        let join = join.replace("TOKEN", printed.split_whitespace().last().context("a token")?);
        ensure!(join.ends_with(&printed), "the hub printed another line than the page has: {printed}");
        shop.machine.run(&join)?;
        done("a site has joined");
        ensure!(shop.machine.run(&printed).is_err(), "the line from the shell's history worked again");
        eventually(&hub, &shop.adapt("holdfast camera list shop-1 --json"), |list| {
            list["connected"] == true
        })?;
        let add_with =
            |password: &str| hub.run(&format!("{{\n{}}} <<< {password} 2>&1", shop.adapt(add_found)));
        let message = add_with("usual")?;
        let listed = hub.run(&shop.adapt("holdfast camera list shop-1"))?;
        ensure!(listed.contains("till") && !listed.contains("door"), "{message}{listed}");
        ensure!(message.contains("refused this login"), "the wrong password isn't reported: {message}");
        add_with("different")?;
        hub.run(&shop.adapt(add_by_url))?;
        done("its cameras are added");
        shop.await_replicated_and_protected(&hub)
    };
    add_shop(&shops[0])?;
    eventually(&hub, "holdfast status --json", |status| status["ok"] == true)?;
    let checked = hub.run(check)?;
    ensure!(checked.contains("https://hub.example.com:8443/"), "{checked}");
    hub.run(limit)?;
    add_shop(&shops[1])?;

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
    replace_route_with_gateway(&hub, &shops[0].machine)?;
    done("a gateway protects the cameras");
    Ok(())
}

/// Follows the gateway's page. The recorder's machine stands in for the second one, which saves booting another.
fn replace_route_with_gateway(hub: &Machine, shop: &Machine) -> anyhow::Result<()> {
    let [add, join] = shell_blocks(GATEWAY_PAGE)[..] else {
        anyhow::bail!("the gateway's page has other steps than this test");
    };
    hub.run("ip route delete 10.7.1.0/24")?;
    shop.copy(&package("holdfast-gateway")?, "holdfast-gateway_test.deb")?;
    let (printed, key) = (hub.run(add)?, shop.run("site-agent gateway-key")?);
    let join =
        join.replace("KEY", key.trim()).replace("TOKEN", printed.split(' ').nth(3).context("a token")?);
    ensure!(join.ends_with(&printed), "the hub printed another line than the page has: {printed}");
    shop.run(&join)?;
    let why = || hub.run("holdfast why shop-1 || true");
    let is_used = || Ok(why()?.matches("protected through the gateway nas-1").count() >= CAMERAS.len());
    let log = || shop.run("journalctl --lines 40 --unit holdfast-gateway").unwrap_or_default();
    wait_until("the gateway is used", PATIENCE, is_used)
        .with_context(|| why().unwrap_or_default() + &log())?;
    let status = hub.run("holdfast status --json || true")?;
    ensure!(status.contains(r#""sandbox":"enforced""#), "its unit must allow its sandbox: {}", log());
    Ok(())
}

fn shell_blocks(page: &str) -> Vec<&str> {
    page.split("```sh\n").skip(1).filter_map(|rest| rest.split("```").next()).collect()
}

/// A machine with a package file in its working folder, on which apt asks no questions.
fn machine(dir: &Path, name: &str, package_name: &str) -> anyhow::Result<Machine> {
    let machine = Machine::boot(&dir.join(format!("{name}.log")))?;
    machine.copy(&package(package_name)?, &format!("{package_name}_test.deb"))?;
    machine.run("echo 'APT::Get::Assume-Yes true;' > /etc/apt/apt.conf.d/99-yes")?;
    Ok(machine)
}

/// Repeats a command until the JSON that it prints is as expected.
fn eventually(machine: &Machine, command: &str, holds: impl Fn(&Value) -> bool) -> anyhow::Result<()> {
    let mut printed = String::new();
    let waited = wait_until(&format!("`{command}` is as expected"), PATIENCE, || {
        printed = machine.run(&format!("{command} || true"))?;
        Ok(holds(&serde_json::from_str(printed.lines().last().unwrap_or_default()).unwrap_or_default()))
    });
    let log = || machine.run("journalctl --lines 40 --unit dc-hub --unit site-agent").unwrap_or_default();
    waited.map(drop).with_context(|| printed + &log())
}

/// A site's machine, which routes between the hub and a network with three cameras.
struct Shop {
    number: u8,
    machine: Machine,
    _cameras: [Process; 3],
    _lan: Network,
}

impl Shop {
    fn build(dir: &Path, number: u8, hub: &Machine) -> anyhow::Result<Self> {
        let machine = machine(dir, &format!("shop-{number}"), "holdfast-site")?;
        let log = dir.join(format!("cameras-{number}.log"));
        let (own, lan) = (machine.network()?, Network::new(&log)?);
        let (wan, cameras) = (format!("10.6.{number}"), format!("10.7.{number}"));
        hub.network()?.connect(&format!("{wan}.1"), &own, &format!("{wan}.2"))?;
        own.connect(&format!("{cameras}.1"), &lan, &format!("{cameras}.9"))?;
        hub.run(&format!("ip route add {cameras}.0/24 via {wan}.2"))?;
        machine.run(&format!(
            "sysctl net.ipv4.ip_forward=1; echo {HUB_ADDRESS} hub.example.com >> /etc/hosts"
        ))?;

        let serve = |port, plan: CameraPlan| {
            let command = programs::cameras(&format!("{cameras}.9"), port, &log.with_extension(""), &[plan])?;
            let mut server = Process::start("cameras", &lan.inside(command), None, &log)?;
            server.await_line("ready", PATIENCE)?;
            anyhow::Ok(server)
        };
        let [till, door] = [("till", "usual"), ("door", "different")].map(|(id, password)| {
            CameraPlan::new(
                id,
                format!("{},onvif=wsse,discovery=1,user=admin,password={password}", camera(id).spec),
            )
        });
        let servers = [serve(8554, till)?, serve(8556, door)?, serve(554, camera("main"))?];
        Ok(Self { number, machine, _cameras: servers, _lan: lan })
    }

    /// Commands of the page, with this shop's name and network.
    fn adapt(&self, commands: &str) -> String {
        commands
            .replace("shop-1", &format!("shop-{}", self.number))
            .replace("10.7.1.", &format!("10.7.{}.", self.number))
    }

    fn await_replicated_and_protected(&self, hub: &Machine) -> anyhow::Result<()> {
        for camera in CAMERAS.map(|camera| format!("shop-{}/{camera}", self.number)) {
            for machine in [&self.machine, hub] {
                let coverage = format!("holdfast coverage {camera} --from -10m --json");
                eventually(machine, &coverage, |coverage| coverage["recorded_s"].as_f64() > Some(3.0))?;
            }
            eventually(hub, &self.adapt("holdfast why shop-1 --json"), |why| {
                why["protection"][&camera] == "Protected"
            })?;
        }
        Ok(())
    }
}
