//! The Debian packages on a machine with systemd: installed, upgraded, stuck and removed.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};
use testbed::machine::Machine;
use testbed::rig::wait_until;

use super::site_updates::refusals;

const RESTARTS: Duration = Duration::from_secs(30);

/// The file of a package, which `ops/package.sh --for-tests` must have built.
pub(super) fn package(name: &str) -> anyhow::Result<PathBuf> {
    let target = Path::new(env!("CARGO_MANIFEST_DIR")).join("../target/debug");
    let files = std::fs::read_dir(&target).context("read target/debug")?.flatten().map(|file| file.path());
    let is_it = |file: &PathBuf| {
        let file = file.file_name().unwrap_or_default().to_string_lossy();
        file.starts_with(&format!("{name}_")) && file.ends_with(".deb")
    };
    files
        .into_iter()
        .find(is_it)
        .with_context(|| format!("no package {name}: run ops/package.sh --for-tests"))
}

fn install(machine: &Machine, name: &str) -> anyhow::Result<()> {
    machine.copy(&package(name)?, &format!("/root/{name}.deb"))?;
    machine.run(&format!("apt-get install --yes --reinstall --no-install-recommends /root/{name}.deb"))?;
    Ok(())
}

/// Waits until a service is ready with a process other than `before`, and returns that.
fn running(machine: &Machine, unit: &str, before: &str) -> anyhow::Result<String> {
    let mut process = String::new();
    wait_until("the service is running again", RESTARTS, || {
        process = machine.run(&format!("systemctl show --property MainPID --value {unit}"))?;
        Ok(process != before && machine.run(&format!("systemctl is-active {unit}")).is_ok())
    })?;
    Ok(process)
}

/// Checks a running daemon's sandbox under the real filters of its unit, and what else its package brings.
fn is_set_up(machine: &Machine, unit: &str) -> anyhow::Result<()> {
    let status = || machine.run("holdfast status --json || true");
    ensure!(status()?.contains("\"problems\"") && !status()?.contains("\"unconfined\""), "{}", status()?);
    let policy = machine.run(&format!("systemctl show --property OOMPolicy --value {unit}"))?;
    ensure!(policy.trim() == "continue", "an ffmpeg that is killed for its memory stops {unit}");
    let allowed = machine.run(&format!("systemctl show --property RestrictNamespaces --value {unit}"))?;
    ensure!(
        ["user", "net", "ipc"].iter().all(|kind| allowed.contains(kind)),
        "ffmpeg's namespaces: {allowed}"
    );
    // The limit itself belongs to the machine that runs this test.
    machine.run("/lib/systemd/systemd-sysctl --cat-config | grep 'rmem_max = 8388608'")?;

    let folder = format!("/etc/systemd/system/{unit}.service.d");
    let filter = "[Service]\\nSystemCallFilter=~landlock_create_ruleset\\n";
    machine.run(&format!("mkdir {folder} && printf '{filter}' > {folder}/test.conf"))?;
    machine.run(&format!("systemctl daemon-reload && systemctl restart {unit}"))?;
    ensure!(status()?.contains("\"unconfined\""), "{}", status()?);
    let logged = format!("journalctl --unit {unit} | grep 'is not confined'");
    wait_until("the log says it too", RESTARTS, || Ok(machine.run(&logged).is_ok())).map(drop)
}

#[test]
fn packages_install_upgrade_and_leave_everything_that_was_recorded() -> anyhow::Result<()> {
    let dir = tempfile::tempdir()?;
    let machine = Machine::boot(&dir.path().join("machine.log"))?;
    let keep = "cat /etc/holdfast/*.toml /etc/holdfast/*.pem; cat /var/lib/holdfast/*/http-token";

    install(&machine, "holdfast-hub")?;
    ensure!(machine.run("systemctl is-active dc-hub").is_err(), "it has no configuration yet");
    machine.run("runuser -u nobody -- holdfast try --for 1s")?;
    machine.run("cd /root && holdfast init made --site shop-1 --hub-address 127.0.0.1:7443")?;
    machine.run("install -m 600 -o holdfast -g holdfast /root/made/hub/* /etc/holdfast/ && dc-hub check")?;
    // It returns when the hub is ready.
    machine.run(
        "systemctl start dc-hub && holdfast status && dpkg --listfiles holdfast-hub | grep holdfast-hold.1",
    )?;
    let (kept, first) = (machine.run(keep)?, running(&machine, "dc-hub", "")?);
    install(&machine, "holdfast-hub")?;
    let second = running(&machine, "dc-hub", &first)?;
    ensure!(machine.run(keep)? == kept, "an upgrade changes neither configuration nor data");

    // A daemon that is stuck is restarted.
    let patience = "[Service]\\nWatchdogSec=2\\nTimeoutAbortSec=1\\n";
    let folder = "/etc/systemd/system/dc-hub.service.d";
    machine.run(&format!("mkdir {folder} && printf '{patience}' > {folder}/test.conf"))?;
    machine.run("systemctl daemon-reload && systemctl restart dc-hub")?;
    let third = running(&machine, "dc-hub", &second)?;
    machine.run(&format!("kill -STOP {third}"))?;
    running(&machine, "dc-hub", &third)?;

    // An upgrade leaves a stopped daemon alone; an installation after a removal starts it.
    machine.run(&format!("rm -r {folder} && systemctl daemon-reload && systemctl stop dc-hub"))?;
    install(&machine, "holdfast-hub")?;
    ensure!(machine.run("systemctl show --property ActiveState --value dc-hub")?.trim() == "inactive");
    machine.run("systemctl start dc-hub && apt-get remove --yes holdfast-hub")?;
    install(&machine, "holdfast-hub")?;
    running(&machine, "dc-hub", "0\n")?;
    is_set_up(&machine, "dc-hub")?;

    machine.run("apt-get purge --yes holdfast-hub")?;
    ensure!(machine.run("systemctl is-active dc-hub").is_err(), "it is gone");
    ensure!(machine.run(keep)? == kept, "footage isn't lost with a program");

    // Otherwise `holdfast` would look for a hub on this machine.
    machine.run("rm /etc/holdfast/hub.toml")?;
    install(&machine, "holdfast-site")?;
    machine.run("install -m 600 -o holdfast -g holdfast /root/made/sites/shop-1/* /etc/holdfast/")?;
    machine.run("systemctl start site-agent")?;
    let first = running(&machine, "site-agent", "")?;
    install(&machine, "holdfast-site")?;
    running(&machine, "site-agent", &first)?;
    is_set_up(&machine, "site-agent")?;
    let log = machine.run("journalctl --unit site-agent")?;
    ensure!(log.contains("restart=true"), "the hub isn't told of the restart:\n{log}");
    machine.run("grep --recursive --quiet 'stopped for an update' /var/lib/holdfast")?;
    refusals::only_a_later_package_of_a_pinned_key_passes(&machine, dir.path())?;
    for unit in ["dc-hub", "site-agent", "holdfast-gateway"] {
        let file = format!("{}/../ops/systemd/{unit}.service", env!("CARGO_MANIFEST_DIR"));
        let rated = std::process::Command::new("systemd-analyze")
            .args(["security", "--offline=true", "--threshold=30", &file])
            .output()?;
        ensure!(rated.status.success(), "{unit} may do too much: {}", String::from_utf8_lossy(&rated.stdout));
    }
    Ok(())
}
