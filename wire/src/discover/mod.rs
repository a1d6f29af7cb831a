//! Finds the addresses of the hub, in the order in which to dial them.
//!
//! `address` parses the configured address, `lookup` asks for names, `srv` orders SRV records, `cache` keeps the last answer
//! for when DNS doesn't work.
//!
//! Guarantees: an answer or an error within [`RESOLVE_TIMEOUT`]; at most [`ADDRESSES_MAX`] addresses; callers
//! can see whether an answer is up to date. A wrong answer costs time but is no security risk: a site only
//! talks to a hub with a certificate of its own authority.

mod address;
mod cache;
mod lookup;
mod srv;

#[cfg(test)]
mod tests;

pub use address::{AddressError, HubAddress};
pub use cache::{AddressCache, DnsAnswer};
use lookup::DnsConfig;
pub use lookup::look_up_host;

use std::net::SocketAddr;
use std::time::Duration;

use futures::future::join_all;
use rand::SeedableRng;
use rand::rngs::ChaCha12Rng;

use crate::time::UnixMicros;
use srv::dial_order;

/// The longest time that [`Discovery::resolve`] takes. It has two steps: SRV records, then the addresses of
/// their targets in parallel.
pub const RESOLVE_TIMEOUT: Duration = Duration::from_secs(lookup::QUERY_LIMIT_S + lookup::SYSTEM_LIMIT_S);

/// The highest number of addresses returned. Hubs have a handful of nodes; more is a mistake or an attack.
pub const ADDRESSES_MAX: usize = 16;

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
    rng: ChaCha12Rng,
}

impl Discovery {
    /// `seed` is used to choose among SRV records of equal priority. It must be different at each site
    /// ([`crate::clock::seed`]), or all would choose the same node.
    pub fn new(address: HubAddress, seed: u64) -> Self {
        let dns = DnsConfig::System;
        Self { address, dns, cache: None, last_good: None, rng: ChaCha12Rng::seed_from_u64(seed) }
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

    /// The addresses of the last good answer, however old.
    pub fn last_known(&self) -> &[SocketAddr] {
        self.last_good.as_ref().map_or(&[], |answer| &answer.addresses)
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
        let mut addresses = match &self.address {
            HubAddress::Fixed { host, port } => self.dns.look_up_host(host, *port).await?,
            HubAddress::Srv(name) => {
                let targets = dial_order(self.dns.look_up_srv(name).await?, &mut self.rng);
                let targets = targets.iter().take(ADDRESSES_MAX);
                any_found(
                    join_all(targets.map(|target| self.dns.look_up_host(&target.host, target.port))).await,
                )?
            }
        };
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

/// Targets without an address are left out; it is an error if none is left.
fn any_found(answers: Vec<Result<Vec<SocketAddr>, String>>) -> Result<Vec<SocketAddr>, String> {
    let found: Vec<_> = answers.iter().flatten().flatten().copied().collect();
    let why = answers.into_iter().filter_map(Result::err).collect::<Vec<_>>().join("; ");
    if found.is_empty() {
        return Err(why);
    }
    if !why.is_empty() {
        tracing::debug!(why, "some hub nodes have no address");
    }
    Ok(found)
}
