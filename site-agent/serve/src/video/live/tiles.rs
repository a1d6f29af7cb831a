//! Gets a camera's live picture from whichever hub node has it.

use std::sync::Arc;

use playback::live::tile::{self, Subscription, TileMessage};
use tokio::sync::mpsc;

use crate::context::app::ApiState;
use crate::context::other_nodes::{LiveNode, SiteFollower};
use crate::viewing::outage::DaemonOutages;

/// The picture that this node has, until the receiver is dropped.
pub(crate) fn own(shared: &Arc<ApiState>, camera: Subscription) -> mpsc::Receiver<TileMessage> {
    tile::spawn(shared.live_footage(), DaemonOutages(shared.clone()), shared.transcoders.clone(), camera)
}

/// Each change of the node begins a new stream of the tile.
pub(super) fn of_any_node(shared: &Arc<ApiState>, camera: Subscription) -> mpsc::Receiver<TileMessage> {
    if shared.other_nodes.is_none() {
        return own(shared, camera);
    }
    let (shared, (viewer, messages)) = (shared.clone(), mpsc::channel(1));
    tokio::spawn(async move {
        let mut follower = SiteFollower::new(shared.other_nodes.clone(), camera.site.clone());
        let open = |node: Option<LiveNode<'_>>| match node {
            Some(LiveNode { nodes, name }) => nodes.tile(name, camera.clone()),
            None => own(&shared, camera.clone()),
        };
        loop {
            tokio::select! {
                message = follower.next(&open) => drop(viewer.send(message).await),
                () = viewer.closed() => return,
            }
        }
    });
    messages
}
