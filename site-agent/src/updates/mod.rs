//! Downloads the packages that the hub offers, and hands them to the installer. The hub is trusted with nothing but the timing.
//!
//! | module | content |
//! |---|---|
//! | `download` | answers the hub's orders |
//! | `spool` | the files of a download |

mod download;
mod spool;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use parking_lot::Mutex;
use quinn::{RecvStream, SendStream};
use sender::SenderContext;
use service::workers::Workers;
use tokio::sync::watch;
use update::{Off, Places};
use wire::dial::PathIndex;
use wire::proto::{UpdateOrder, UpdateReadiness};
use wire::update_stream::ORDER_BYTES_MAX;
use wire::{clock, frame};

use crate::config::RunningConfig;
use download::{Conditions, Download};

/// A key counts as soon as it is pinned. This is only how soon the hub shows that.
const READINESS_INTERVAL: Duration = Duration::from_secs(5);
/// The most that a download leaves free on its disk.
const RESERVE_BYTES_MAX: u64 = 500_000_000;

/// Clones share the download.
#[derive(Clone)]
pub struct Updates {
    config: RunningConfig,
    download: Arc<Mutex<Download>>,
    readiness: watch::Receiver<UpdateReadiness>,
}

/// [`Updates`] over the connection of one session.
#[derive(Clone)]
pub(crate) struct UpdateLink {
    pub(crate) updates: Updates,
    pub(crate) session: Arc<SenderContext>,
}

impl Updates {
    pub(crate) fn start(places: Places, config: RunningConfig, workers: &Workers) -> Self {
        let (changes, readiness) = watch::channel(readiness_of(&places));
        let download = Arc::new(Mutex::new(Download::new(places.clone())));
        let state = (places, download.clone(), changes);
        workers.keep_running("updates from the hub", state, |(places, download, changes), worker| {
            Box::pin(async move {
                loop {
                    worker.rest(READINESS_INTERVAL).await;
                    let places = places.clone();
                    let download = download.clone();
                    let look = move || {
                        download.lock().discard_if_abandoned(clock::now());
                        readiness_of(&places)
                    };
                    changes.send_replace(worker.blocking(look).await);
                }
            })
        });
        Self { config, download, readiness }
    }

    /// For heartbeats, which must not wait for a disk.
    pub(crate) fn readiness(&self) -> watch::Receiver<UpdateReadiness> {
        self.readiness.clone()
    }
}

fn readiness_of(places: &Places) -> UpdateReadiness {
    match download::ready(places) {
        Ok(_) => UpdateReadiness::Ready,
        Err(Off::NoKey | Off::BadKeys(_)) => UpdateReadiness::NoKey,
        Err(Off::NoInstaller) => UpdateReadiness::NotPackaged,
    }
}

impl UpdateLink {
    /// Serves a stream that the keeper has opened, after its first byte.
    pub(crate) async fn serve(&self, mut send: SendStream, receive: RecvStream) -> anyhow::Result<()> {
        // The reports are short, and would never get through behind the backlog of a thin line.
        send.set_priority(sender::priority::CONTROL)?;
        let (mut reader, mut offer) = (frame::Reader::new(receive, ORDER_BYTES_MAX), None);
        while let Some(mut order) = reader.next::<UpdateOrder>().await? {
            offer = order.offer.take().or(offer);
            let (download, conditions) = (self.updates.download.clone(), self.conditions());
            if order.discard {
                return Ok(tokio::task::spawn_blocking(move || download.lock().discard()).await?);
            }
            let (offer, began) = (offer.clone().context("an order without an offer")?, clock::now());
            let due = conditions.rate.map_or(0.0, |rate| order.data.len() as f64 / rate);
            let answer = move || download.lock().answer(&offer, &order, conditions, began);
            let report = tokio::task::spawn_blocking(answer).await?;
            // The hub sends nothing before it has the answer, so waiting here is what keeps the limit.
            if report.wanted > 0 {
                let due = Duration::try_from_secs_f64(due).unwrap_or_default();
                tokio::time::sleep(due.saturating_sub(clock::since(began))).await;
            }
            frame::write(&mut send, &report).await?;
        }
        Ok(())
    }

    fn conditions(&self) -> Conditions {
        let config = self.updates.config.now();
        let limits = [self.session.backlog_rate(), config.archive.restore_rate_max.map(|bits| bits / 8.0)];
        Conditions {
            is_on_first_line: self.session.path == PathIndex(0),
            rate: limits.into_iter().flatten().reduce(f64::min),
            // A full archive deletes old footage to keep its low mark free, and goes on recording with half of that.
            reserve_bytes: (config.archive.marks.low / 2).min(RESERVE_BYTES_MAX),
        }
    }
}
