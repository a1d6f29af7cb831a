//! Makes a site's footage wait while this node needs its time for heartbeats and probes.
//!
//! A part that waits stays unread, so QUIC's flow control stops the site, which keeps the footage and sends it later.

use std::convert::Infallible;
use std::time::Duration;

use super::site_connection::SiteConnection;

/// Smaller parts arrive in a few packets.
pub(super) const LARGE_PART_BYTES: usize = 16 << 10;

/// The interval of heartbeats.
const NUDGE_INTERVAL: Duration = Duration::from_millis(500);

/// Waits until the next part, which has this size, may be read.
pub(super) async fn await_turn(peer: &SiteConnection, bytes: usize) {
    if peer.turns.try_take() || !may_wait(peer) {
        return;
    }
    if bytes >= LARGE_PART_BYTES {
        peer.large_part_waits.notify_one();
    }
    peer.turns.take().await;
}

/// Footage of a standby never waits, since nothing else shows a site whose recorder is lost. Nor does that of a site which can't
/// write it to its own disk.
fn may_wait(peer: &SiteConnection) -> bool {
    match peer.sender.host {
        Some(_) => peer.copies_of.is_some(),
        None => !peer.downlink.sites.has_unwritten_footage(&peer.site),
    }
}

/// Large parts that stay unread fill the connection's window, which the session's heartbeats need too. This keeps making room
/// for one of them.
pub(super) async fn keep_heartbeats_coming(peer: &SiteConnection) -> Infallible {
    loop {
        peer.large_part_waits.notified().await;
        loop {
            peer.window.nudge();
            tokio::time::sleep(NUDGE_INTERVAL).await;
            if !peer.turns.is_waiting() {
                break;
            }
        }
    }
}
