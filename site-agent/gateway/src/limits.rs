//! How much a hub node may ask. Each node has its own limits, so that one can't use up another's.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use wire::clock;
use wire::gateway::STREAMS_MAX;
use wire::token_bucket::TokenBucket;

use crate::refusal::{Refusal, RefusalCode};

const TUNNELS_PER_CAMERA_MAX: usize = 8;

/// Allows a burst of events, and then one in each interval.
pub(crate) struct RateLimit {
    interval: Duration,
    bucket: Mutex<TokenBucket>,
}

impl RateLimit {
    fn new(burst: u32, interval: Duration) -> Self {
        Self { interval, bucket: Mutex::new(TokenBucket::full(clock::now(), burst, interval)) }
    }

    pub(crate) fn try_acquire(&self) -> bool {
        self.bucket.lock().try_take(clock::now())
    }

    pub(crate) async fn acquire(&self) {
        while !self.try_acquire() {
            tokio::time::sleep(self.interval).await;
        }
    }
}

/// They outlast a connection, so that reconnecting gains a node nothing.
pub(crate) struct NodeLimits {
    pub(crate) messages: RateLimit,
    pub(crate) tunnels: RateLimit,
    pub(crate) challenges: RateLimit,
    /// By kind, so that harmless refusals can't hide others.
    reports: Mutex<BTreeMap<RefusalCode, RateLimit>>,
    /// Protect flash memory from wear. They are separate, so that camera lists can't delay the saving of a revocation.
    pub(crate) standing_saves: RateLimit,
    pub(crate) list_saves: RateLimit,
    cameras: Mutex<BTreeMap<String, Arc<CameraLimits>>>,
}

struct CameraLimits {
    requests: RateLimit,
    tunnels: Arc<Semaphore>,
}

/// One of a camera's tunnels.
pub(crate) struct TunnelPermit {
    camera: Arc<CameraLimits>,
    _permit: OwnedSemaphorePermit,
}

impl NodeLimits {
    pub(crate) fn new() -> Self {
        Self {
            messages: RateLimit::new(100, Duration::from_millis(50)),
            tunnels: RateLimit::new(512, Duration::from_millis(4)),
            challenges: RateLimit::new(20, Duration::from_millis(100)),
            reports: Mutex::default(),
            standing_saves: RateLimit::new(20, Duration::from_secs(600)),
            list_saves: RateLimit::new(20, Duration::from_secs(600)),
            cameras: Mutex::default(),
        }
    }

    pub(crate) fn admit_report(&self, code: RefusalCode) -> bool {
        self.reports
            .lock()
            .entry(code)
            .or_insert_with(|| RateLimit::new(30, Duration::from_secs(5)))
            .try_acquire()
    }

    pub(crate) fn admit_tunnel(&self, camera: &str) -> Result<TunnelPermit, Refusal> {
        let mut cameras = self.cameras.lock();
        if cameras.len() > STREAMS_MAX {
            cameras.retain(|_, limits| Arc::strong_count(limits) > 1);
        }
        let camera = cameras.entry(camera.to_owned()).or_insert_with(|| {
            let requests = RateLimit::new(100, Duration::from_millis(50));
            Arc::new(CameraLimits { requests, tunnels: Arc::new(Semaphore::new(TUNNELS_PER_CAMERA_MAX)) })
        });
        let too_many = |_| Refusal::new(RefusalCode::Limit, "too many connections to this camera");
        let permit = TunnelPermit {
            _permit: camera.tunnels.clone().try_acquire_owned().map_err(too_many)?,
            camera: camera.clone(),
        };
        permit.admit_request().map(|()| permit)
    }
}

impl TunnelPermit {
    pub(crate) fn admit_request(&self) -> Result<(), Refusal> {
        match self.camera.requests.try_acquire() {
            true => Ok(()),
            false => Err(Refusal::new(RefusalCode::Limit, "too many requests to this camera")),
        }
    }
}
