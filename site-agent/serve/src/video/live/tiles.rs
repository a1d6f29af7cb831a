//! Gets a camera's live picture from whichever hub node has it.

use std::sync::Arc;
use std::time::Duration;

use playback::live::tile::{self, Subscription, TileMessage};
use tokio::sync::mpsc;

use super::outage::DaemonOutages;
use crate::context::app::ApiState;

/// How soon a tile follows its site to another node, and tries again after a failure.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The picture that this node has, until the receiver is dropped.
pub(crate) fn own(shared: &Arc<ApiState>, camera: Subscription) -> mpsc::Receiver<TileMessage> {
    tile::spawn(shared.live_footage(), DaemonOutages(shared.clone()), shared.transcoders.clone(), camera)
}

/// Each change of the node begins a new stream of the tile.
pub(super) fn of_any_node(shared: &Arc<ApiState>, camera: Subscription) -> mpsc::Receiver<TileMessage> {
    let Some(nodes) = shared.other_nodes.clone() else { return own(shared, camera) };
    let (shared, (viewer, messages)) = (shared.clone(), mpsc::channel(1));
    let follow = |viewer: mpsc::Sender<TileMessage>| async move {
        let mut checks = tokio::time::interval(CHECK_INTERVAL);
        checks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            let node = nodes.live_node(&camera.site);
            let mut source = match &node {
                Some(node) => nodes.tile(node, camera.clone()),
                None => own(&shared, camera.clone()),
            };
            let mut is_open = true;
            loop {
                tokio::select! {
                    message = source.recv(), if is_open => match message {
                        Some(message) => drop(viewer.send(message).await),
                        None => is_open = false,
                    },
                    _ = checks.tick() => if !is_open || nodes.live_node(&camera.site) != node { break },
                    () = viewer.closed() => return,
                }
            }
        }
    };
    tokio::spawn(follow(viewer));
    messages
}
