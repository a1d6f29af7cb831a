//! Fresh machines and cameras, and how a reader of the guide works at them.

use std::path::Path;

use anyhow::{Context, ensure};
use holdfast_tests::scene::PATIENCE;
use serde_json::Value;
use testbed::machine::{Machine, Network};
use testbed::rig::{CameraPlan, Process, programs, wait_until};

use super::page::GATEWAY;
use crate::e2e::packages::package;

/// Beyond the shops' own networks: a gateway follows no name that leads into those.
pub(super) const HUB_ADDRESS: &str = "10.5.0.1";

/// A machine with a package file in its working folder, on which apt asks no questions.
pub(super) fn machine(dir: &Path, name: &str, package_name: &str) -> anyhow::Result<Machine> {
    let machine = Machine::boot(&dir.join(format!("{name}.log")))?;
    machine.copy(&package(package_name)?, &format!("{package_name}_test.deb"))?;
    machine.run("echo 'APT::Get::Assume-Yes true;' > /etc/apt/apt.conf.d/99-yes")?;
    Ok(machine)
}

pub(super) fn hub_machine(dir: &Path) -> anyhow::Result<Machine> {
    let hub = machine(dir, "hub", "holdfast-hub")?;
    hub.run(&format!("ip address add {HUB_ADDRESS}/32 dev lo"))?;
    Ok(hub)
}

pub(super) fn site_machine(dir: &Path, name: &str) -> anyhow::Result<Machine> {
    let site = machine(dir, name, "holdfast-site")?;
    site.run(&format!("echo {HUB_ADDRESS} hub.example.com >> /etc/hosts"))?;
    Ok(site)
}

pub(super) fn serve_camera(
    network: &Network,
    address: &str,
    port: u16,
    plan: CameraPlan,
    log: &Path,
) -> anyhow::Result<Process> {
    let command = programs::cameras(address, port, &log.with_extension(""), &[plan])?;
    let mut server = Process::start("cameras", &network.inside(command), None, log)?;
    server.await_line("ready", PATIENCE)?;
    Ok(server)
}

/// Runs commands, and answers their question for a password. Returns what they print, with their messages.
pub(super) fn run_typing(machine: &Machine, commands: &str, password: &str) -> anyhow::Result<String> {
    machine.run(&format!("{{\n{commands}\n}} <<< \"{password}\" 2>&1"))
}

/// Repeats a command until the JSON that it prints is as expected.
pub(super) fn eventually(
    machine: &Machine,
    command: &str,
    holds: impl Fn(&Value) -> bool,
) -> anyhow::Result<()> {
    let mut printed = String::new();
    let waited = wait_until(&format!("`{command}` is as expected"), PATIENCE, || {
        printed = machine.run(&format!("{command} || true"))?;
        Ok(holds(&serde_json::from_str(printed.lines().last().unwrap_or_default()).unwrap_or_default()))
    });
    waited.map(drop).with_context(|| printed + &journal(machine))
}

/// Repeats commands until they succeed, and returns what they print.
pub(super) fn await_success(machine: &Machine, commands: &str) -> anyhow::Result<String> {
    testbed::rig::eventually("the commands succeed", PATIENCE, || machine.run(commands))
        .with_context(|| journal(machine))
}

fn journal(machine: &Machine) -> String {
    let units = "--unit dc-hub --unit site-agent --unit holdfast-gateway";
    machine.run(&format!("journalctl --lines 40 {units}")).unwrap_or_default()
}

/// Follows the gateway's page, and waits until `cameras` cameras are protected through it.
pub(super) fn add_gateway(
    hub: &Machine,
    site: &str,
    recorder: &Machine,
    gateway: &Machine,
    cameras: usize,
) -> anyhow::Result<()> {
    // The last two are for OpenWrt.
    let [add, join, _, _] = GATEWAY.blocks()?;
    gateway.copy(&package("holdfast-gateway")?, "holdfast-gateway_test.deb")?;
    let printed = hub.run(&add.replace("shop-1", site))?;
    let key = recorder.run(GATEWAY.inline("site-agent gateway-key")?)?;
    let join =
        join.replace("KEY", key.trim()).replace("TOKEN", printed.split(' ').nth(3).context("a token")?);
    ensure!(join.ends_with(&printed), "the hub printed another line than the page has: {printed}");
    gateway.run(&join)?;
    let why = format!("{} || true", GATEWAY.inline("holdfast why")?.replace("shop-1", site));
    let is_used = || Ok(hub.run(&why)?.matches("protected through the gateway nas-1").count() >= cameras);
    wait_until("the gateway is used", PATIENCE, is_used)
        .with_context(|| hub.run(&why).unwrap_or_default() + &journal(gateway))?;
    let status = hub.run("holdfast status --json || true")?;
    ensure!(
        status.contains(r#""sandbox":"enforced""#),
        "its unit must allow its sandbox: {}",
        journal(gateway)
    );
    Ok(())
}
