//! Discovery against a real DNS server, Debian's dnsmasq.

use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};

use all_features::needs;

use super::*;
use crate::clock;

const SRV: &str = "_holdfast._udp.example.test";

/// A dnsmasq with some records, stopped when dropped.
struct Dns {
    child: Child,
    address: SocketAddr,
}

impl Dns {
    /// Starts one and waits until it answers. `port` 0 takes a free one.
    async fn start(port: u16, records: &[&str]) -> Self {
        let program = needs::program("dnsmasq").unwrap();
        let port = if port == 0 { free_port() } else { port };
        let address = SocketAddr::new(Ipv4Addr::LOCALHOST.into(), port);
        let child = Command::new(program)
            .args(["--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--pid-file="])
            .args(["--listen-address=127.0.0.1", "--bind-interfaces", "--local=/example.test/"])
            .arg(format!("--port={port}"))
            .args(["--host-record=ready.example.test,127.0.0.9"])
            .args(records)
            .stdin(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let dns = Self { child, address };
        for _ in 0..50 {
            if dns.discovery("ready.example.test:1").resolve(clock::wall()).await.is_ok() {
                return dns;
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        panic!("dnsmasq did not answer on {address}");
    }

    fn discovery(&self, address: &str) -> Discovery {
        asking(DnsConfig::Servers(vec![self.address]), address)
    }

    fn stop(mut self) -> u16 {
        self.kill();
        self.address.port()
    }

    fn kill(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Drop for Dns {
    fn drop(&mut self) {
        self.kill();
    }
}

fn asking(dns: DnsConfig, address: &str) -> Discovery {
    Discovery { dns, ..Discovery::new(address.parse().unwrap(), 1) }
}

/// A port free for UDP and TCP, of which dnsmasq wants both.
fn free_port() -> u16 {
    loop {
        let udp = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let port = udp.local_addr().unwrap().port();
        if TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok() {
            return port;
        }
    }
}

fn addresses(list: &[&str]) -> Vec<SocketAddr> {
    list.iter().map(|text| text.parse().unwrap()).collect()
}

fn live(list: &[&str]) -> ResolvedAddresses {
    ResolvedAddresses { addresses: addresses(list), from: AddressSource::Live }
}

#[tokio::test]
async fn literal_addresses_need_no_dns() {
    let nobody = DnsConfig::Servers(Vec::new());
    let mut discovery = asking(nobody, "[::1]:7443");
    assert_eq!(discovery.resolve(clock::wall()).await, Ok(live(&["[::1]:7443"])));
}

#[tokio::test]
async fn a_host_name_gives_all_its_addresses() {
    let Some(_) = needs::program("dnsmasq") else { return };
    let dns = Dns::start(0, &["--host-record=hub.example.test,127.0.0.1,::1"]).await;
    let found = dns.discovery("hub.example.test:7443").resolve(clock::wall()).await;
    assert_eq!(found, Ok(live(&["127.0.0.1:7443", "[::1]:7443"])));
}

#[tokio::test]
async fn localhost_resolves_through_the_system_resolver() {
    let mut discovery = Discovery::new("localhost:7443".parse().unwrap(), 1);
    let found = discovery.resolve(clock::wall()).await.unwrap();
    assert!(found.addresses.contains(&"127.0.0.1:7443".parse().unwrap()), "{found:?}");
}

#[tokio::test]
async fn srv_targets_come_by_priority_and_those_without_address_are_left_out() {
    let Some(_) = needs::program("dnsmasq") else { return };
    let records = [
        &format!("--srv-host={SRV},hub3.example.test,7003,30,5"),
        &format!("--srv-host={SRV},hub1.example.test,7001,10,5"),
        &format!("--srv-host={SRV},gone.example.test,7004,15,5"),
        &format!("--srv-host={SRV},hub2.example.test,7002,20,5"),
        "--host-record=hub1.example.test,127.0.0.1",
        "--host-record=hub2.example.test,127.0.0.2,::1",
        "--host-record=hub3.example.test,127.0.0.3",
    ];
    let dns = Dns::start(0, &records).await;
    let found = dns.discovery(SRV).resolve(clock::wall()).await;
    assert_eq!(found, Ok(live(&["127.0.0.1:7001", "127.0.0.2:7002", "[::1]:7002", "127.0.0.3:7003"])));
}

#[tokio::test]
async fn without_dns_the_last_good_answer_serves_and_a_new_one_replaces_it() {
    let Some(_) = needs::program("dnsmasq") else { return };
    let srv = format!("--srv-host={SRV},hub1.example.test,7443,10,5");
    let dns = Dns::start(0, &[&srv, "--host-record=hub1.example.test,127.0.0.1"]).await;
    let mut discovery = dns.discovery(SRV);
    let asked_at = clock::wall();
    assert_eq!(discovery.resolve(asked_at).await, Ok(live(&["127.0.0.1:7443"])));

    let port = dns.stop();
    let began = clock::now();
    let kept = discovery.resolve(asked_at + Duration::from_secs(60)).await.unwrap();
    assert!(began.elapsed() < Duration::from_secs(2 * lookup::QUERY_LIMIT_S), "{:?}", began.elapsed());
    assert_eq!(kept.addresses, addresses(&["127.0.0.1:7443"]));
    let AddressSource::LastGood { age, why } = &kept.from else { panic!("{kept:?}") };
    assert_eq!(*age, Duration::from_secs(60));
    assert!(why.contains(SRV), "{why}");

    let srv = format!("--srv-host={SRV},hub1.example.test,7444,10,5");
    let _dns = Dns::start(port, &[&srv, "--host-record=hub1.example.test,127.0.0.2"]).await;
    assert_eq!(discovery.resolve(clock::wall()).await, Ok(live(&["127.0.0.2:7444"])));
}

#[tokio::test]
async fn srv_records_are_found_although_the_first_name_server_denies_them() {
    let Some(_) = needs::program("dnsmasq") else { return };
    let srv = format!("--srv-host={SRV},hub1.example.test,7443,10,5");
    let knowing = Dns::start(0, &[&srv, "--host-record=hub1.example.test,127.0.0.1"]).await;
    // Two servers are asked at once.
    let denying = [Dns::start(0, &[]).await, Dns::start(0, &[]).await];
    let dns = DnsConfig::Servers(vec![denying[0].address, denying[1].address, knowing.address]);
    let found = asking(dns, SRV).resolve(clock::wall()).await;
    assert_eq!(found, Ok(live(&["127.0.0.1:7443"])));
}

#[derive(Clone, Debug, Default)]
struct MemoryCache(Arc<Mutex<Option<DnsAnswer>>>);

impl AddressCache for MemoryCache {
    fn load(&self, _: &HubAddress) -> Option<DnsAnswer> {
        self.0.lock().unwrap().clone()
    }

    fn save(&self, _: &HubAddress, answer: &DnsAnswer) -> std::io::Result<()> {
        *self.0.lock().unwrap() = Some(answer.clone());
        Ok(())
    }
}

#[tokio::test]
async fn the_last_good_answer_survives_a_restart_and_a_withdrawn_record() {
    let Some(_) = needs::program("dnsmasq") else { return };
    let cache = MemoryCache::default();
    let srv = format!("--srv-host={SRV},hub1.example.test,7443,10,5");
    let dns = Dns::start(0, &[&srv, "--host-record=hub1.example.test,127.0.0.1"]).await;
    let first = dns.discovery(SRV).with_cache(cache.clone()).resolve(clock::wall()).await;
    assert_eq!(first, Ok(live(&["127.0.0.1:7443"])));

    let dns = Dns::start(dns.stop(), &[]).await;
    let kept = dns.discovery(SRV).with_cache(cache).resolve(clock::wall()).await.unwrap();
    assert_eq!(kept.addresses, addresses(&["127.0.0.1:7443"]));
    assert!(matches!(kept.from, AddressSource::LastGood { .. }), "{kept:?}");

    let nothing = dns.discovery(SRV).resolve(clock::wall()).await;
    assert!(matches!(nothing, Err(DiscoverError::NotFound { .. })), "{nothing:?}");

    let empty = MemoryCache::default();
    empty.save(&SRV.parse().unwrap(), &DnsAnswer { at: clock::wall(), addresses: Vec::new() }).unwrap();
    assert!(dns.discovery(SRV).with_cache(empty).resolve(clock::wall()).await.is_err());
}

#[tokio::test]
async fn a_name_server_that_is_silent_costs_no_more_than_the_limit() {
    let silent = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let dns = DnsConfig::Servers(vec![silent.local_addr().unwrap()]);
    let began = clock::now();
    let nothing = asking(dns, SRV).resolve(clock::wall()).await;
    assert!(nothing.is_err());
    assert!(began.elapsed() < Duration::from_secs(2 * lookup::QUERY_LIMIT_S), "{:?}", began.elapsed());
}
