//! Fills this site's gaps from its cameras' cards, once nobody else is going to deliver them.

use std::sync::Arc;
use std::time::Duration;

use archive::Archive;
use recorder::card::{CardContext, CardFiller, CardRole, Scope};
use recorder::recording::virtual_server::StreamStatuses;
use recorder::settings::Camera;
use sender::UplinkStatus;
use service::workers::{Task, Workers};
use wire::{TimeRange, UnixMicros};

use crate::config::RunningConfig;

/// Older gaps aren't filled.
const LOOK_BACK: Duration = Duration::from_secs(7 * 24 * 3_600);
/// The time that a card gets to write what it has recorded.
const CARD_DELAY: Duration = Duration::from_secs(5);
/// The time that a connected hub gets to say what a standby or a partner has recorded.
const HUB_DELAY: Duration = Duration::from_secs(30);
/// How long a gap waits for a hub that isn't connected.
const HUB_WAIT_MAX: Duration = Duration::from_secs(15 * 60);

pub(crate) struct CardSources {
    pub(crate) config: RunningConfig,
    pub(crate) archive: Archive,
    pub(crate) statuses: Arc<StreamStatuses>,
    pub(crate) uplink: Arc<UplinkStatus>,
}

pub(crate) fn start(
    CardSources { config, archive, statuses, uplink }: CardSources,
    workers: &Workers,
) -> Task {
    let (mut changes, started) = (config.changes(), config.now());
    let scope = move |camera: &Camera| {
        let (config, now, uplink) = (config.now(), wire::clock::wall(), uplink.snapshot());
        let kept = camera.keep.unwrap_or(config.archive.keep).age_max.unwrap_or(LOOK_BACK);
        let hub = match config.hub {
            None => Hub::None,
            Some(_) if uplink.connected => Hub::ConnectedSince(uplink.since_us),
            Some(_) => Hub::Disconnected,
        };
        Scope { within: TimeRange::new(now - kept.min(LOOK_BACK), now), ended_by: now - delay(hub, now) }
    };
    let context = CardContext {
        site: started.site.id.clone(),
        archive,
        statuses,
        segment: started.archive.segment,
        fragment: started.archive.fragment,
        role: CardRole::Site,
        scope: Box::new(scope),
    };
    workers.spawn_graceful("cameras' cards", |worker| async move {
        let (mut filler, stop) = (CardFiller::new(context), worker.stop_token());
        loop {
            let config = changes.borrow_and_update().clone();
            filler.set_cameras(&config.cameras);
            tokio::select! {
                Ok(()) = changes.changed() => {}
                () = stop.cancelled() => break,
            }
        }
        filler.stop().await;
    })
}

#[derive(Clone, Copy)]
enum Hub {
    None,
    Disconnected,
    ConnectedSince(UnixMicros),
}

/// How long ago a gap must have ended.
fn delay(hub: Hub, now: UnixMicros) -> Duration {
    match hub {
        Hub::None => CARD_DELAY,
        Hub::ConnectedSince(since) if now.since(since) >= HUB_DELAY => HUB_DELAY,
        Hub::ConnectedSince(_) | Hub::Disconnected => HUB_WAIT_MAX,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gap_waits_until_the_hub_has_had_its_say_but_not_for_ever() {
        let now = UnixMicros(1_700_000_000_000_000);
        let connected = |seconds| Hub::ConnectedSince(now - Duration::from_secs(seconds));
        let delays = [Hub::None, Hub::Disconnected, connected(1), connected(30)].map(|hub| delay(hub, now));
        assert_eq!(delays, [CARD_DELAY, HUB_WAIT_MAX, HUB_WAIT_MAX, HUB_DELAY]);
    }
}
