//! The section `[rtsp]`, which is the same at sites and hubs.

use std::net::SocketAddr;

use serde::Deserialize;
use service::config::check::Validator;
use service::config::values::{Flag, Integer, Text};
use url::Url;

const SESSIONS_DEFAULT: u64 = 256;
const SESSIONS_MAX: u64 = 10_000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    pub listen: Option<SocketAddr>,
    pub tls_listen: Option<SocketAddr>,
    /// What pages show instead of the listener with the same scheme: `rtsps://HOST[:PORT]`, without a final slash.
    pub public_url: Option<String>,
    /// For RTP; RTCP has the next. `None`: beside `listen`. 0: any free pair.
    pub udp_port: Option<u16>,
    pub sessions_max: usize,
}

/// The section as it is in the file.
#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [rtsp]", default)]
pub struct Section {
    listen: Option<Text>,
    tls_listen: Option<Text>,
    allow_plain_text: Option<Flag>,
    public_url: Option<Text>,
    udp_port: Option<Integer>,
    sessions_max: Option<Integer>,
}

impl Section {
    /// `None` if the server is off. `has_certificate`: the HTTP API has one.
    pub fn check(self, has_certificate: bool, check: &mut Validator) -> Option<Settings> {
        let is_on = self.listen.is_some() || self.tls_listen.is_some();
        if !is_on && (self.public_url.is_some() || self.udp_port.is_some() || self.sessions_max.is_some()) {
            check.warn("rtsp.listen", "is missing, and so is rtsp.tls_listen: the RTSP server is off");
        }
        let mut address = |key, text: Option<Text>, example| check.listen(key, Some(text?), example);
        let listen = address("rtsp.listen", self.listen, "127.0.0.1:8554");
        let tls_listen = address("rtsp.tls_listen", self.tls_listen, "0.0.0.0:8322");
        let allow_plain_text = check.flag(self.allow_plain_text, false);
        if let Some(listen) = listen.filter(|listen| !allow_plain_text && !is_local(*listen)) {
            let message = format!(
                "{listen} can be reached from other machines, and tokens and video would cross the network in plain text: use rtsp.tls_listen, or set rtsp.allow_plain_text = true"
            );
            check.problem("rtsp.listen", message);
        }
        if tls_listen.is_some() && !has_certificate {
            let message = "needs the certificate of the HTTP API: set http.certificate and http.key";
            check.problem("rtsp.tls_listen", message);
        }
        if tls_listen.is_some_and(|address| address.port() != 0) && tls_listen == listen {
            check.problem("rtsp.tls_listen", "is the same as rtsp.listen; choose another port");
        }
        let public_url = self.public_url.and_then(|url| check.parsed("rtsp.public_url", &url.0, public_url));
        let udp_port = self.udp_port.map(|port| check.integer("rtsp.udp_port", Some(port), 0, 0..=65_534));
        if let Some(odd) = udp_port.filter(|port| port % 2 == 1) {
            let message = format!("is {odd}, but RTP needs an even port; RTCP takes the next one");
            check.problem("rtsp.udp_port", message);
        }
        let sessions_max =
            check.integer("rtsp.sessions_max", self.sessions_max, SESSIONS_DEFAULT, 1..=SESSIONS_MAX);
        is_on.then(|| Settings {
            listen,
            tls_listen,
            public_url,
            udp_port: udp_port.and_then(|port| u16::try_from(port).ok()),
            sessions_max: usize::try_from(sessions_max.min(SESSIONS_MAX)).unwrap_or(1),
        })
    }
}

/// Whether only this machine can reach a listener.
pub(crate) fn is_local(listen: SocketAddr) -> bool {
    listen.ip().to_canonical().is_loopback()
}

fn public_url(text: &str) -> Result<String, &'static str> {
    const FORM: &str =
        "write rtsp:// or rtsps://, a host and perhaps a port, such as \"rtsps://video.example.com:8322\"";
    let url = Url::parse(&input::pasted::plain(text)).map_err(|_| FORM)?;
    if !url.username().is_empty() || url.password().is_some() {
        return Err("must not contain a login, since pages show it");
    }
    let is_bare = matches!(url.path(), "" | "/") && url.query().is_none() && url.fragment().is_none();
    match matches!(url.scheme(), "rtsp" | "rtsps") && url.has_host() && is_bare {
        true => Ok(url.as_str().trim_end_matches('/').to_owned()),
        false => Err(FORM),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_public_url_is_a_scheme_and_a_host() {
        assert_eq!(
            public_url(" RTSPS://video.example.com:8322/ ").unwrap(),
            "rtsps://video.example.com:8322"
        );
        assert_eq!(public_url("rtsp://[2001:db8::1]").unwrap(), "rtsp://[2001:db8::1]");
        for text in ["video.example.com:8554", "https://a", "rtsp://a/shop", "rtsp://token:secret@a", "rtsp:"]
        {
            assert!(public_url(text).is_err(), "{text}");
        }
    }
}
