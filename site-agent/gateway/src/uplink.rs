//! Writes to a hub node. Video waits for room in the connection's send window, and everything else goes ahead.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

use quinn::{Connection, SendStream, WriteError};
use wire::clock;
use wire::transport::TransportSettings;

pub(crate) const CONTROL_PRIORITY: i32 = 2;
pub(crate) const ANSWER_PRIORITY: i32 = 1;
pub(crate) const VIDEO_PRIORITY: i32 = 0;
pub(crate) const REPLAY_PRIORITY: i32 = -1;

/// Room beyond the send window, which video can't use.
const RESERVE_BYTES: u64 = 256 << 10;
/// Long enough that the keyframes of all cameras at once don't count as a full uplink.
const MEASURING_PERIOD: Duration = Duration::from_secs(1);
/// How often a card's replay looks for room in the send window.
const REPLAY_POLL: Duration = Duration::from_millis(20);

pub(crate) struct Uplink {
    pub(crate) connection: Connection,
    /// In this and in the previous interval between heartbeats, which together make one measuring period.
    full: [AtomicBool; 2],
}

/// How long one stream's video has waited in the current measuring period.
pub(crate) struct WaitingTime {
    since: Instant,
    waited: Duration,
}

impl WaitingTime {
    pub(crate) fn new() -> Self {
        Self { since: clock::now(), waited: Duration::ZERO }
    }
}

impl Uplink {
    pub(crate) fn new(connection: Connection) -> Self {
        Self { connection, full: Default::default() }
    }

    /// A stream's priority only orders what quinn has accepted, and it accepts nothing while video fills the
    /// window. So the window is wider during this write. The gateway has one thread: video never sees that.
    pub(crate) async fn write_with_priority(
        &self,
        stream: &mut SendStream,
        bytes: &[u8],
    ) -> Result<(), WriteError> {
        let window = TransportSettings::gateway().send_window;
        let mut write = pin!(stream.write_all(bytes));
        poll_fn(|context| {
            self.connection.set_send_window(window + RESERVE_BYTES);
            let written = write.as_mut().poll(context);
            self.connection.set_send_window(window);
            written
        })
        .await
    }

    /// Writes a card's replay, which waits behind live video. It gets half of the send window, or it would lock that video out.
    pub(crate) async fn write_replay(
        &self,
        stream: &mut SendStream,
        mut bytes: &[u8],
    ) -> Result<(), WriteError> {
        let window = TransportSettings::gateway().send_window;
        while !bytes.is_empty() {
            self.connection.set_send_window(window / 2);
            // quinn would wake the task at once, since the whole window has room.
            let written = pin!(stream.write(bytes)).poll(&mut Context::from_waker(Waker::noop()));
            self.connection.set_send_window(window);
            match written {
                Poll::Ready(count) => bytes = &bytes[count?..],
                Poll::Pending => tokio::time::sleep(REPLAY_POLL).await,
            }
        }
        Ok(())
    }

    pub(crate) async fn write_video(
        &self,
        stream: &mut SendStream,
        mut bytes: &[u8],
        waiting: &mut WaitingTime,
    ) -> Result<(), WriteError> {
        while !bytes.is_empty() {
            let began = clock::now();
            if let Ok(written) = tokio::time::timeout(MEASURING_PERIOD / 4, stream.write(bytes)).await {
                bytes = &bytes[written?..];
            }
            let now = clock::now();
            waiting.waited += now - began;
            if waiting.waited > MEASURING_PERIOD / 2 {
                self.full[0].store(true, Ordering::Relaxed);
            }
            if now - waiting.since >= MEASURING_PERIOD {
                *waiting = WaitingTime::new();
            }
        }
        Ok(())
    }

    /// Whether some video has lately waited most of the time. Called once for each heartbeat.
    pub(crate) fn take_congested(&self) -> bool {
        let is_full = self.full[0].swap(false, Ordering::Relaxed);
        self.full[1].swap(is_full, Ordering::Relaxed) || is_full
    }
}
