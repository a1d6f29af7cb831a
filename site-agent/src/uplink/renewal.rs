//! Renews the site's certificates at the hub.

use std::convert::Infallible;

use enroll::renewal::{keep_renewed, request_renewal_from_nodes};
use wire::dial::AddressBook;

use super::Uplink;

impl Uplink {
    pub(super) async fn renew_certificates(&self, book: &AddressBook) -> Infallible {
        let ask = |_| async {
            let addresses = self.heartbeats.node_addresses(book).await.concat();
            let mut routes = Vec::new();
            for (_, path) in self.heartbeats.paths() {
                routes.extend(addresses.iter().map(|address| (path.egress.clone(), address.clone())));
            }
            let files = self.config.now().identity.clone();
            request_renewal_from_nodes(routes, (&self.identity, &files, &self.quic), |node| {
                self.heartbeats.is_revoked(node)
            })
            .await
        };
        keep_renewed(&self.identity, || self.config.now().identity.clone(), ask, &self.worker).await
    }
}
