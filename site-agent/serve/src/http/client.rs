//! Where a request came from.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use axum::extract::{ConnectInfo, Request, State};
use axum::http::HeaderMap;
use axum::middleware::Next;
use axum::response::Response;
use serde::{Deserialize, Serialize};
use service::config::Network;
use wire::shares::{caller_at, current_caller, on_behalf_of};

/// The machine that sent a request. Handlers find it as an `Extension<Client>`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemoteClient {
    pub address: Option<IpAddr>,
    /// Whether it uses HTTPS, to this daemon or to a proxy in front of it.
    pub is_https: bool,
}

/// What is needed to tell a client from a proxy.
#[derive(Clone, Debug, Default)]
pub struct ListenerInfo {
    pub is_https: bool,
    /// Proxies whose `X-Forwarded-For` and `X-Forwarded-Proto` count.
    pub trusted_proxies: Arc<[Network]>,
}

/// Marks the requests of a further listener, which has TLS even if the daemon's own hasn't.
#[derive(Clone, Copy)]
pub(super) struct OverTls;

pub(crate) async fn identify(
    State(listener): State<ListenerInfo>,
    mut request: Request,
    next: Next,
) -> Response {
    let peer = request.extensions().get::<ConnectInfo<SocketAddr>>().map(|info| info.0.ip());
    let mut client = listener.client(peer, request.headers());
    client.is_https |= request.extensions().get::<OverTls>().is_some();
    request.extensions_mut().insert(client);
    client.in_share(next.run(request)).await
}

impl RemoteClient {
    /// Until a request has shown who sends it, it uses the share of its address.
    pub(crate) fn in_share<F: Future>(self, work: F) -> impl Future<Output = F::Output> {
        on_behalf_of(self.address.map_or_else(current_caller, caller_at), work)
    }
}

impl ListenerInfo {
    fn client(&self, peer: Option<IpAddr>, headers: &HeaderMap) -> RemoteClient {
        let is_proxy =
            |address: &IpAddr| self.trusted_proxies.iter().any(|network| network.contains(*address));
        let direct =
            RemoteClient { address: peer.map(|address| address.to_canonical()), is_https: self.is_https };
        if !direct.address.as_ref().is_some_and(is_proxy) {
            return direct;
        }
        let all = headers.get_all("x-forwarded-for").iter().filter_map(|value| value.to_str().ok());
        let chain: Vec<&str> = all.flat_map(|value| value.split(',')).map(str::trim).collect();
        // Each proxy adds the address of its client at the end. What stands before the first one that isn't trusted, that one
        // may have invented.
        let forwarded = chain.iter().rev().map(|address| address.parse::<IpAddr>().ok());
        let client = forwarded.take_while(Option::is_some).flatten().find(|address| !is_proxy(address));
        let scheme = headers.get("x-forwarded-proto").map(|value| value.as_bytes());
        RemoteClient {
            address: client.or(direct.address),
            is_https: direct.is_https || scheme == Some(b"https"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_trusted_proxies_tell_where_a_request_came_from() {
        let listener = ListenerInfo {
            is_https: false,
            trusted_proxies: ["10.0.0.0/24", "127.0.0.1"].map(|text| text.parse().unwrap()).into(),
        };
        let client = |peer: &str, forwarded: &str| {
            let mut headers = HeaderMap::new();
            headers.insert("x-forwarded-for", forwarded.parse().unwrap());
            headers.insert("x-forwarded-proto", "https".parse().unwrap());
            let client = listener.client(peer.parse().ok(), &headers);
            (client.address.unwrap().to_string(), client.is_https)
        };
        let is = |address: &str, https: bool| (address.to_owned(), https);
        assert_eq!(client("192.0.2.9", "198.51.100.1"), is("192.0.2.9", false));
        assert_eq!(client("127.0.0.1", "198.51.100.1"), is("198.51.100.1", true));
        assert_eq!(client("127.0.0.1", "203.0.113.7, 198.51.100.1, 10.0.0.3"), is("198.51.100.1", true));
        assert_eq!(client("10.0.0.3", "nonsense"), is("10.0.0.3", true));
    }
}
