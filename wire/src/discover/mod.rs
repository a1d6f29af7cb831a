//! Finds the addresses of the hub, in the order in which to dial them.
//!
//! `address` parses the configured address, `srv` orders SRV records, `cache` keeps the last answer
//! for when DNS doesn't work.
//!
//! Guarantees: an answer or an error within [`RESOLVE_TIMEOUT`]; at most [`ADDRESSES_MAX`] addresses; callers
//! can see whether an answer is up to date. A wrong answer costs time but is no security risk: a site only
//! talks to a hub with a certificate of its own authority.

mod address;
mod cache;
mod srv;

#[cfg(test)]
mod tests;

pub use address::{AddressError, HubAddress};
pub use cache::{AddressCache, DnsAnswer};

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use hickory_resolver::config::{
    ConnectionConfig, LookupIpStrategy, NameServerConfig, ResolveHosts, ResolverConfig,
    ServerOrderingStrategy,
};
use hickory_resolver::net::NetError;
use hickory_resolver::net::runtime::TokioRuntimeProvider;
use hickory_resolver::proto::rr::RData;
use hickory_resolver::{Resolver, ResolverBuilder, TokioResolver};
use rand::SeedableRng;
use rand::rngs::StdRng;

use crate::time::UnixMicros;
use srv::{SrvTarget, dial_order};

/// The longest time that [`Discovery::resolve`] takes. It has two steps: SRV records, then the addresses of
/// their targets in parallel.
pub const RESOLVE_TIMEOUT: Duration = Duration::from_secs(2 * STEP_LIMIT_S);

/// The longest time for one step: two attempts of [`QUERY_TIMEOUT`], and some time for a third name server.
const STEP_LIMIT_S: u64 = 5;

/// The highest number of addresses returned. Hubs have a handful of nodes; more is a mistake or an attack.
pub const ADDRESSES_MAX: usize = 16;

/// How long to wait for the answer to one query.
const QUERY_TIMEOUT: Duration = Duration::from_secs(2);

/// How often an unanswered query is repeated.
const QUERY_RETRIES: usize = 1;

/// Which name servers to ask.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum DnsConfig {
    /// Those of the machine: `/etc/resolv.conf` and `/etc/hosts`. They are read each time, since DHCP
    /// changes them.
    #[default]
    System,
    /// These servers only, without `/etc/hosts`.
    Servers(Vec<SocketAddr>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AddressSource {
    /// From DNS just now, or the configuration contains an IP address.
    Live,
    /// DNS gave no usable answer; these addresses are from an earlier one.
    LastGood {
        /// Time since that answer, by the wall clock.
        age: Duration,
        /// Why DNS gave no answer.
        why: String,
    },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResolvedAddresses {
    /// In the order in which to dial them. Never empty.
    pub addresses: Vec<SocketAddr>,
    pub from: AddressSource,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DiscoverError {
    /// DNS gave no usable answer, and there is no earlier one.
    #[error(
        "hub `{address}` not found: {why}. No earlier answer is known either: check DNS, or configure the \
         hub's address as `host:port`"
    )]
    NotFound {
        address: HubAddress,
        /// Why DNS gave no answer.
        why: String,
    },
}

#[derive(Debug)]
struct Cache {
    storage: Box<dyn AddressCache>,
    saved: Option<DnsAnswer>,
}

/// Resolves the hub's address, repeatedly.
#[derive(Debug)]
pub struct Discovery {
    address: HubAddress,
    dns: DnsConfig,
    cache: Option<Cache>,
    last_good: Option<DnsAnswer>,
    rng: StdRng,
}

impl Discovery {
    /// `seed` is used to choose among SRV records of equal priority. It must be different at each site
    /// ([`crate::clock::seed`]), or all would choose the same node.
    pub fn new(address: HubAddress, dns: DnsConfig, seed: u64) -> Self {
        Self { address, dns, cache: None, last_good: None, rng: StdRng::seed_from_u64(seed) }
    }

    /// Also saves the last good answer, for a site that restarts while DNS doesn't work.
    pub fn with_cache(mut self, storage: impl AddressCache + 'static) -> Self {
        let is_valid = |answer: &DnsAnswer| (1..=ADDRESSES_MAX).contains(&answer.addresses.len());
        let saved = storage.load(&self.address).filter(is_valid);
        self.last_good = saved.clone().or(self.last_good);
        self.cache = Some(Cache { storage: Box::new(storage), saved });
        self
    }

    pub fn address(&self) -> &HubAddress {
        &self.address
    }

    /// The hub's current addresses, or the last known ones. `now` is the time of the wall clock.
    pub async fn resolve(&mut self, now: UnixMicros) -> Result<ResolvedAddresses, DiscoverError> {
        if let Some(written_out) = self.address.literal() {
            return Ok(ResolvedAddresses { addresses: vec![written_out], from: AddressSource::Live });
        }
        match self.query_dns().await {
            Ok(addresses) => {
                self.remember(&addresses, now);
                Ok(ResolvedAddresses { addresses, from: AddressSource::Live })
            }
            Err(why) => match &self.last_good {
                Some(last) => Ok(ResolvedAddresses {
                    addresses: last.addresses.clone(),
                    from: AddressSource::LastGood { age: now.since(last.at), why },
                }),
                None => Err(DiscoverError::NotFound { address: self.address.clone(), why }),
            },
        }
    }

    fn remember(&mut self, addresses: &[SocketAddr], now: UnixMicros) {
        let fresh = DnsAnswer { at: now, addresses: addresses.to_vec() };
        if let Some(cache) = &mut self.cache
            && cache.saved.as_ref().is_none_or(|saved| fresh.needs_saving(saved))
        {
            match cache.storage.save(&self.address, &fresh) {
                Ok(()) => cache.saved = Some(fresh.clone()),
                // The answer in memory is still used. The cache would only be missed after a restart without
                // DNS.
                Err(error) => {
                    tracing::warn!(%error, "can't store the hub's addresses for the next start");
                }
            }
        }
        self.last_good = Some(fresh);
    }

    async fn query_dns(&mut self) -> Result<Vec<SocketAddr>, String> {
        let resolver = resolver(&self.dns)?;
        let mut addresses = Vec::new();
        match &self.address {
            HubAddress::Fixed { host, port } => {
                let ips = look_up(&resolver, host).await?;
                addresses.extend(ips.into_iter().map(|ip| SocketAddr::new(ip, *port)));
            }
            HubAddress::Srv(name) => {
                let records = look_up_srv(&resolver, name).await?;
                let targets = dial_order(records, &mut self.rng);
                for (target, ips) in look_up_all(&resolver, targets).await? {
                    addresses.extend(ips.into_iter().map(|ip| SocketAddr::new(ip, target.port)));
                }
            }
        }
        let mut seen = Vec::new();
        addresses.retain(|address| {
            let new = !seen.contains(address);
            seen.push(*address);
            new
        });
        addresses.truncate(ADDRESSES_MAX);
        Ok(addresses)
    }
}

/// Creates a new resolver each time: it has no cache that could be out of date, and reads the machine's
/// current configuration. This only happens once per attempt to connect, so the cost doesn't matter.
fn resolver(dns: &DnsConfig) -> Result<TokioResolver, String> {
    let mut builder: ResolverBuilder<TokioRuntimeProvider> = match dns {
        DnsConfig::System => Resolver::builder_tokio()
            .map_err(|error| format!("the machine's DNS configuration can't be used: {error}"))?,
        DnsConfig::Servers(servers) => {
            let servers = servers.iter().map(name_server).collect();
            let config = ResolverConfig::from_parts(None, Vec::new(), servers);
            let mut builder = Resolver::builder_with_config(config, TokioRuntimeProvider::default());
            builder.options_mut().use_hosts_file = ResolveHosts::Never;
            builder
        }
    };
    let options = builder.options_mut();
    options.timeout = QUERY_TIMEOUT;
    options.attempts = QUERY_RETRIES;
    options.server_ordering_strategy = ServerOrderingStrategy::UserProvidedOrder;
    // IPv4 first: broken IPv6 routes are more common than broken IPv4 routes.
    options.ip_strategy = LookupIpStrategy::Ipv4AndIpv6;
    builder.build().map_err(|error| format!("can't create a DNS resolver: {error}"))
}

fn name_server(address: &SocketAddr) -> NameServerConfig {
    let connections = [ConnectionConfig::udp(), ConnectionConfig::tcp()].map(|mut connection| {
        connection.port = address.port();
        connection
    });
    NameServerConfig::new(address.ip(), true, connections.into())
}

async fn look_up(resolver: &TokioResolver, host: &str) -> Result<Vec<IpAddr>, String> {
    let found = with_timeout(host, resolver.lookup_ip(absolute(host))).await?;
    let ips: Vec<_> = found.iter().collect();
    if ips.is_empty() { Err(format!("{host} has no address")) } else { Ok(ips) }
}

async fn look_up_srv(resolver: &TokioResolver, name: &str) -> Result<Vec<SrvTarget>, String> {
    let found = with_timeout(name, resolver.srv_lookup(absolute(name))).await?;
    let records = found.answers().iter().filter_map(|record| match &record.data {
        // A target of "." means that the service isn't offered (RFC 2782).
        RData::SRV(srv) if !srv.target.is_root() && srv.port != 0 => Some(SrvTarget {
            priority: srv.priority,
            weight: srv.weight,
            port: srv.port,
            host: srv.target.to_ascii(),
        }),
        _ => None,
    });
    let records: Vec<_> = records.collect();
    if records.is_empty() { Err(format!("the SRV records of {name} list no hub")) } else { Ok(records) }
}

/// Resolves all targets and keeps their order. Targets without an address are left out; it is an error if
/// none is left.
async fn look_up_all(
    resolver: &TokioResolver,
    targets: Vec<SrvTarget>,
) -> Result<Vec<(SrvTarget, Vec<IpAddr>)>, String> {
    let mut tasks = tokio::task::JoinSet::new();
    for (place, target) in targets.iter().enumerate().take(ADDRESSES_MAX) {
        let (resolver, host) = (resolver.clone(), target.host.clone());
        tasks.spawn(async move { (place, look_up(&resolver, &host).await) });
    }
    let (mut found, mut why) = (HashMap::new(), Vec::new());
    while let Some(done) = tasks.join_next().await {
        match done {
            Ok((place, Ok(ips))) => drop(found.insert(place, ips)),
            Ok((_, Err(error))) => why.push(error),
            Err(error) => why.push(error.to_string()),
        }
    }
    if found.is_empty() {
        return Err(why.join("; "));
    }
    if !why.is_empty() {
        tracing::debug!(why = why.join("; "), "some hub nodes have no address");
    }
    let places = targets.into_iter().enumerate();
    Ok(places.filter_map(|(place, target)| Some((target, found.remove(&place)?))).collect())
}

async fn with_timeout<T>(name: &str, step: impl Future<Output = Result<T, NetError>>) -> Result<T, String> {
    match tokio::time::timeout(Duration::from_secs(STEP_LIMIT_S), step).await {
        Ok(Err(error)) if error.is_no_records_found() => Err(format!("{name}: DNS has no such record")),
        Ok(answer) => answer.map_err(|error| format!("{name}: {error}")),
        Err(_) => Err(format!("{name}: no answer within {STEP_LIMIT_S} s")),
    }
}

/// Makes names with a dot absolute, so that the machine's search domains aren't tried. A bare `hub` may be
/// in one of them.
fn absolute(name: &str) -> String {
    if name.contains('.') && !name.ends_with('.') { format!("{name}.") } else { name.to_owned() }
}
