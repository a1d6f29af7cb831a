//! The steps of recording and shutting down.

use std::collections::BTreeSet;
use std::time::Duration;

use archive::{ArchiveReader, LedgerRecord};
use recorder::recording::virtual_server::VirtualServer;
use sender::UplinkStatus;
use sender::replication::ReplicationRulesWatch;
use service::workers::Workers;
use tokio::sync::watch;
use wire::session::site::OwedEntries;
use wire::{LedgerId, OriginKind, RangeSet, ReplicationMode, StreamId};

use crate::config::RunningConfig;
use crate::heartbeats::{DRILL_MAX, HeartbeatSender, SimulatedFailures};

/// How long the agent keeps sending unacknowledged footage when it shuts down. The rest is sent after the next start.
const DRAIN: Duration = Duration::from_secs(5);

/// Retry interval for streams whose recording could not be started.
const START_RETRY: Duration = Duration::from_secs(10);

/// Records the configured cameras until the agent shuts down. Pauses while a drill simulates a failure of the recorder, but never longer than
/// [`DRILL_MAX`]. When the site's standby stops recording cameras, reconnects to them immediately.
pub async fn record_until_stopped(
    workers: &Workers,
    server: &mut VirtualServer,
    config: &RunningConfig,
    heartbeats: Option<&HeartbeatSender>,
) {
    let stop = workers.shutdown_token();
    let mut crashed = BTreeSet::new();
    let mut changes = config.changes();
    changes.mark_changed(); // the configuration may have been reloaded since the server was started
    let (mut lost, mut at_standby) = (heartbeats.map(HeartbeatSender::simulated_failures), BTreeSet::new());
    loop {
        let let_go = async {
            match heartbeats {
                Some(heartbeats) => heartbeats.wait_for_released_cameras(&mut at_standby).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            () = stop.cancelled() => return,
            _ = changes.changed() => server.set_cameras(&config.now().cameras).await,
            () = tokio::time::sleep(START_RETRY) => {
                // Only the next run of the agent can recover the segment that such a recorder has left open.
                for stream in server.crashed_streams().filter(|stream| crashed.insert((*stream).clone())) {
                    workers.add(format!("recorder of {stream}")).die("its thread has panicked");
                }
                if server.has_unstarted_stream(&config.now().cameras) {
                    server.set_cameras(&config.now().cameras).await;
                }
            }
            cameras = let_go => server.connect_now(&cameras),
            () = becomes(&mut lost, true) => {
                server.pause();
                let over = tokio::time::timeout(DRILL_MAX, becomes(&mut lost, false));
                if !matches!(stop.run_until_cancelled(over).await, Some(Ok(()))) {
                    lost = None;
                }
                server.set_cameras(&config.now().cameras).await;
            }
        }
    }
}

/// Waits until recording must be stopped for a drill (`true`) or resumed. Never returns if there are no drills.
async fn becomes(lost: &mut Option<watch::Receiver<SimulatedFailures>>, wanted: bool) {
    let Some(lost) = lost else { return std::future::pending().await };
    let _ = lost.wait_for(|lost| lost.recording == wanted).await; // never fails: the sender exists
}

/// Waits until the hub has everything, up to a limit, and not at all if the connection was lost. The hub stores it without the site. This is
/// determined from the archive, since the uplink may not have processed the last commits yet. Scheduled streams are ignored outside their windows.
pub async fn drain(archive: &ArchiveReader, uplink: &UplinkStatus, replication: &ReplicationRulesWatch) {
    let rules = replication.rules();
    let open = rules.is_window_open(rules.local(wire::clock::wall()));
    let stays = |stream: &StreamId| match rules.policies.replicate(stream) {
        ReplicationMode::Scheduled => !open,
        replicate => replicate.stays_at_site(),
    };
    let acked = async {
        loop {
            let changed = uplink.changed();
            let (received, owed) = (uplink.received(), replication.owed());
            let is_sent =
                || unsent(archive, &received, &stays) == 0 && has_arrived(archive, &received, &owed.entries);
            if !uplink.expects_hub() || is_sent() {
                return;
            }
            changed.await;
        }
    };
    if tokio::time::timeout(DRAIN, acked).await.is_err() {
        tracing::warn!("not all footage is at the hub yet; the rest is sent after the next start");
    }
}

fn has_arrived(archive: &ArchiveReader, received: &sender::ReceivedEntries, owed: &OwedEntries) -> bool {
    owed.iter().all(|(ledger, seqs)| {
        let unacked =
            archive.ledger(ledger).map(|record| seqs.intersection(&record.unacked())).unwrap_or_default();
        received.get(ledger).map_or(unacked.is_empty(), |seqs| unacked.difference(seqs).is_empty())
    })
}

fn unsent(
    archive: &ArchiveReader,
    received: &sender::ReceivedEntries,
    stays: &impl Fn(&StreamId) -> bool,
) -> u64 {
    let left = |(ledger, record): &(LedgerId, LedgerRecord)| {
        // Entries are sent in order, and the last one of a recorder has no bytes: if it is acknowledged, the hub has all entries.
        let from = if stays(&ledger.stream) { record.next.saturating_sub(1) } else { 0 };
        let unacked =
            RangeSet::from(from..record.next).difference(&record.acked()).difference(&record.gone());
        received.get(ledger).map_or_else(|| unacked.len(), |seqs| unacked.difference(seqs).len())
    };
    // For ended runs it isn't known which entries of streams that stay at the site were sent; the next connection determines it.
    let asked = |(ledger, record): &&(LedgerId, LedgerRecord)| !(record.ended && stays(&ledger.stream));
    // A partner's copy is sent only on request, and a card's footage is backlog that the hub may not take.
    let is_live = |(ledger, _): &&(LedgerId, LedgerRecord)| ledger.origin.kind() == OriginKind::Recorder;
    archive.ledgers().iter().filter(is_live).filter(asked).map(left).sum()
}
