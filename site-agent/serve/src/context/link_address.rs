//! Where the recipient of a link is sent, and whether a browser that knows nothing of this installation trusts that.

use std::sync::Arc;

use service::config::HttpConfig;

/// It may read a file.
pub type LinkAddressFn = Arc<dyn Fn() -> LinkAddress + Send + Sync>;

#[derive(Clone, Debug, Default)]
pub struct LinkAddress {
    /// Scheme, host and port. `None`: those with which the link's maker has come.
    pub origin: Option<String>,
    /// Whole sentences, for the link's maker.
    pub warning: Option<String>,
}

impl LinkAddress {
    /// For a daemon without a public name. A proxy, and a certificate that the operator has brought, are taken as trusted.
    pub fn of_listener(http: &HttpConfig) -> Self {
        let warning = match &http.tls {
            _ if !http.trusted_proxies.is_empty() => None,
            None => Some("The recipient may be unable to open this link: this address has no HTTPS."),
            Some(files) => enroll::certificate::is_of_an_installation(&files.certificate).then_some(
                "The recipient's browser will show a certificate error: this address has a certificate of your \
                 installation, which other people's browsers don't trust.",
            ),
        };
        let advice = "An administrator can give the hub a public certificate with the setting acme.name.";
        Self { origin: None, warning: warning.map(|warning| format!("{warning} {advice}")) }
    }
}

#[cfg(test)]
mod tests {
    use enroll::authority::{CertificateAuthority, validity_period};
    use service::config::http::TlsFiles;

    use super::*;

    #[test]
    fn a_link_warns_unless_the_operator_has_brought_a_certificate_or_a_proxy() {
        let (dir, now) = (tempfile::tempdir().unwrap(), wire::clock::wall());
        let warning = |certificate: Option<&str>, proxies: &[&str]| {
            let file = dir.path().join("https.pem");
            std::fs::write(&file, certificate.unwrap_or_default()).unwrap();
            let http = HttpConfig {
                listen: "127.0.0.1:8080".parse().unwrap(),
                tls: certificate.map(|_| TlsFiles { certificate: file.clone(), key: file }),
                trusted_proxies: proxies.iter().map(|proxy| proxy.parse().unwrap()).collect(),
            };
            LinkAddress::of_listener(&http).warning
        };
        let names = vec!["hub.example.com".to_owned()];
        for authority in <[_; 2]>::from(CertificateAuthority::create(now).unwrap()) {
            let validity = validity_period(enroll::certificate::LIFETIME, now);
            let own = authority.sign_https(names.clone(), &wire::new_key().unwrap(), validity).unwrap();
            assert!(warning(Some(&own), &[]).unwrap().contains("certificate error"));
            assert_eq!(warning(Some(&own), &["192.0.2.10"]), None);
        }
        assert_eq!(warning(Some(&rcgen::generate_simple_self_signed(names).unwrap().cert.pem()), &[]), None);
        assert!(warning(None, &[]).unwrap().contains("no HTTPS"));
        assert_eq!(warning(None, &["127.0.0.1"]), None);
    }
}
