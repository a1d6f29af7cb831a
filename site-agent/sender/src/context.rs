//! Context that the tasks of one connection share.
//!
//! The session's mutex is never held across an await.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, OnceLock};
use std::time::Instant;

use anyhow::Context;
use archive::live::LivePart;
use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Notify, SetOnce};
use wire::congestion::Delivery;
use wire::dial::PathIndex;
use wire::frame::{self, FrameError};
use wire::proto::site_message;
use wire::session::site::SiteSession;
use wire::{LedgerId, proto};

use super::lag::Lag;
use super::line::LineState;
use super::queue::LiveQueue;
use super::receipt_requests::ReceiptRequests;
use super::shaper::TrafficShaper;
use super::source::ReplicationSource;

/// Strict priorities of QUIC streams: a stream is sent only when those with a higher value have nothing to send.
pub mod priority {
    pub const HEARTBEATS: i32 = 30;
    pub const CONTROL: i32 = 20;
    /// The site's own requests to the hub. They are short, and would never get through behind the backlog of a thin line.
    pub const FETCH: i32 = 18;
    pub const LIVE_SMALLEST: i32 = 16;
    pub const REQUESTED_ON_THIN_LINE: i32 = 14;
    pub const LIVE_EVENT: i32 = 12;
    pub const LIVE_CHOSEN: i32 = 11;
    pub const LIVE: i32 = 10;
    pub const REQUESTED: i32 = 5;
    pub const BACKLOG: i32 = 0;
    pub const PREVIEWS: i32 = -20;
}

/// Maximum number of responses in the queue; the oldest are dropped.
const ANSWERS_MAX: usize = 16;

/// What differs between the connections of a site's own agent and those of a standby.
pub trait SessionHooks: Send + Sync + 'static {
    /// Called when the hub accepts the connection, which was started at this time since boot. An error ends the connection.
    fn welcomed(&self, connection: (&quinn::Connection, u64), welcome: &proto::Welcome)
    -> anyhow::Result<()>;

    fn path_name(&self, path: PathIndex) -> String;

    /// The rate that the site is configured never to exceed, in bytes of UDP payload per second.
    fn rate_ceiling(&self) -> Option<u64> {
        None
    }

    /// Responds to the hub's request to verify the archive. A standby doesn't respond.
    fn verify_archive(&self, _request: &proto::ScrubRequest) -> Option<proto::ScrubReport> {
        None
    }
}

pub struct SenderContext {
    pub(crate) side: Arc<dyn SessionHooks>,
    pub(crate) source: ReplicationSource,
    pub connection: quinn::Connection,
    /// Microseconds since boot.
    pub(crate) begun_boot_us: u64,
    pub path: PathIndex,
    pub(crate) shaper: TrafficShaper,
    /// Present if the connection can move between UDP and TCP.
    pub(crate) delivery: Option<Arc<Delivery>>,
    pub(crate) session: Mutex<SiteSession>,
    /// Messages to the hub that don't concern the session.
    answers: Mutex<VecDeque<site_message::Kind>>,
    pub(crate) receipts: ReceiptRequests,
    /// Notified when the session may have an output.
    pub(crate) wake: Notify,
    /// Queued live parts of each ledger.
    pub(crate) queues: Mutex<BTreeMap<LedgerId, Arc<LiveQueue>>>,
    /// The ledgers that somebody watches at the hub.
    pub(crate) watched: Mutex<BTreeSet<LedgerId>>,
    /// Set when the hub node has accepted the connection. Contains the key with which to encrypt camera logins for it.
    pub welcomed: SetOnce<Bytes>,
    /// Set when the stream for heartbeats is open. Other streams must be opened after it.
    pub heartbeats_open: SetOnce<()>,
    /// Set when footage waits that only a new connection can offer: of an earlier run that has become owed.
    pub needs_new_offer: SetOnce<()>,
    /// When the hub has reported what it has. Parts recorded before don't count as live.
    pub running_since: OnceLock<Instant>,
}

/// Sent to the hub when closing the connection.
const PART_DROPPED: &[u8] =
    b"the hub dropped a part that took too long; reconnecting to find out what it has";

impl SenderContext {
    pub(crate) fn new(
        (side, source): (Arc<dyn SessionHooks>, ReplicationSource),
        (path, connection): (PathIndex, quinn::Connection),
        session: SiteSession,
    ) -> Self {
        Self {
            shaper: TrafficShaper::new(connection.clone(), path, source.replication.clone()),
            delivery: Delivery::of(&connection),
            side,
            source,
            connection,
            begun_boot_us: wire::clock::boot_us(),
            path,
            session: Mutex::new(session),
            answers: Mutex::default(),
            receipts: ReceiptRequests::default(),
            wake: Notify::new(),
            queues: Mutex::default(),
            watched: Mutex::default(),
            welcomed: SetOnce::new(),
            heartbeats_open: SetOnce::new(),
            needs_new_offer: SetOnce::new(),
            running_since: OnceLock::new(),
        }
    }

    /// Opens a stream for parts. If the hub runs out of memory, it stops a stream whose part takes too long. Earlier parts on that
    /// stream may be lost as well, and only a new connection tells which, so this one is closed then.
    pub(crate) async fn open_data_stream(&self, priority: i32) -> anyhow::Result<quinn::SendStream> {
        let stream = self.connection.open_uni().await.context("open data stream")?;
        stream.set_priority(priority).context("set priority")?;
        let (stopped, connection) = (stream.stopped(), self.connection.clone());
        tokio::spawn(async move {
            if let Ok(Some(_)) = stopped.await {
                connection.close(0u32.into(), PART_DROPPED);
            }
        });
        Ok(stream)
    }

    /// The limit for backlog at this hour, in bytes per second.
    pub fn backlog_rate(&self) -> Option<f64> {
        self.shaper.rate(crate::settings::TrafficClass::Backlog)
    }

    pub(crate) fn answer(&self, answer: site_message::Kind) {
        let mut answers = self.answers.lock();
        answers.retain_back(ANSWERS_MAX - 1);
        answers.push_back(answer);
    }

    pub(crate) fn next_answer(&self) -> Option<site_message::Kind> {
        self.answers.lock().pop_front()
    }

    pub(crate) fn line(&self) -> MutexGuard<'_, LineState> {
        self.source.status.line_state()
    }

    pub(crate) fn lag(&self) -> MutexGuard<'_, Lag> {
        self.source.status.lag()
    }
}

pub(crate) fn live_part_frame(part: &LivePart) -> Result<[Bytes; 2], FrameError> {
    frame::encode_part(proto::Part {
        ledger: Some(part.ledger.to_proto()),
        segment: part.segment.0,
        part: part.part,
        running_hash: Bytes::copy_from_slice(&part.running_hash),
        data: part.data.clone(),
        live: true,
        preview: None,
        locked: None,
        filler: false,
    })
}
