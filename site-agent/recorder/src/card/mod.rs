//! Fills the gaps of a recording from the camera's memory card. `docs/design/cards.md` has the reasons.
//!
//! | module | content |
//! |---|---|
//! | [`client`] | searches a card, compares clocks, and replays a period |
//! | `inspection` | what a camera says about its card |
//! | `plan` | which time is fetched next (pure) |
//! | `retries` | when to try again, and when to give up (pure) |
//! | `fetch` | replays one piece into memory, within limits, and tells a hole from a broken card |
//! | `place` | at which time its frames belong, and whether the card can be believed (pure) |
//! | `ledger` | reads gaps and their surroundings from the archive, and writes the card's ledger |
//! | `live_watch` | whether the live recording is well |
//! | `camera` | one camera's task |
//!
//! Nothing is stored but ledger entries, so a new run continues where the last one ended.

mod camera;
pub mod client;
mod context;
mod fetch;
mod inspection;
mod ledger;
mod live_watch;
mod place;
mod plan;
mod retries;

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::settings::Camera;
use live_watch::Devices;

pub use context::{CardContext, CardRole};
pub use plan::Scope;

/// Watches the cards of one site's cameras, and fills the gaps of their first streams.
pub struct CardFiller {
    context: Arc<CardContext>,
    cameras: BTreeMap<String, Watched>,
    devices: Arc<Devices>,
    tasks: JoinSet<()>,
}

struct Watched {
    settings: watch::Sender<Camera>,
    _stop: DropGuard,
}

impl CardFiller {
    pub fn new(context: CardContext) -> Self {
        Self {
            context: Arc::new(context),
            cameras: BTreeMap::new(),
            devices: Arc::default(),
            tasks: JoinSet::new(),
        }
    }

    /// Works for exactly those of these cameras that have `card` set.
    pub fn set_cameras<'a>(&mut self, cameras: impl IntoIterator<Item = &'a Camera>) {
        let cameras: Vec<_> = cameras.into_iter().collect();
        self.devices.set(&cameras);
        let mut before = std::mem::take(&mut self.cameras);
        for camera in cameras.into_iter().filter(|camera| camera.card) {
            let Some(main) = camera.streams.first() else { continue };
            let is_same_stream = |known: &Watched| {
                known.settings.borrow().streams.first().is_some_and(|old| old.id == main.id)
            };
            let watched = before.remove(&camera.id).filter(is_same_stream).unwrap_or_else(|| {
                let ((settings, changes), stop) = (watch::channel(camera.clone()), CancellationToken::new());
                let (context, devices) = (self.context.clone(), self.devices.clone());
                self.tasks.spawn(camera::run(context, devices, main.id.clone(), changes, stop.clone()));
                Watched { settings, _stop: stop.drop_guard() }
            });
            if *watched.settings.borrow() != *camera {
                watched.settings.send_replace(camera.clone());
            }
            self.cameras.insert(camera.id.clone(), watched);
        }
        while self.tasks.try_join_next().is_some() {}
    }

    /// Breaks off replays. Its ledgers have ended when this returns.
    pub async fn stop(mut self) {
        self.cameras.clear();
        while self.tasks.join_next().await.is_some() {}
    }
}
