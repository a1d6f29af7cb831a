//! Squid as a company runs it: it wants a login, and inspects all TLS except that of one domain.

use std::fs::Permissions;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::Command;

use anyhow::ensure;
use holdfast_tests::scene::{PATIENCE, Scene};
use testbed::rig::Process;

const PORT: u16 = 3128;

/// It runs on the router of a scene's first site, and ends when it is dropped.
pub(super) struct Squid {
    address: SocketAddr,
    namespace: String,
    log: PathBuf,
    process: Option<Process>,
    /// Squid refuses to run as root, so its files can't be in the scene's private folder.
    dir: tempfile::TempDir,
}

impl Squid {
    /// Only Squid resolves `host`, to `target`. It isn't started yet.
    pub(super) fn install(scene: &Scene, host: &str, target: Ipv4Addr) -> anyhow::Result<Self> {
        let dir = tempfile::Builder::new().prefix("holdfast-squid-").tempdir()?;
        std::fs::set_permissions(dir.path(), Permissions::from_mode(0o777))?;
        let cable = &scene.rig.sites[0].cable;
        let squid = Self {
            address: (cable.site_address, PORT).into(),
            namespace: cable.namespace.clone(),
            log: scene.rig.dir().join("logs/squid.log"),
            process: None,
            dir,
        };
        let mut authority = rcgen::CertificateParams::default();
        authority.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
        let key = wire::new_key()?;
        squid.write("authority.pem", &(authority.self_signed(&key)?.pem() + &key.serialize_pem()))?;
        squid.write("hosts", &format!("{target} {host}\n"))?;
        Ok(squid)
    }

    /// Starts it, or starts it again. It knows these users with their passwords, and doesn't inspect the domain `excepted`.
    pub(super) fn start(&mut self, users: &[(&str, &str)], excepted: &str) -> anyhow::Result<()> {
        self.process.take().map(Process::stop).transpose()?;
        let users = users.iter().map(|(user, password)| Ok(format!("{user}:{}", hashed(password)?)));
        self.write("users", &users.collect::<anyhow::Result<String>>()?)?;
        let address = self.address;
        let dir = self.dir.path().display();
        let config = format!(
            "http_port {address} ssl-bump tls-cert={dir}/authority.pem\n\
             sslcrtd_program /usr/lib/squid/security_file_certgen\n\
             sslcrtd_children 1\n\
             auth_param basic program /usr/lib/squid/basic_ncsa_auth {dir}/users\n\
             auth_param basic children 1\n\
             acl known proxy_auth REQUIRED\n\
             http_access allow known\n\
             http_access deny all\n\
             acl first_step at_step SslBump1\n\
             acl excepted ssl::server_name {excepted}\n\
             ssl_bump peek first_step\n\
             ssl_bump splice excepted\n\
             ssl_bump bump all\n\
             hosts_file {dir}/hosts\n\
             dns_nameservers 127.0.0.1\n\
             visible_hostname squid\n\
             access_log stdio:{dir}/access.log\n\
             cache_log /dev/null\n\
             pid_filename none\n\
             netdb_filename none\n\
             pinger_enable off\n\
             cache_mem 0 KB\n\
             max_filedescriptors 1024\n\
             shutdown_lifetime 0 seconds\n"
        );
        self.write("squid.conf", &config)?;
        // The name keeps its shared memory apart from that of other tests.
        let command = format!(
            "setpriv --reuid proxy --regid proxy --clear-groups --pdeathsig KILL squid -N -d 1 -n holdfast{} -f",
            std::process::id()
        );
        let command =
            Vec::from_iter(command.split(' ').map(String::from).chain([format!("{dir}/squid.conf")]));
        let process =
            self.process.insert(Process::start("squid", &command, Some(&self.namespace), &self.log)?);
        process.await_line("Accepting SSL bumped", PATIENCE).map(drop)
    }

    pub(super) fn url(&self, (user, password): (&str, &str)) -> String {
        format!("http://{user}:{password}@{}", self.address)
    }

    /// How many requests in its access log contain `text`. A tunnel is logged when it begins.
    pub(super) fn requests_with(&self, text: &str) -> anyhow::Result<usize> {
        let log = std::fs::read_to_string(self.dir.path().join("access.log"))?;
        Ok(log.lines().filter(|line| line.contains(text)).count())
    }

    fn write(&self, name: &str, text: &str) -> anyhow::Result<()> {
        let file = self.dir.path().join(name);
        std::fs::write(&file, text)?;
        Ok(std::fs::set_permissions(file, Permissions::from_mode(0o644))?)
    }
}

impl Drop for Squid {
    /// A Squid that is killed leaves its shared memory behind.
    fn drop(&mut self) {
        let _ = self.process.take().map(Process::stop);
    }
}

/// Returns a line for Squid's file of users.
fn hashed(password: &str) -> anyhow::Result<String> {
    let output = Command::new("openssl").args(["passwd", "-apr1", password]).output()?;
    ensure!(output.status.success(), "{output:?}");
    Ok(String::from_utf8(output.stdout)?)
}
