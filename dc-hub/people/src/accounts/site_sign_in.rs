//! Where an access code can be used. A site may listen only on its own machine, which nobody should find out during an outage.

use api::accounts::SiteSignIn;
use api::status::SiteListener;
use wire::SiteId;

/// `https_names` are those of a site that has joined with a token.
pub(super) fn site_sign_in(
    site: &SiteId,
    listener: Option<SiteListener>,
    https_names: Option<&[String]>,
) -> SiteSignIn {
    let Some(listener) = listener else {
        let likely = match https_names {
            Some([]) => " It was added without an address, so it probably listens only on its own machine.",
            _ => "",
        };
        let advice = format!(
            "{site} hasn't told this hub node where it listens.{likely} Try the code there before you need it."
        );
        return SiteSignIn { reachable: None, advice };
    };
    let is_reachable = !listener.address.ip().to_canonical().is_loopback();
    let advice = match is_reachable {
        true => where_to_sign_in(site, listener, https_names.unwrap_or_default()),
        false => how_to_open(site, listener, https_names.is_some()),
    };
    SiteSignIn { reachable: Some(is_reachable), advice }
}

fn where_to_sign_in(
    site: &SiteId,
    SiteListener { address, https }: SiteListener,
    names: &[String],
) -> String {
    let (scheme, port) = (if https { "https" } else { "http" }, address.port());
    match names.first() {
        Some(name) if name.contains(':') => format!("Sign in at `{scheme}://[{name}]:{port}`."),
        Some(name) => format!("Sign in at `{scheme}://{name}:{port}`."),
        None if address.ip().is_unspecified() => {
            format!("Sign in at `{scheme}://MACHINE:{port}`, with the address of {site}'s recorder.")
        }
        None => format!("Sign in at `{scheme}://{address}`."),
    }
}

fn how_to_open(site: &SiteId, SiteListener { address, https }: SiteListener, has_joined: bool) -> String {
    let port = address.port();
    let files = match (https, has_joined) {
        (true, _) => "",
        (false, true) => r#", `certificate = "certificates/site-https.pem"` and `key = "site-key.pem"`"#,
        (false, false) => r#", `certificate = "https.pem"` and `key = "https-key.pem"`"#,
    };
    format!(
        "The recorder of {site} listens only on its own machine. A code works there, behind a proxy, or through a tunnel: \
         `ssh -L {port}:{address} MACHINE`. To open it to its network, set `listen = \"[::]:{port}\"`{files} under `[http]` in its \
         site.toml, and restart site-agent. Browsers warn unless that certificate names the machine."
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_advice_follows_where_the_site_really_listens() {
        let (named, v6) = (["nvr.example.com".to_owned()], ["fd77::5".to_owned()]);
        for (listens, names, reachable, advice) in [
            (Some(("127.0.0.1:8081", false)), Some(&[][..]), Some(false), "certificates/site-https.pem"),
            (Some(("127.0.0.1:8081", false)), None, Some(false), "`key = \"https-key.pem\"`"),
            (Some(("[::1]:9000", true)), Some(&named), Some(false), "`listen = \"[::]:9000\"` under"),
            (Some(("[::]:8081", true)), Some(&named), Some(true), "`https://nvr.example.com:8081`"),
            (Some(("[::]:8081", true)), Some(&v6), Some(true), "`https://[fd77::5]:8081`"),
            (Some(("0.0.0.0:8081", true)), Some(&[]), Some(true), "`https://MACHINE:8081`"),
            (Some(("10.7.1.5:8081", false)), None, Some(true), "`http://10.7.1.5:8081`"),
            (None, Some(&[]), None, "added without an address"),
            (None, None, None, "where it listens. Try"),
        ] {
            let listener =
                listens.map(|(address, https)| SiteListener { address: address.parse().unwrap(), https });
            let found = site_sign_in(&SiteId::new("shop-1").unwrap(), listener, names);
            assert!(found.reachable == reachable && found.advice.contains(advice), "{found:?}");
        }
    }
}
