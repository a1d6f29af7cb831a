//! The address at which the links in messages reach the hub.

use std::net::IpAddr;

use alert::HubAddresses;
use cluster::config::HubConfig;
use enroll::address::NodeAddress;
use enroll::authority::subject_alt_names;

/// `common` are the names of all nodes together, and `others` the addresses of the other nodes that are up.
pub(super) fn addresses(
    config: &HubConfig,
    common: &[String],
    mut others: impl Iterator<Item = String>,
) -> HubAddresses {
    // Single sign-on returns to its own address, and only there does the browser remember where it was going.
    let stated = config.hub.public_url.as_ref().or(config.openid.as_ref().map(|openid| &openid.hub));
    let stated = stated.map(|url| url.origin().ascii_serialization());
    let stated = stated.or_else(|| Some(config.acme.as_ref()?.url()));
    if let Some(first) = stated.or_else(|| with_https(config, common.first()?.clone())) {
        return HubAddresses { first: Some(first), spare: None };
    }
    let first = own_url(config).or_else(|| with_https(config, name_in_certificate(config)?));
    match first {
        Some(_) => HubAddresses { spare: others.find(|other| Some(other) != first.as_ref()), first },
        None => HubAddresses { first: others.next(), spare: others.next() },
    }
}

/// `None` for a single node that listens on all addresses, and was never told its own.
pub(super) fn own_url(config: &HubConfig) -> Option<String> {
    let listen = config.http.listen;
    let member = config.control.members.get(&config.control.node).filter(|_| !listen.ip().is_loopback());
    let named =
        member.and_then(|member| with_https(config, member.address.parse::<NodeAddress>().ok()?.host));
    let scheme = if config.http.tls.is_some() { "https" } else { "http" };
    named.or_else(|| (!listen.ip().is_unspecified()).then(|| format!("{scheme}://{listen}")))
}

/// Without HTTPS a proxy is in front of the node, whose port isn't known.
fn with_https(config: &HubConfig, host: String) -> Option<String> {
    config.http.tls.as_ref()?;
    Some(format!("https://{}", NodeAddress { host, port: config.http.listen.port() }))
}

fn name_in_certificate(config: &HubConfig) -> Option<String> {
    let key = config.http.tls.as_ref()?.load().ok()?;
    let is_local = |name: &str| name == "localhost" || name.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
    subject_alt_names(key.cert.first()?)
        .ok()?
        .into_iter()
        .find(|name| !is_local(name) && !name.starts_with('*'))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use cluster::config::load_hub_with_env;

    use super::*;

    const HTTPS: &str = "[http]\nlisten = \"0.0.0.0:8443\"\ncertificate = \"hub.pem\"\nkey = \"hub-key.pem\"\n\
                         [[control.member]]\nnode = 1\nname = \"hub-1\"\naddress = \"one.example:7443\"\n";

    fn chosen(text: &str, common: &[String]) -> Option<Vec<String>> {
        let dir = tempfile::tempdir().unwrap();
        for (file, content) in [("ca.pem", ""), ("hub.pem", ""), ("hub-key.pem", ""), ("hub.toml", text)] {
            fs::write(dir.path().join(file), content).unwrap();
        }
        let (config, _) = load_hub_with_env(&dir.path().join("hub.toml"), std::iter::empty()).ok()?;
        let HubAddresses { first, spare } = addresses(&config, common, ["other".to_owned()].into_iter());
        Some(first.into_iter().chain(spare).collect())
    }

    #[test]
    fn links_lead_to_the_whole_hub_or_else_to_two_nodes() {
        let common = ["all.example".to_owned()];
        assert_eq!(chosen("", &[]).unwrap(), ["http://127.0.0.1:8080", "other"]);
        assert_eq!(chosen(HTTPS, &[]).unwrap(), ["https://one.example:8443", "other"]);
        assert_eq!(chosen(HTTPS, &common).unwrap(), ["https://all.example:8443"]);
        let acme = format!("{HTTPS}[acme]\nname = \"public.example\"\n");
        assert_eq!(chosen(&acme, &common).unwrap(), ["https://public.example"]);
        let stated = |url: &str| chosen(&format!("{acme}[hub]\npublic_url = \"{url}\"\n"), &common);
        assert_eq!(stated("Proxy.example:444/").unwrap(), ["https://proxy.example:444"]);
        assert_eq!([stated("https://proxy.example/video"), stated("ftp://proxy.example")], [None, None]);
    }
}
