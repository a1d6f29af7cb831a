//! nginx as a reverse proxy, with the block of the guide's "Behind a proxy".

use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use holdfast_tests::scene::PATIENCE;
use testbed::rig::{Process, eventually};
use wan::netns::Netns;

const GUIDE: &str = include_str!("../../../../docs/guide/https.md");
/// Where the guide's daemon listens.
pub(super) const GUIDES_UPSTREAM: &str = "127.0.0.1:8000";
/// Where nginx also serves without TLS, in its namespace.
pub(super) const PLAIN: (Ipv4Addr, u16) = (Ipv4Addr::LOCALHOST, 80);

/// It serves HTTPS on port 443 of its namespace, and ends when it is dropped.
pub(super) struct Nginx {
    /// The certificate, which is its own authority.
    pub(super) certificate: PathBuf,
    _process: Process,
}

/// The section's block in this language.
pub(super) fn block_of_guide(language: &str) -> anyhow::Result<&'static str> {
    let (_, section) = GUIDE.split_once("## Behind a proxy").context("the guide has no such section")?;
    section.split("```").find_map(|block| block.strip_prefix(language)).context("the guide has no such block")
}

impl Nginx {
    /// `host` is the name or address in its certificate. `dir` is a rig's folder.
    pub(super) fn start(
        dir: &Path,
        namespace: &str,
        host: &str,
        upstream: SocketAddr,
    ) -> anyhow::Result<Self> {
        let own = dir.join("nginx");
        std::fs::create_dir(&own)?;
        let made = rcgen::generate_simple_self_signed([host.to_owned()])?;
        let certificate = own.join("web.pem");
        std::fs::write(&certificate, made.cert.pem())?;
        std::fs::write(own.join("web-key.pem"), made.signing_key.serialize_pem())?;

        let location = block_of_guide("nginx")?;
        ensure!(location.contains(GUIDES_UPSTREAM), "the guide passes requests elsewhere");
        let location = location.replace(GUIDES_UPSTREAM, &upstream.to_string());
        let folders = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
        let folders = folders.map(|kind| format!("{kind}_temp_path {kind};")).concat();
        // A single process leaves no workers behind when it is killed.
        let config = format!(
            "daemon off; master_process off; pid nginx.pid; events {{}}\n\
             http {{ access_log off; {folders}\n\
             server {{ listen 443 ssl; listen {}; ssl_certificate web.pem; ssl_certificate_key web-key.pem;\n\
             {location} }} }}\n",
            SocketAddr::from(PLAIN)
        );
        std::fs::write(own.join("nginx.conf"), config)?;
        let command =
            ["nginx", "-p", &own.to_string_lossy(), "-e", "stderr", "-c", "nginx.conf"].map(String::from);
        let _process = Process::start("nginx", &command, Some(namespace), &dir.join("logs/nginx.log"))?;
        eventually("nginx listens", PATIENCE, || {
            Ok(Netns::Named(namespace.to_owned()).inside(|| TcpStream::connect(PLAIN))??)
        })?;
        Ok(Self { certificate, _process })
    }
}
