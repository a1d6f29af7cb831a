//! Asks for the addresses of hosts, and for SRV records.
//!
//! Hosts are resolved by the C library, as on the rest of the machine: only it knows `/etc/nsswitch.conf` and all that
//! `/etc/resolv.conf` means. It can't ask for SRV records, so hickory does that.

use std::net::{SocketAddr, ToSocketAddrs};
use std::time::Duration;

#[cfg(test)]
use hickory_resolver::config::{ConnectionConfig, NameServerConfig, ResolverConfig, ResolverOpts};
use hickory_resolver::config::{LookupIpStrategy, ResolveHosts, ServerOrderingStrategy};
use hickory_resolver::net::NetError;
use hickory_resolver::net::runtime::TokioRuntimeProvider;
use hickory_resolver::proto::rr::RData;
use hickory_resolver::{Resolver, TokioResolver, system_conf};
use tokio::sync::{Semaphore, oneshot};
use tokio::time::timeout;

use super::srv::SrvTarget;

/// The longest time for the C library, which by default waits 5 s for each of three name servers, twice.
pub(super) const SYSTEM_LIMIT_S: u64 = 35;
/// The longest time for hickory: two attempts of [`QUERY_TIMEOUT`], and some time for a third name server.
pub(super) const QUERY_LIMIT_S: u64 = 5;
const QUERY_TIMEOUT: Duration = Duration::from_secs(2);
/// How often an unanswered query is repeated.
const QUERY_RETRIES: usize = 1;

/// Limits the calls of the C library that are under way. Each has a thread, and can't be cancelled.
static SYSTEM_LOOKUPS: Semaphore = Semaphore::const_new(32);

/// Returns at least one address of a host, as the machine resolves it.
pub async fn look_up_host(host: &str, port: u16) -> Result<Vec<SocketAddr>, String> {
    DnsConfig::System.look_up_host(host, port).await
}

/// Which name servers to ask.
#[derive(Debug)]
pub(super) enum DnsConfig {
    /// Those of the machine. Its configuration is read each time, since DHCP changes it.
    System,
    /// A test's own servers, without `/etc/hosts` and search domains.
    #[cfg(test)]
    Servers(Vec<SocketAddr>),
}

impl DnsConfig {
    /// At least one address. IPv4 comes first: broken IPv6 routes are more common than broken IPv4 routes.
    pub(super) async fn look_up_host(&self, host: &str, port: u16) -> Result<Vec<SocketAddr>, String> {
        let mut found = match self {
            Self::System => {
                let found =
                    timeout(Duration::from_secs(SYSTEM_LIMIT_S), ask_system(host.to_owned(), port)).await;
                let found = found.map_err(|_| format!("{host}: no answer within {SYSTEM_LIMIT_S} s"))?;
                found.map_err(|error| format!("{host}: {error}"))?
            }
            #[cfg(test)]
            Self::Servers(_) => {
                let ips = within_limit(host, self.resolver()?.lookup_ip(host)).await?;
                ips.iter().map(|ip| SocketAddr::new(ip, port)).collect()
            }
        };
        found.sort_by_key(SocketAddr::is_ipv6);
        if found.is_empty() { Err(format!("{host} has no address")) } else { Ok(found) }
    }

    /// At least one target.
    pub(super) async fn look_up_srv(&self, name: &str) -> Result<Vec<SrvTarget>, String> {
        let found = within_limit(name, self.resolver()?.srv_lookup(name)).await?;
        let records = found.answers().iter().filter_map(|record| match &record.data {
            // A target of "." means that the service isn't offered (RFC 2782).
            RData::SRV(srv) if !srv.target.is_root() && srv.port != 0 => Some(SrvTarget {
                priority: srv.priority,
                weight: srv.weight,
                port: srv.port,
                // With its last dot, a name isn't found in `/etc/hosts`.
                host: srv.target.to_ascii().trim_end_matches('.').to_owned(),
            }),
            _ => None,
        });
        let records: Vec<_> = records.collect();
        if records.is_empty() { Err(format!("the SRV records of {name} list no hub")) } else { Ok(records) }
    }

    /// A new resolver has no cache that could be out of date. One is needed once per attempt to connect, so the cost
    /// doesn't matter.
    fn resolver(&self) -> Result<TokioResolver, String> {
        let (mut config, mut options) = match self {
            Self::System => system_conf::read_system_conf()
                .map_err(|error| format!("the machine's DNS configuration can't be used: {error}"))?,
            #[cfg(test)]
            Self::Servers(servers) => {
                let servers = servers.iter().map(name_server).collect();
                (ResolverConfig::from_parts(None, Vec::new(), servers), ResolverOpts::default())
            }
        };
        // A public name server beside the company's own denies internal names, and may answer first.
        config.name_servers.iter_mut().for_each(|server| server.trust_negative_responses = false);
        options.use_hosts_file = ResolveHosts::Never;
        options.timeout = QUERY_TIMEOUT;
        options.attempts = QUERY_RETRIES;
        options.server_ordering_strategy = ServerOrderingStrategy::UserProvidedOrder;
        options.ip_strategy = LookupIpStrategy::Ipv4AndIpv6;
        let builder = Resolver::builder_with_config(config, TokioRuntimeProvider::default());
        builder.with_options(options).build().map_err(|error| format!("can't create a DNS resolver: {error}"))
    }
}

/// Not on the runtime's blocking threads: a silent name server would keep them from the disk, and delay the daemon's exit.
async fn ask_system(host: String, port: u16) -> std::io::Result<Vec<SocketAddr>> {
    let permit = SYSTEM_LOOKUPS.acquire().await.map_err(std::io::Error::other)?;
    let (sender, answer) = oneshot::channel();
    std::thread::Builder::new().name("name lookup".to_owned()).spawn(move || {
        let _ = sender.send((host, port).to_socket_addrs().map(Vec::from_iter)); // the caller may have given up
        drop(permit);
    })?;
    answer.await.map_err(std::io::Error::other)?
}

#[cfg(test)]
fn name_server(address: &SocketAddr) -> NameServerConfig {
    let connections = [ConnectionConfig::udp(), ConnectionConfig::tcp()].map(|mut connection| {
        connection.port = address.port();
        connection
    });
    NameServerConfig::new(address.ip(), false, connections.into())
}

async fn within_limit<T>(name: &str, query: impl Future<Output = Result<T, NetError>>) -> Result<T, String> {
    match timeout(Duration::from_secs(QUERY_LIMIT_S), query).await {
        Ok(Err(error)) if error.is_no_records_found() => Err(format!("{name}: DNS has no such record")),
        Ok(answer) => answer.map_err(|error| format!("{name}: {error}")),
        Err(_) => Err(format!("{name}: no answer within {QUERY_LIMIT_S} s")),
    }
}
