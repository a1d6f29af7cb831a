//! QUIC through a tunnel, behind a firewall that drops UDP.

use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::relay::Relay;
use super::*;

const PATIENCE: Duration = Duration::from_secs(60);

/// A hub behind a firewall that passes TCP, and UDP unless that is cut.
struct Firewalled {
    endpoint: HubEndpoints,
    udp: Relay,
    /// Where the hub sees each TCP connection come from, and a handle to break it.
    tcp: mpsc::UnboundedReceiver<(SocketAddr, tokio::task::AbortHandle)>,
    /// The site's.
    settings: TransportSettings,
    egress: Egress,
    _tasks: JoinSet<()>,
}

impl Firewalled {
    async fn start(authority: &Authority, has_tunnels: bool) -> Self {
        let identity = authority.identity(for_hub("node-1"));
        let (endpoint, mut listener) =
            bind_hub(loopback(), &identity, &TransportSettings::default(), &here(), &here()).unwrap();
        listener.tunnels = listener.tunnels.filter(|_| has_tunnels);
        let hub = endpoint.local_addr().unwrap();
        let (udp, front) = loop {
            let udp = Relay::to(hub);
            if let Ok(front) = TcpListener::bind(udp.address).await {
                break (udp, front);
            }
        };
        let (mut tasks, (opened, tcp)) = (JoinSet::new(), mpsc::unbounded_channel());
        tasks.spawn(async move {
            while let Ok(incoming) = listener.accept().await {
                tokio::spawn(incoming.handshake(SOON));
            }
        });
        tasks.spawn(async move {
            while let Ok((mut near, _)) = front.accept().await {
                let mut far = TcpStream::connect(hub).await.unwrap();
                let from = far.local_addr().unwrap();
                let copy =
                    tokio::spawn(async move { tokio::io::copy_bidirectional(&mut near, &mut far).await });
                let _ = opened.send((from, copy.abort_handle()));
            }
        });
        Self {
            endpoint,
            udp,
            tcp,
            settings: TransportSettings::default(),
            egress: Egress::default(),
            _tasks: tasks,
        }
    }

    async fn dial(
        &self,
        protocol: Protocol,
        identity: &Identity,
        timeout: Duration,
    ) -> Result<HubConnection, ConnectError> {
        let (settings, quic, egress) = (&self.settings, &here(), &self.egress);
        let dialer = HubDialer { protocol, identity, settings, quic, egress, listening: None };
        dialer.connect(Some("node-1"), self.udp.address, timeout).await
    }

    async fn meet(
        &self,
        protocol: Protocol,
        identity: &Identity,
    ) -> (Result<Connection, ConnectionError>, HubConnection) {
        let accept = async { self.endpoint.accept().await.unwrap().await };
        let (accepted, dialled) = tokio::join!(accept, self.dial(protocol, identity, SOON));
        (accepted, dialled.unwrap())
    }
}

/// More than any queue of a tunnel holds.
fn footage() -> Vec<u8> {
    (0..500_000u32).flat_map(u32::to_be_bytes).collect()
}

#[tokio::test]
async fn without_udp_data_flows_both_ways_and_the_hub_sees_the_real_address() {
    let authority = Authority::new();
    let mut hub = Firewalled::start(&authority, true).await;
    hub.udp.cut();
    let (at_hub, at_site) = hub.meet(Protocol::Site, &authority.identity(for_site("shop-1"))).await;
    let at_hub = at_hub.unwrap();
    assert_eq!(
        (*at_site.carrier.borrow(), Carrier::of(at_hub.remote_address())),
        (Carrier::Tcp, Carrier::Tcp)
    );
    let (from, _) = hub.tcp.recv().await.unwrap();
    assert_eq!(peer_address(&at_hub), from);
    assert_ne!(at_hub.remote_address(), from, "somebody else may have that port for UDP");
    for (sender, receiver) in [(&at_site.connection, &at_hub), (&at_hub, &at_site.connection)] {
        let send = async { sender.open_uni().await.unwrap().write_all(&footage()).await.unwrap() };
        let receive = async { receiver.accept_uni().await.unwrap().read_to_end(usize::MAX).await.unwrap() };
        assert!(tokio::join!(send, receive).1 == footage());
    }
}

#[tokio::test]
async fn a_stream_survives_the_loss_of_udp_a_broken_tunnel_and_the_return_to_udp() {
    let authority = Authority::new();
    let mut hub = Firewalled::start(&authority, true).await;
    let (at_hub, mut at_site) = hub.meet(Protocol::Site, &authority.identity(for_site("shop-1"))).await;
    let at_hub = at_hub.unwrap();
    let (mut send, mut receive) = at_site.connection.open_bi().await.unwrap();
    let story = async {
        hub.udp.cut();
        at_site.carrier.wait_for(|carrier| *carrier == Carrier::Tcp).await.unwrap();
        while let Ok((_, tunnel)) = hub.tcp.try_recv() {
            tunnel.abort();
        }
        let (from, _) = hub.tcp.recv().await.unwrap();
        while peer_address(&at_hub) != from {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        hub.udp.heal();
        at_site.carrier.wait_for(|carrier| *carrier == Carrier::Udp).await.unwrap();
        assert_eq!(Carrier::of(at_hub.remote_address()), Carrier::Udp);
    };
    let echo = async {
        let (mut send, mut receive) = at_hub.accept_bi().await.unwrap();
        tokio::io::copy(&mut receive, &mut send).await
    };
    let talk = async {
        let mut pace = tokio::time::interval(Duration::from_millis(50));
        for number in (0..=u8::MAX).cycle() {
            pace.tick().await;
            let mut echoed = [0; 5000];
            send.write_all(&[number; 5000]).await.unwrap();
            receive.read_exact(&mut echoed).await.unwrap();
            assert_eq!(echoed, [number; 5000]);
        }
    };
    let settings = TransportSettings::default();
    tokio::select! {
        ended = tokio::time::timeout(PATIENCE, story) => ended.unwrap(),
        ended = echo => panic!("{ended:?}"),
        () = talk => unreachable!(),
        () = probe_when_silent(&at_site.connection, &settings) => panic!("the connection was closed"),
    }
}

#[tokio::test]
async fn a_forced_carrier_is_used_and_its_bytes_are_counted() {
    let authority = Authority::new();
    for carrier in [Carrier::Udp, Carrier::Tcp] {
        let mut hub = Firewalled::start(&authority, true).await;
        hub.settings.carrier = Some(carrier);
        let (at_hub, at_site) = hub.meet(Protocol::Site, &authority.identity(for_site("shop-1"))).await;
        let at_hub = at_hub.unwrap();
        let send =
            async { at_site.connection.open_uni().await.unwrap().write_all(&footage()).await.unwrap() };
        let receive = async { at_hub.accept_uni().await.unwrap().read_to_end(usize::MAX).await.unwrap() };
        tokio::join!(send, receive);
        assert_eq!((*at_site.carrier.borrow(), Carrier::of(at_hub.remote_address())), (carrier, carrier));
        let stats = at_site.connection.stats();
        let (payload, counted) = (stats.udp_tx.bytes + stats.udp_rx.bytes, hub.egress.meter.take());
        assert!((payload..payload * 5 / 4).contains(&counted), "{counted} for {payload} over {carrier}");
    }
}

#[tokio::test]
async fn a_forced_carrier_that_fails_is_not_replaced_by_the_other() {
    let authority = Authority::new();
    let site = authority.identity(for_site("shop-1"));
    let mut hub = Firewalled::start(&authority, true).await;
    hub.settings.carrier = Some(Carrier::Udp);
    hub.udp.cut();
    let error = hub.dial(Protocol::Site, &site, Duration::from_secs(1)).await.unwrap_err();
    assert!(matches!(error, ConnectError::Timeout { .. }) && hub.tcp.try_recv().is_err(), "{error}");
    let mut hub = Firewalled::start(&authority, false).await;
    hub.settings.carrier = Some(Carrier::Tcp);
    let error = hub.dial(Protocol::Site, &site, SOON).await.unwrap_err().to_string();
    assert!(error.contains("uplink.transport allows no UDP"), "{error}");
}

#[tokio::test]
#[ignore = "long: a trial begins after 10 s; ops/test.sh --long"]
async fn a_stream_leaves_udp_that_trickles_and_stays_in_the_tunnel() {
    for congestion in [CongestionAlgorithm::default(), CongestionAlgorithm::Cubic] {
        let authority = Authority::new();
        let mut hub = Firewalled::start(&authority, true).await;
        hub.settings.congestion = congestion;
        let (at_hub, at_site) = hub.meet(Protocol::Site, &authority.identity(for_site("shop-1"))).await;
        let at_hub = at_hub.unwrap();
        hub.udp.throttle(Duration::from_millis(25));
        crate::congestion::Delivery::of(&at_site.connection).unwrap().set_live_late(true);
        // 40 s of footage at four times what UDP carries, so that it lasts beyond the trial and a return by probes.
        let send = async {
            let mut stream = at_site.connection.open_uni().await.unwrap();
            let mut pace = tokio::time::interval(Duration::from_secs(1));
            for _ in 0..40 {
                pace.tick().await;
                stream.write_all(&vec![7; 200_000]).await.unwrap();
            }
        };
        let receive = async { at_hub.accept_uni().await.unwrap().read_to_end(usize::MAX).await.unwrap() };
        let ((), received) =
            tokio::time::timeout(PATIENCE, async { tokio::join!(send, receive) }).await.unwrap();
        assert_eq!((received.len(), *at_site.carrier.borrow()), (8_000_000, Carrier::Tcp), "{congestion:?}");
    }
}

#[tokio::test]
async fn through_a_tunnel_an_expired_certificate_can_only_be_renewed() {
    let authority = Authority::new();
    let hub = Firewalled::start(&authority, true).await;
    hub.udp.cut();
    let expired = authority.identity(CertSpec { to_year: 2021, ..for_site("shop-1") });
    let (renewal, _open) = hub.meet(Protocol::Renewal, &expired).await;
    assert!(is_renewal_connection(&renewal.unwrap()));
    assert!(hub.meet(Protocol::Site, &expired).await.0.is_err());
}

#[tokio::test]
async fn a_hub_without_tunnels_is_named_as_the_cause_and_reached_over_udp() {
    let authority = Authority::new();
    let hub = Firewalled::start(&authority, false).await;
    let site = authority.identity(for_site("shop-1"));
    hub.udp.cut();
    let error = hub.dial(Protocol::Site, &site, Duration::from_secs(2)).await.unwrap_err().to_string();
    assert!(error.contains("this version of the hub takes only heartbeats"), "{error}");
    let hub = Firewalled::start(&authority, false).await;
    assert_eq!(*hub.meet(Protocol::Site, &site).await.1.carrier.borrow(), Carrier::Udp);
}

#[tokio::test]
async fn a_certificate_of_another_authority_gets_no_tunnel() {
    let (authority, other) = (Authority::new(), Authority::named("Somebody else's"));
    let hub = Firewalled::start(&authority, true).await;
    other.sign("stranger", for_site("shop-1"));
    let (certificate, key) = (other.path("stranger.pem"), other.path("stranger.key"));
    let stranger = Identity::load(&authority.path("authority.pem"), &certificate, &key).unwrap();
    hub.udp.cut();
    let error = hub.dial(Protocol::Site, &stranger, Duration::from_secs(2)).await.unwrap_err().to_string();
    assert!(error.contains("it doesn't trust the authority"), "{error}");
    assert_eq!(hub.endpoint.lanes.iter().map(quinn::Endpoint::open_connections).sum::<usize>(), 0);
}
