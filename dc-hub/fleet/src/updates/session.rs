//! The stream to one site that this node keeps. The site answers each order before it gets the next.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use anyhow::{Context, ensure};
use api::updates::DownloadProgress;
use decide::control::updates::{SiteOutcome, SiteResult, UpdateCommand, UpdateId, UpdateRecord, UpdateSpec};
use quinn::Connection;
use tokio::sync::SemaphorePermit;
use tokio::time::{sleep, timeout};
use wire::proto::{OfferedPackage, UpdateOffer, UpdateOrder, UpdateReport};
use wire::update_stream::{PIECE_BYTES_MAX, PRIORITY, REPORT_BYTES_MAX, STREAM_MARK};
use wire::{SiteId, frame};

use super::Updates;
use super::steps::{self, Step};
use super::view::Activity;

const PAUSE: Duration = Duration::from_secs(1);
const RETRY_PAUSE: Duration = Duration::from_secs(3);
/// For a piece on a slow line, or for a slow machine to check the whole package.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(120);
/// A site that waits for a place is asked again after this long.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(10);

/// The site counts as connected while this exists.
struct Session<'a> {
    updates: &'a Updates,
    site: &'a SiteId,
    connection: &'a Connection,
    /// Among the sites that download from this node.
    place: Option<SemaphorePermit<'a>>,
}

impl Drop for Session<'_> {
    fn drop(&mut self) {
        let mut sessions = self.updates.sessions.lock();
        if sessions.get(self.site).is_some_and(|(connection, _)| *connection == self.connection.stable_id()) {
            sessions.remove(self.site);
        }
    }
}

impl Updates {
    /// Never returns: replication goes on whatever fails here.
    pub async fn serve_session(
        self: Arc<Self>,
        site: SiteId,
        connection: Connection,
        takes_updates: bool,
    ) -> anyhow::Result<()> {
        let mut session = Session { updates: &self, site: &site, connection: &connection, place: None };
        self.sessions.lock().insert(site.clone(), (connection.stable_id(), Activity::default()));
        let mut changes = self.changed.subscribe();
        loop {
            let current = self.log.state().updates().of_site(&site).map(|(id, _)| id);
            let Some(id) = current else {
                let _ = changes.changed().await; // never fails: the sender exists
                continue;
            };
            let served =
                if takes_updates { session.give_orders().await } else { session.pass_over(id).await };
            session.place = None;
            if let Err(error) = served {
                let why = wire::text::format_error_chain(&*error);
                tracing::debug!(%site, why, "can't go on with an update yet");
                session.show(id, why, None);
                sleep(RETRY_PAUSE).await;
            }
        }
    }
}

impl Session<'_> {
    fn show(&self, update: UpdateId, detail: String, download: Option<DownloadProgress>) {
        let mut sessions = self.updates.sessions.lock();
        if let Some((_, activity)) =
            sessions.get_mut(self.site).filter(|(id, _)| *id == self.connection.stable_id())
        {
            *activity = Activity { update, detail, download };
        }
    }

    async fn pass_over(&self, id: UpdateId) -> anyhow::Result<()> {
        let detail =
            "its agent takes no updates from the hub; install the package at the site once".to_owned();
        self.conclude(id, SiteResult { outcome: SiteOutcome::TooOld, detail }).await
    }

    async fn conclude(&self, id: UpdateId, result: SiteResult) -> anyhow::Result<()> {
        let (site, SiteResult { outcome, detail }) = (self.site.clone(), result.clone());
        self.updates.tell(UpdateCommand::Conclude { id, site, result }).await?;
        tracing::info!(site = %self.site, update = id, ?outcome, detail, "an update has ended for a site");
        Ok(())
    }

    /// Returns once no update has anything left for the site.
    async fn give_orders(&mut self) -> anyhow::Result<()> {
        let (mut send, receive) = self.connection.open_bi().await?;
        send.set_priority(PRIORITY)?;
        send.write_all(&[STREAM_MARK]).await?;
        let mut reader = frame::Reader::new(receive, REPORT_BYTES_MAX);
        let (mut offered, mut order) = (None, UpdateOrder::default());
        loop {
            let current =
                self.updates.log.state().updates().of_site(self.site).map(|(id, one)| (id, one.clone()));
            let Some((id, update)) = current else {
                return Ok(
                    frame::write(&mut send, &UpdateOrder { discard: true, ..UpdateOrder::default() }).await?
                );
            };
            if offered.replace(id) != Some(id) {
                order = UpdateOrder { offer: Some(offer(&update.spec)), ..UpdateOrder::default() };
            }
            let exchange = async {
                frame::write(&mut send, &order).await?;
                reader.next::<UpdateReport>().await
            };
            let report = timeout(ANSWER_TIMEOUT, exchange).await.context("the site doesn't answer")??;
            order = self.follow(id, &update, &report.context("the site has closed the stream")?).await?;
        }
    }

    /// Returns the next order.
    async fn follow(
        &mut self,
        id: UpdateId,
        update: &UpdateRecord,
        report: &UpdateReport,
    ) -> anyhow::Result<UpdateOrder> {
        let state = self.updates.log.state();
        let awaits_cameras =
            state.site(self.site).is_some_and(|site| site.is_taken_over() && site.fails_back_by_itself());
        let (step, site) = (steps::next(update, self.site, report, awaits_cameras), self.site.clone());
        if step != Step::SendPiece {
            self.place = None;
        }
        match step {
            Step::SendPiece => return self.piece(id, &update.spec, report).await,
            Step::Wait => {
                self.show(id, steps::detail(report), None);
                sleep(PAUSE).await;
            }
            Step::AwaitCameras => {
                self.show(id, "installed; its cameras are returning from the standby".to_owned(), None);
                sleep(PAUSE).await;
            }
            Step::AskForTurn => self.ask_for_turn(id).await?,
            Step::Install if self.hindrance(id).is_none() => {
                self.show(id, String::new(), None);
                return Ok(UpdateOrder { install: true, ..UpdateOrder::default() });
            }
            Step::Install | Step::ReturnTurn => {
                self.updates.tell(UpdateCommand::ReturnTurn { id, site }).await?;
                // Or a site that keeps changing its mind could fill the log.
                sleep(RETRY_PAUSE).await;
            }
            Step::Stop => {
                self.updates.tell(UpdateCommand::Stop { id, site, why: steps::detail(report) }).await?
            }
            Step::Conclude(result) => self.conclude(id, result).await?,
        }
        Ok(UpdateOrder::default())
    }

    fn hindrance(&self, id: UpdateId) -> Option<String> {
        let state = self.updates.log.state();
        match state.updates().get(id).ok().filter(|update| update.is_running()) {
            Some(update) => state.update_hindrance(update, self.site).map(|why| why.to_string()),
            None => Some("the update has ended".to_owned()),
        }
    }

    async fn ask_for_turn(&self, id: UpdateId) -> anyhow::Result<()> {
        let alone = self.updates.proposing.lock().await;
        let Some(why) = self.hindrance(id) else {
            return Ok(self.updates.tell(UpdateCommand::GiveTurn { id, site: self.site.clone() }).await?);
        };
        drop(alone);
        self.show(id, why, None);
        sleep(PAUSE).await;
        Ok(())
    }

    /// An empty order if the site has to wait for a place.
    async fn piece(
        &mut self,
        id: UpdateId,
        spec: &UpdateSpec,
        report: &UpdateReport,
    ) -> anyhow::Result<UpdateOrder> {
        let updates = self.updates;
        let package = spec.packages.iter().find(|package| package.architecture == report.architecture);
        let package = package.context("the site asks for a package that the update doesn't have")?;
        ensure!(report.received < package.bytes && report.wanted > 0, "the site asks for nothing");
        updates.packages.obtain(&package.sha256).await?;
        if self.place.is_none() {
            self.show(id, "other sites are downloading from its keeper".to_owned(), None);
            let Ok(place) = timeout(QUEUE_TIMEOUT, updates.downloads.acquire()).await else {
                return Ok(UpdateOrder::default());
            };
            self.place = Some(place?);
        }
        let progress = DownloadProgress { received_bytes: report.received, total_bytes: package.bytes };
        self.show(id, String::new(), Some(progress));
        let data =
            updates.packages.read(&package.sha256, report.received, report.wanted.min(PIECE_BYTES_MAX));
        let data = data.await.context("read the package")?;
        ensure!(!data.is_empty(), "the package on its keeper is too short");
        // A site that asks for single bytes must not get more answers for that.
        let cost = data.len().max(16 << 10) as f64;
        loop {
            let taken = updates.line.lock().overdraw(wire::clock::now(), cost);
            let Err(wait) = taken else { break };
            sleep(wait).await;
        }
        updates.sent_bytes.fetch_add(data.len() as u64, Relaxed);
        Ok(UpdateOrder { offset: report.received, data, ..UpdateOrder::default() })
    }
}

fn offer(spec: &UpdateSpec) -> UpdateOffer {
    let packages = (spec.packages.iter())
        .map(|package| OfferedPackage { signature: package.signature.clone(), bytes: package.bytes });
    UpdateOffer { request: spec.asked.0.unsigned_abs(), packages: packages.collect() }
}
