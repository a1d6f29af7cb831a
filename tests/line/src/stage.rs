//! State shared by the threads of one measurement: the emulated link, the start time and the received data.

use std::sync::OnceLock;
use std::time::{Duration, Instant};

use anyhow::Result;
use parking_lot::{Mutex, MutexGuard};
use quinn::Connection;
use wan::Wan;
use wan::prove::Lab;
use wire::clock;

use crate::arrivals::Arrivals;
use crate::keys::Keys;
use crate::options::Options;

/// State shared by the threads of a run. Times are relative to its start.
pub(crate) struct Stage {
    // Dropped before the namespaces, which contain its devices.
    pub(crate) wan: Wan,
    pub(crate) lab: Lab,
    pub(crate) options: Options,
    pub(crate) keys: Keys,
    pub(crate) ours: ConnectionState,
    pub(crate) beside: Vec<Arrivals>,
    began: Instant,
}

impl Stage {
    /// Starts the run's clock.
    pub(crate) fn new(wan: Wan, lab: Lab, options: &Options) -> Result<Self> {
        Ok(Self {
            wan,
            lab,
            options: options.clone(),
            keys: Keys::new()?,
            ours: ConnectionState::new(options),
            beside: options.beside.iter().map(|_| Arrivals::new(options.end())).collect(),
            began: clock::now(),
        })
    }

    pub(crate) fn now(&self) -> Duration {
        clock::now().saturating_duration_since(self.began)
    }

    pub(crate) async fn until(&self, at: Duration) {
        tokio::time::sleep_until((self.began + at).into()).await;
    }

    pub(crate) fn sleep_until(&self, at: Duration) {
        std::thread::sleep(at.saturating_sub(self.now()));
    }
}

/// Shared state of the connection under test.
pub(crate) struct ConnectionState {
    pub(crate) arrivals: Arrivals,
    pub(crate) live: Delivered,
    /// The site's end.
    pub(crate) near: OnceLock<Connection>,
    /// The hub's end.
    pub(crate) far: OnceLock<Connection>,
}

impl ConnectionState {
    fn new(options: &Options) -> Self {
        Self {
            arrivals: Arrivals::new(options.end()),
            live: Mutex::default(),
            near: OnceLock::new(),
            far: OnceLock::new(),
        }
    }
}

/// Creation time and latency of each delivered chunk.
pub(crate) type Delivered = Mutex<Vec<(Duration, Duration)>>;

pub(crate) fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock()
}
