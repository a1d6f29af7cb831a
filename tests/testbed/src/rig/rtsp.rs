//! A daemon's RTSP server.

use std::fs::Permissions;
use std::net::{SocketAddrV4, TcpStream};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;

use anyhow::Context;
use serde_json::json;
use wan::netns::Netns;

use super::daemon::{Daemon, Role};
use super::wait::wait_until;

#[derive(Clone, Debug)]
pub struct RtspServer {
    pub plain: SocketAddrV4,
    /// Only if the daemon serves HTTPS.
    pub tls: Option<SocketAddrV4>,
    /// From where it can be reached; `None` is the namespace of this process.
    pub namespace: Option<String>,
    /// The certificate of the installation's authority.
    pub authority: PathBuf,
}

impl RtspServer {
    /// `path` is `SITE/CAMERA/STREAM`, with or without a query.
    pub fn url(&self, token: &str, path: &str) -> String {
        format!("rtsp://token:{token}@{}/{path}", self.plain)
    }

    pub fn tls_url(&self, token: &str, path: &str) -> anyhow::Result<String> {
        Ok(format!("rtsps://token:{token}@{}/{path}", self.tls.context("the daemon serves no HTTPS")?))
    }

    /// Without TLS.
    pub fn connect(&self) -> anyhow::Result<TcpStream> {
        let namespace = self.namespace.clone().map_or(Netns::Own, Netns::Named);
        namespace.inside(|| TcpStream::connect(self.plain))?.context("connect to the RTSP server")
    }
}

impl Daemon {
    /// From its next start on, at the address of its API. `[rtsp]` becomes the last table of its configuration.
    pub fn serve_rtsp(&self) -> anyhow::Result<RtspServer> {
        // Each port of an API gets two of its own, below those of all rigs.
        let at =
            |offset| SocketAddrV4::new(*self.http().ip(), 10_000 + self.http().port() % 5_000 * 2 + offset);
        let server = RtspServer {
            plain: at(0),
            tls: self.is_https().then(|| at(1)),
            namespace: self.api_namespace(),
            authority: self.authority.clone(),
        };
        let mut table = format!("\n[rtsp]\nlisten = \"{}\"\nudp_port = 0\n", server.plain);
        table.extend(server.tls.map(|tls| format!("tls_listen = \"{tls}\"\n")));
        if !server.plain.ip().is_loopback() {
            table += "allow_plain_text = true\n";
        }
        self.change(|text| text.to_owned() + &table)?;
        Ok(server)
    }

    /// Creates a token that can only watch, at a running daemon. A site has it in the file `NAME.token` beside its
    /// configuration.
    pub fn viewer_token(&self, name: &str) -> anyhow::Result<String> {
        match self.role {
            Role::Node => self.api_token(name),
            Role::Agent => self.watch_token(name),
        }
    }

    fn watch_token(&self, name: &str) -> anyhow::Result<String> {
        let (token, file) =
            (format!("{:016x}{:016x}", wire::clock::seed(), wire::clock::seed()), format!("{name}.token"));
        let path = self.config.with_file_name(&file);
        std::fs::write(&path, &token)?;
        std::fs::set_permissions(&path, Permissions::from_mode(0o600))?;
        self.change(|text| format!("{text}\n[[watch_token]]\nname = \"{name}\"\ntoken_file = \"{file}\"\n"))?;
        let reloads =
            || anyhow::Ok(std::fs::read_to_string(&self.log)?.matches("configuration reloaded").count());
        let before = reloads()?;
        self.signal("HUP")?;
        wait_until("the site has reloaded", self.timeouts.start, || Ok(reloads()? > before))?;
        Ok(token)
    }

    fn api_token(&self, name: &str) -> anyhow::Result<String> {
        let request = json!({ "name": name, "days": 1, "grants": [{ "role": "viewer", "scope": "all" }] });
        Ok(self.post("/tokens", &request)?["token"].as_str().context("no token")?.to_owned())
    }
}
