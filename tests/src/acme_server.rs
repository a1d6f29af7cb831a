//! A real certificate authority for ACME (pebble), with a name server of its own, in the network namespace of a test.

use std::fs;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context;
use serde_json::{Value, json};
use testbed::rig::{Daemon, Process, eventually};
use ureq::tls::{Certificate, RootCerts, TlsConfig};
use wan::netns::Netns;

use crate::scene::PATIENCE;

const PORT: u16 = 14000;
const MANAGEMENT: &str = "127.0.0.1:15000";
const DNS: &str = "127.0.0.1:8053";
const DNS_MANAGEMENT: &str = "127.0.0.1:8055";

/// Ends when it is dropped, and with the thread that started it.
pub struct AcmeServer {
    dir: PathBuf,
    address: Ipv4Addr,
    namespace: String,
    _processes: [Process; 2],
}

impl AcmeServer {
    /// On the machine of `host`, which has to be on a switch. It checks names on port 443, as a public authority does.
    pub fn start(dir: &Path, host: &Daemon, lifetime: Duration) -> anyhow::Result<Self> {
        let (dir, address) = (dir.join("acme"), host.address());
        let namespace = host.namespace.clone().context("the authority needs a network of its own")?;
        let made = rcgen::generate_simple_self_signed([address.to_string(), "127.0.0.1".to_owned()])?;
        let config = json!({ "pebble": {
            "listenAddress": format!("{address}:{PORT}"),
            "managementListenAddress": MANAGEMENT,
            "certificate": dir.join("certificate.pem"),
            "privateKey": dir.join("key.pem"),
            "httpPort": 80,
            "tlsPort": 443,
            "certificateValidityPeriod": lifetime.as_secs(),
        }});
        fs::create_dir_all(&dir)?;
        fs::write(dir.join("certificate.pem"), made.cert.pem())?;
        fs::write(dir.join("key.pem"), made.signing_key.serialize_pem())?;
        fs::write(dir.join("pebble.json"), config.to_string())?;
        let start = |name, line: String| {
            let command: Vec<_> = line.split(' ').map(str::to_owned).collect();
            Process::start(name, &command, Some(&namespace), &dir.join(format!("{name}.log")))
        };
        let dns = format!(
            "pebble-challtestsrv -dns01={DNS} -management={DNS_MANAGEMENT} -defaultIPv6= -http01= -https01= -tlsalpn01="
        );
        let pebble = format!(
            "env PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 pebble -strict -dnsserver={DNS} -config={}/pebble.json",
            dir.display()
        );
        let _processes = [start("dns", dns)?, start("pebble", pebble)?];
        let server = Self { dir, address, namespace, _processes };
        eventually("pebble runs (ops/setup.sh --tests installs it)", PATIENCE, || server.root())?;
        Ok(server)
    }

    /// `[acme]` for a hub node on the same switch.
    pub fn section(&self, name: &str) -> String {
        let (address, dir) = (self.address, self.dir.display());
        format!(
            "\n[acme]\nname = \"{name}\"\ndirectory = \"https://{address}:{PORT}/dir\"\n\
             ca = \"{dir}/certificate.pem\"\ncontact = \"ops@example.com\"\n"
        )
    }

    /// Starts a second directory, which also says when to renew. Returns it with its `[acme]`.
    pub fn with_advice(&self, name: &str) -> anyhow::Result<(Process, String)> {
        fs::write(self.dir.join("revoked"), "")?;
        let (dir, address, port) =
            (self.dir.display().to_string(), self.address.to_string(), PORT.to_string());
        let command =
            ["env", "-C", &dir, "/usr/bin/python3", "-c", include_str!("acme_advice.py"), &address, &port]
                .map(str::to_owned);
        let mut process =
            Process::start("advice", &command, Some(&self.namespace), &self.dir.join("advice.log"))?;
        process.await_line("ready", PATIENCE)?;
        Ok((process, self.section(name).replace(&format!(":{PORT}/"), &format!(":{}/", PORT + 1))))
    }

    /// That directory wants the latest certificate replaced at once.
    pub fn advise_replacing(&self) -> anyhow::Result<()> {
        Ok(fs::write(self.dir.join("revoked"), self.serial_numbers()?.last().context("nothing was issued")?)?)
    }

    /// From now on, every name leads the authority to this machine.
    pub fn resolve_to(&self, machine: &Daemon) -> anyhow::Result<()> {
        let (url, body) =
            (format!("http://{DNS_MANAGEMENT}/set-default-ipv4"), json!({ "ip": machine.address() }));
        eventually("the name server runs", PATIENCE, || {
            self.ask(|agent| Ok(agent.post(&url).send_json(&body).map(drop)?))
        })
    }

    /// What a browser would have to trust, in PEM format.
    pub fn root(&self) -> anyhow::Result<String> {
        self.get("roots/0")
    }

    /// How many certificates it has issued.
    pub fn issued(&self) -> anyhow::Result<usize> {
        Ok(self.serial_numbers()?.len())
    }

    /// For each certificate, oldest first.
    pub fn are_revoked(&self) -> anyhow::Result<Vec<bool>> {
        let is_revoked = |serial: String| {
            let answer: Value = serde_json::from_str(&self.get(&format!("cert-status-by-serial/{serial}"))?)?;
            Ok(answer["Status"] == "Revoked")
        };
        self.serial_numbers()?.into_iter().map(is_revoked).collect()
    }

    fn serial_numbers(&self) -> anyhow::Result<Vec<String>> {
        let log = fs::read_to_string(self.dir.join("pebble.log"))?;
        let rests = log.split("Issued certificate serial ").skip(1);
        Ok(rests.filter_map(|rest| rest.split(' ').next()).map(str::to_owned).collect())
    }

    fn get(&self, path: &str) -> anyhow::Result<String> {
        self.ask(|agent| {
            Ok(agent.get(format!("https://{MANAGEMENT}/{path}")).call()?.body_mut().read_to_string()?)
        })
    }

    fn ask<T: Send>(&self, work: impl FnOnce(ureq::Agent) -> anyhow::Result<T> + Send) -> anyhow::Result<T> {
        let own = Certificate::from_pem(&fs::read(self.dir.join("certificate.pem"))?)?;
        let tls = TlsConfig::builder()
            .root_certs(RootCerts::new_with_certs(&[own]))
            .unversioned_rustls_crypto_provider(wire::crypto_provider());
        let config = ureq::Agent::config_builder().proxy(None).timeout_global(Some(PATIENCE));
        let agent = config.tls_config(tls.build()).build().into();
        Netns::Named(self.namespace.clone()).inside(|| work(agent))?
    }
}
