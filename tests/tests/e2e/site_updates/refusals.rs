//! The installer checks for itself, whatever the agent's user puts into the spool.

use std::path::Path;

use anyhow::{Context, ensure};
use holdfast_tests::scene::PATIENCE;
use serde_json::Value;
use testbed::machine::Machine;
use testbed::rig::wait_until;

use super::vendor::Vendor;

const KEYS: &str = "/etc/holdfast/update-keys.pub";

pub(crate) fn installer_status(machine: &Machine) -> anyhow::Result<Value> {
    Ok(serde_json::from_slice(&std::fs::read(machine.path("/var/lib/holdfast-installer/status.json")?)?)?)
}

struct Spool<'a> {
    machine: &'a Machine,
    requests: u64,
}

impl Spool<'_> {
    /// Hands a package over as the agent's user, after `change` has run in the spool.
    fn is_refused(&mut self, package: &Path, change: &str, words: &str) -> anyhow::Result<()> {
        self.requests += 1;
        self.machine.copy(package, "/tmp/package.deb")?;
        self.machine.copy(&package.with_added_extension("minisig"), "/tmp/package.deb.minisig")?;
        self.machine.run(&format!(
            r#"runuser -u holdfast -- sh -ec 'mkdir -p /var/lib/holdfast/update; cd /var/lib/holdfast/update
            rm -f package.*; cp /tmp/package.* .; {change}
            echo "{{\"id\": {}}}" > new; mv new request.json'"#,
            self.requests
        ))?;
        let last = || installer_status(self.machine).unwrap_or_default()["last"].clone();
        let log = || self.machine.run("journalctl --unit 'holdfast-*'").unwrap_or_default();
        wait_until("the installer answers", PATIENCE, || Ok(last()["request"] == self.requests))
            .with_context(log)?;
        let outcome = &last()["outcome"];
        let has_words = outcome["reason"].as_str().is_some_and(|reason| reason.contains(words));
        ensure!(outcome["state"] == "refused" && has_words, "expected `{words}`: {outcome}");
        Ok(())
    }
}

/// The machine has the site's package, and no key yet.
pub(crate) fn only_a_later_package_of_a_pinned_key_passes(
    machine: &Machine,
    dir: &Path,
) -> anyhow::Result<()> {
    let (vendor, stranger) = (Vendor::new(dir.join("vendor"))?, Vendor::new(dir.join("stranger"))?);
    let (later, mut spool) = (vendor.empty_package(&vendor.later(1), ":")?, Spool { machine, requests: 0 });
    spool.is_refused(&later, ":", "no key for updates is pinned")?;
    machine.copy(&vendor.public_key(), KEYS)?;
    machine.run(&format!("chown holdfast {KEYS}"))?;
    spool.is_refused(&later, ":", "not only root can change")?;
    machine.run(&format!("chown root {KEYS}"))?;

    for (change, words) in [
        ("rm package.deb.minisig", "has no signature"),
        ("echo >> package.deb", "altered after signing"),
        ("sed -i s/+1/+2/ package.deb.minisig", "altered after signing"),
        ("mv package.deb package.real; ln -s package.real package.deb", "not a plain file"),
        ("rm package.deb; mkfifo package.deb", "not a plain file"),
        ("truncate -s 1G package.deb", "larger than"),
    ] {
        spool.is_refused(&later, change, words)?;
    }
    spool.is_refused(&stranger.empty_package(&vendor.later(1), ":")?, ":", "hasn't pinned")?;
    for (version, change, words) in [
        (vendor.version.clone(), ":", "is not later"),
        (
            vendor.later(2),
            "sed -i 's/^Package: .*/Package: bash/' DEBIAN/control",
            "installs only holdfast-site",
        ),
        (vendor.later(3), "sed -i 's/^Architecture: .*/Architecture: s390x/' DEBIAN/control", "is for s390x"),
    ] {
        spool.is_refused(&vendor.empty_package(&version, change)?, ":", words)?;
    }
    let older = vendor.empty_package("0.0.1-1", ":")?;
    spool.is_refused(&older, ":", "is not later")?;
    vendor.misstate(&older, ["0.0.1-1", "99.0-1"])?;
    spool.is_refused(&older, ":", "but the package is")?;

    ensure!(installer_status(machine)?["installed"]["version"] == vendor.version.as_str());
    machine.run(
        "test ! -e /var/lib/holdfast-installer/trial -a ! -e /etc/systemd/system/holdfast-trial.service",
    )?;
    Ok(())
}
