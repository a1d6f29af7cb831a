//! Reads the addresses that a device names for its own services. Pure.

use std::net::IpAddr;

use url::{Host, Url};

/// Also one with several ports, as in `http://HOST:8106:8106/`. Such a device appends its port to the `Host` of our
/// request, so the first is the one by which we reach it.
pub(super) fn parse(text: &str) -> Option<Url> {
    Url::parse(text).ok().or_else(|| {
        let (scheme, rest) = text.split_once("://")?;
        let (authority, path) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
        let is_port = |text: &str| text.parse::<u16>().is_ok();
        let (kept, _) = authority.rsplit_once(':').filter(|(_, last)| is_port(last))?;
        kept.rsplit_once(':').filter(|(_, first)| is_port(first))?;
        Url::parse(&format!("{scheme}://{kept}{path}")).ok()
    })
}

/// What is left out of an HTTP address is that of the `service`: its scheme, its host, or both.
fn completed(service: &Url, text: &str) -> Option<Url> {
    let (scheme, host) = (service.scheme(), service.host_str()?);
    let url = match text.split_once("://") {
        Some((scheme, rest)) if rest.starts_with([':', '/']) => parse(&format!("{scheme}://{host}{rest}")),
        Some(_) => parse(text),
        None if text.starts_with(['/', '?']) => service.join(text).ok(),
        None => parse(&format!("{scheme}://{text}")).filter(|_| text.contains('/')),
    };
    url.filter(|url| matches!(url.scheme(), "http" | "https"))
}

/// The path and query that the camera reports, at the configured host and port: credentials must not go anywhere else,
/// and behind NAT cameras report internal addresses.
pub(super) fn at_configured_host(service: &Url, advertised: Option<&str>) -> Url {
    let mut url = service.clone();
    if let Some(advertised) = advertised.and_then(|advertised| completed(service, advertised)) {
        url.set_path(advertised.path());
        url.set_query(advertised.query());
    }
    url
}

/// Some cameras open a port for each subscription. One at another host is behind an address translation, and not ours to use.
pub(super) fn own_port(service: &Url, own: IpAddr, advertised: &str) -> Option<u16> {
    let advertised = completed(service, advertised).filter(|url| url.scheme() == service.scheme())?;
    let is_own = |address: IpAddr| address == own || address.is_unspecified();
    let is_own = match advertised.host()? {
        Host::Ipv4(address) => is_own(address.into()),
        Host::Ipv6(address) => is_own(address.into()),
        Host::Domain(name) => Some(name) == service.host_str(),
    };
    advertised.port().filter(|_| is_own)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_way_to_name_an_address_leads_to_the_configured_host() {
        let service = Url::parse("http://cam.example:8106/onvif/events").unwrap();
        for (advertised, path, port) in [
            ("http://10.0.0.5:1024/s?Idx=4", "/s?Idx=4", Some(1024)),
            ("http://10.0.0.5:8106:8106/s?Idx=4", "/s?Idx=4", Some(8106)),
            ("http://cam.example:8106:80/s", "/s", Some(8106)),
            ("http://[fd00::9]:81:81/s", "/s", None),
            ("http://0.0.0.0:1024/s", "/s", Some(1024)),
            ("http://:1024/s", "/s", Some(1024)),
            ("http:///s/1", "/s/1", None),
            ("10.0.0.5:1024/s", "/s", Some(1024)),
            ("/s?Idx=4", "/s?Idx=4", Some(8106)),
            ("?Idx=4", "/onvif/events?Idx=4", Some(8106)),
            ("http://192.0.2.7:1024/s", "/s", None),
            ("//192.0.2.7:1024/s", "/s", None),
            ("https://10.0.0.5:1024/s", "/s", None),
            ("urn:uuid:1b4e28ba", "/onvif/events", None),
            ("", "/onvif/events", None),
        ] {
            let url = at_configured_host(&service, Some(advertised));
            assert_eq!(url.as_str(), format!("http://cam.example:8106{path}"), "{advertised}");
            assert_eq!(own_port(&service, [10, 0, 0, 5].into(), advertised), port, "{advertised}");
        }
        assert_eq!(parse("rtsp://u:p@10.0.0.5:554:554/a").unwrap().as_str(), "rtsp://u:p@10.0.0.5:554/a");
    }
}
