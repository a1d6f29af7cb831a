//! What a web proxy gets to see: the name in the hello, and the logins.

use futures::future::join_all;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio_rustls::LazyConfigAcceptor;

use super::*;

/// The header of the login `anna:right`.
const RIGHT_LOGIN: &str = "Proxy-Authorization: Basic YW5uYTpyaWdodA==\r\n";

/// Starts a proxy that connects every request with the right login to `hub`. It reports whether each was right.
async fn start_proxy(hub: SocketAddr) -> (SocketAddr, UnboundedReceiver<bool>) {
    let listener = TcpListener::bind(loopback()).await.unwrap();
    let address = listener.local_addr().unwrap();
    let (report, logins) = unbounded_channel();
    tokio::spawn(async move {
        while let Ok((mut client, _)) = listener.accept().await {
            let report = report.clone();
            tokio::spawn(async move {
                let mut head = Vec::new();
                while !head.ends_with(b"\r\n\r\n") {
                    head.push(client.read_u8().await?);
                }
                let is_right = String::from_utf8_lossy(&head).contains(RIGHT_LOGIN);
                let _ = report.send(is_right);
                if !is_right {
                    return client.write_all(b"HTTP/1.1 407 No\r\n\r\n").await;
                }
                let mut server = TcpStream::connect(hub).await?;
                client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await?;
                tokio::io::copy_bidirectional(&mut client, &mut server).await.map(drop)
            });
        }
    });
    (address, logins)
}

fn proxy_at(address: SocketAddr, password: &str) -> Arc<Proxy> {
    Proxy::new(format!("anna:{password}@{address}").parse().unwrap(), "")
}

/// Dials a server that has the identity `hub`. Returns the name in the hello, and the node that the site has accepted.
async fn greet(
    listener: &TcpListener,
    hub: &Identity,
    site: &Identity,
    destination: Destination,
) -> (Option<String>, Result<String, TcpError>) {
    let serve = async {
        let stream = listener.accept().await.unwrap().0;
        let start = LazyConfigAcceptor::new(Default::default(), stream).await.unwrap();
        let name = start.client_hello().server_name().map(str::to_owned);
        let config = crate::transport::incoming::over_tcp(hub, false).unwrap();
        (name, start.into_stream(Arc::new(config)).await)
    };
    let dialer = TcpDialer::new(site).unwrap();
    let ((name, _stream), dialled) = tokio::join!(serve, dialer.connect(destination, SOON));
    (name, dialled.map(|(node, _)| node))
}

#[tokio::test]
async fn the_hello_names_the_real_host_and_the_certificate_must_still_be_a_hubs() {
    let authority = Authority::new();
    let hub = authority.identity(for_hub("node-1"));
    let site = authority.identity(for_site("shop-1"));
    let listener = TcpListener::bind(loopback()).await.unwrap();
    let address = listener.local_addr().unwrap();
    let proxy = proxy_at(start_proxy(address).await.0, "right");
    let proxied = |host| Destination::Proxied(proxy.detour(host, 7443).unwrap());
    let direct = Destination::all(&"hub.test:7443".parse().unwrap(), &[address], None).remove(0);
    for (destination, expected) in [
        (proxied("hub.test"), Some("hub.test")),
        (proxied("192.0.2.7"), None),
        (direct, Some("hub.test")),
        (address.into(), Some(HUB_NAME)),
    ] {
        let (name, node) = greet(&listener, &hub, &site, destination).await;
        assert_eq!(name.as_deref(), expected);
        assert_eq!(node.unwrap(), "node-1");
    }

    // A site's certificate may name any host, and so may that of a proxy that inspects TLS.
    let other_site = authority.identity(for_names(["shop-2.site.holdfast.internal", "hub.test"]));
    let foreign = Authority::named("A proxy's").identity(for_hub("node-1"));
    for impostor in [other_site, foreign] {
        let error = greet(&listener, &impostor, &site, proxied("hub.test")).await.1.unwrap_err();
        assert!(error.to_string().contains("if the proxy inspects TLS"), "{error}");
    }
}

#[tokio::test]
async fn all_connections_share_one_refused_login_and_a_corrected_one_is_tried_at_once() {
    let hub = TcpListener::bind(loopback()).await.unwrap();
    let (address, mut logins) = start_proxy(hub.local_addr().unwrap()).await;
    let proxy = proxy_at(address, "wrong");
    let egress = Egress::default();
    let detours = ["a.test", "a.test", "b.test", "c.test"].map(|host| proxy.detour(host, 7443).unwrap());
    let open_all = || join_all(detours.iter().map(|detour| detour.open(&egress, SOON)));
    for opened in open_all().await {
        let error = opened.unwrap_err().to_string();
        assert!(error.contains("or the password (407)") && error.contains("after 15 s"), "{error}");
    }
    proxy.adopt_login(&proxy_at(address, "wrong"));
    proxy.adopt_login(&proxy_at(hub.local_addr().unwrap(), "right"));
    assert!(open_all().await.iter().all(Result::is_err));
    assert_eq!(logins.try_recv(), Ok(false));
    assert!(logins.is_empty());

    proxy.adopt_login(&proxy_at(address, "right"));
    assert!(open_all().await.iter().all(Result::is_ok));
}
