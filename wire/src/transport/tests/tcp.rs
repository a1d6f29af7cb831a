//! TLS over TCP: who gets in, and who doesn't.

use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::*;

/// A hub that takes one connection, and says to whom; then the error or the node that the site sees.
async fn meet(hub: &Identity, site: &Identity) -> (Result<SiteId, TcpError>, Result<String, String>) {
    let socket = std::net::TcpListener::bind(loopback()).unwrap();
    let address = socket.local_addr().unwrap();
    drop(socket);
    let hub = HubTcpListener::bind(address, hub).unwrap();
    let serve = async {
        let (site, mut stream) = hub.accept().await.unwrap().handshake(SOON).await?.unwrap();
        let mut received = [0; 5];
        stream.read_exact(&mut received).await.unwrap();
        stream.write_all(&received).await.unwrap();
        stream.flush().await.unwrap();
        let end = stream.read(&mut received).await;
        assert_eq!(
            end.unwrap(),
            0,
            "a site that lets go of its connection says so; only one that dies doesn't"
        );
        Ok(site.site)
    };
    let dialer = TcpDialer::new(site).unwrap();
    let dial = async {
        let (node, mut stream) = dialer.connect(address, SOON).await.map_err(|error| error.to_string())?;
        let mut heard = [0; 5];
        stream.write_all(b"hello").await.map_err(|error| error.to_string())?;
        stream.flush().await.map_err(|error| error.to_string())?;
        stream.read_exact(&mut heard).await.map_err(|error| error.to_string())?;
        assert_eq!(&heard, b"hello");
        Ok(node)
    };
    tokio::join!(serve, dial)
}

#[tokio::test]
async fn both_sides_know_each_other_by_their_certificates() {
    let authority = Authority::new();
    let (hub, site) = (authority.identity(for_hub("node-1")), authority.identity(for_site("shop-1")));
    let (at_hub, reached) = meet(&hub, &site).await;
    assert_eq!(at_hub.unwrap().as_str(), "shop-1");
    assert_eq!(reached.unwrap(), "node-1");
}

#[tokio::test]
async fn only_site_certificates_from_the_trusted_authority_are_accepted() {
    let (authority, other) = (Authority::new(), Authority::named("Somebody else's"));
    let hub = authority.identity(for_hub("node-1"));
    let foreign = other.identity(for_site("shop-1"));
    let node = authority.identity(for_hub("node-2"));
    for stranger in [foreign, node] {
        let (at_hub, reached) = meet(&hub, &stranger).await;
        assert!(at_hub.is_err_and(|error| error.is_refusal()), "{stranger:?}");
        assert!(reached.is_err(), "{stranger:?}");
    }
}

#[tokio::test]
async fn a_silent_hub_times_out() {
    let authority = Authority::new();
    let silent = tokio::net::TcpListener::bind(loopback()).await.unwrap();
    let dialer = TcpDialer::new(&authority.identity(for_site("shop-1"))).unwrap();
    let dialled = dialer.connect(silent.local_addr().unwrap(), Duration::from_millis(200)).await;
    assert!(matches!(dialled, Err(TcpError::Timeout { .. })), "{dialled:?}");
}

#[tokio::test]
async fn a_hub_that_disconnects_gives_a_clear_error() {
    let authority = Authority::new();
    let hub = HubTcpListener::bind(loopback(), &authority.identity(for_hub("node-1"))).unwrap();
    let address = hub.listener.local_addr().unwrap();
    let dialer = TcpDialer::new(&authority.identity(for_site("shop-1"))).unwrap();
    let hang_up = async { drop(hub.accept().await.unwrap().handshake(SOON).await.unwrap()) };
    let read = async {
        let (_, stream) = dialer.connect(address, SOON).await.unwrap();
        frame::Reader::new(stream, 100).next::<proto::Hello>().await.unwrap_err()
    };
    let ((), error) = tokio::join!(hang_up, read);
    assert_eq!(
        crate::text::format_error_chain(&error),
        "the stream failed: the other side closed the connection"
    );
}

#[test]
fn a_hub_on_port_0_tries_another_port_if_one_is_taken_for_tcp() {
    use crate::transport::endpoint::on_one_port;
    use crate::transport::tcp::listening_socket;

    let settings = TransportSettings::default();
    let mut taken = None;
    let (udp, tcp) = on_one_port(loopback(), &settings, |address| {
        if taken.is_none() {
            taken = Some(listening_socket(address)?);
        }
        listening_socket(address)
    })
    .unwrap();
    let taken = taken.unwrap().local_addr().unwrap().as_socket().unwrap();
    assert_eq!(tcp.local_addr().unwrap().as_socket().unwrap(), udp.local_addr().unwrap());
    assert_ne!(udp.local_addr().unwrap(), taken);

    // A port that was asked for is the only one tried.
    let address = udp.local_addr().unwrap();
    drop(udp);
    let refusal = on_one_port(address, &settings, listening_socket).unwrap_err().to_string();
    assert!(refusal.contains(&format!("socket {address}: Address already in use")), "{refusal}");
}
