//! Connects to voters for heartbeats.

use std::sync::Arc;

use futures::future::join_all;
use rand::SeedableRng;
use rand::rngs::Xoshiro256PlusPlus;
use wire::SiteId;
use wire::dial::ReconnectBackoff;
use wire::dial::{self, AddressBook, DialFailure};
use wire::transport::{Destination, Identity, Proxy, QuicHandle, TcpDialer, TransportSettings};

use crate::cameras::CameraService;

/// What is needed to connect to a hub node.
#[derive(Clone)]
pub(crate) struct DialContext {
    pub(crate) site: SiteId,
    pub(crate) identity: Identity,
    pub(crate) tcp: TcpDialer,
    pub(crate) quic: QuicHandle,
    pub(crate) settings: TransportSettings,
    /// Addresses of the configured hub.
    pub(crate) book: Arc<AddressBook>,
    pub(crate) proxy: Option<Arc<Proxy>>,
    /// Answers the node's requests about cameras.
    pub(crate) cameras: Option<CameraService>,
}

/// The retry delays of one path during an outage.
pub(super) struct RetryDelays {
    pub(super) backoff: ReconnectBackoff,
    random: Xoshiro256PlusPlus,
}

impl RetryDelays {
    pub(super) fn new() -> Self {
        let random = Xoshiro256PlusPlus::seed_from_u64(wire::clock::seed());
        Self { backoff: ReconnectBackoff::new(wire::clock::now()), random }
    }

    /// Repeats attempts until one succeeds.
    pub(super) async fn connect_with_backoff<C, Attempt: Future<Output = Result<C, DialFailure>>>(
        &mut self,
        books: &[Arc<AddressBook>],
        attempt: impl Fn(Vec<Destination>) -> Attempt,
    ) -> C {
        let failed =
            |failure: DialFailure| tracing::debug!(why = failure.why, "can't connect for heartbeats");
        let addresses = || resolve(books);
        dial::connect_with_backoff(&mut self.backoff, &mut self.random, addresses, attempt, failed).await
    }
}

/// The addresses from all address books.
pub(super) async fn resolve(books: &[Arc<AddressBook>]) -> Result<Vec<Destination>, DialFailure> {
    let mut found = Vec::new();
    let mut last = None;
    for answer in join_all(books.iter().map(|book| book.addresses())).await {
        match answer {
            Ok(addresses) => found.extend(addresses),
            Err(failure) => last = Some(failure),
        }
    }
    match last {
        Some(failure) if found.is_empty() => Err(failure),
        _ => Ok(found),
    }
}
