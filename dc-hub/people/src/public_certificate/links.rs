//! The address in a case's link, and the warning while browsers would not trust it.

use std::sync::Arc;

use cluster::config::{HubConfig, RunningConfig};
use serve::{LinkAddress, LinkAddressFn};

use super::PublicCertificate;

impl PublicCertificate {
    pub fn link_address(self: &Arc<Self>, config: RunningConfig) -> LinkAddressFn {
        let public = self.clone();
        Arc::new(move || public.with_public_name().unwrap_or_else(|| without_public_name(&config.now())))
    }

    /// A link has the public name even before the certificate is there, since it outlasts that.
    fn with_public_name(&self) -> Option<LinkAddress> {
        let status = self.status()?;
        let why = match status.is_valid(wire::clock::wall()) {
            true => self.not_listening.lock().clone(),
            false => Some(format!("the hub has no valid public certificate for {}", status.url)),
        };
        let warning = why.map(|why| {
            format!(
                "The recipient's browser may show an error for now: {why}. The link works once that is resolved; \
                 the hub's list of problems has the details."
            )
        });
        Some(LinkAddress { origin: Some(status.url), warning })
    }
}

fn without_public_name(config: &HubConfig) -> LinkAddress {
    let (own, http) = (LinkAddress::of_listener(&config.http), &config.http);
    let Some(url) = &config.hub.public_url else { return own };
    let may_be_this_node = http.tls.is_some() && url.port_or_known_default() == Some(http.listen.port());
    let is_proxy = url.scheme() == "https" && !may_be_this_node;
    LinkAddress {
        origin: Some(url.origin().ascii_serialization()),
        warning: own.warning.filter(|_| !is_proxy),
    }
}
