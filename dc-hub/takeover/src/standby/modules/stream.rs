//! The module stream to one site: reads its reports, and hands back the states that were continued here.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Context, ensure};
use decide::SiteId;
use modules::ModuleState;
use modules::sharing::{BATCH_BYTES, MESSAGE_BYTES_MAX, STREAM_MARK, STREAM_PRIORITY, StateOutbox};
use prost::Message;
use recorder::settings::defaults::CAMERAS_MAX;
use wire::id::check_slug;
use wire::token_bucket::TokenBucket;
use wire::{UnixMicros, clock, frame, proto};

use super::shared::{StandbyModules, is_named};

/// Reports are read no faster. An agent sends less than half as much.
const READ_BYTES_PER_S: u32 = 256 << 10;
/// What a report counts as at least: 128 a second are read.
const REPORT_BYTES_MIN: usize = 2 << 10;
const ITEMS_MAX: usize = 16 << 10;
/// How long a state waits for the configuration that names it, which comes on another stream.
const CONFIGURATION_WAIT: Duration = Duration::from_secs(2);

struct SiteStream<'a> {
    modules: &'a StandbyModules,
    site: &'a SiteId,
    outbox: StateOutbox,
    /// Without its states.
    last: proto::ModuleAnswer,
    /// The cameras whose final states were sent: when their modules began, and the number of the answer.
    handed_back: BTreeMap<String, (UnixMicros, u64)>,
    has_waited: bool,
}

impl StandbyModules {
    /// Serves a site until its connection ends. `standby` names the node with authority.
    pub async fn serve(
        &self,
        site: &SiteId,
        connection: &quinn::Connection,
        standby: impl Fn() -> String,
    ) -> anyhow::Result<()> {
        let (mut send, receive) = connection.open_bi().await?;
        send.set_priority(STREAM_PRIORITY)?;
        send.write_all(&[STREAM_MARK]).await?;
        let mut reader = frame::Reader::new(receive, MESSAGE_BYTES_MAX);
        let mut changed = self.with_site(site, |known| known.changed.subscribe());
        let mut budget =
            TokenBucket::full(clock::now(), READ_BYTES_PER_S, Duration::from_secs(1) / READ_BYTES_PER_S);
        let (outbox, last, handed_back) =
            (StateOutbox::new(clock::now()), Default::default(), BTreeMap::new());
        let mut stream = SiteStream { modules: self, site, outbox, last, handed_back, has_waited: false };
        loop {
            tokio::select! {
                report = reader.next::<proto::ModuleReport>() => {
                    let Some(report) = report.context("read a report")? else { return Ok(()) };
                    let bytes = report.encoded_len().max(REPORT_BYTES_MIN) as f64;
                    stream.handle_report(report).await?;
                    while let Err(wait) = budget.overdraw(clock::now(), bytes) {
                        tokio::time::sleep(wait).await;
                    }
                }
                // Never fails: the sender exists.
                _ = changed.changed(), if stream.last.number > 0 => {}
            }
            if let Some(answer) = stream.answer(standby()) {
                frame::write(&mut send, &answer).await.context("send an answer")?;
            }
        }
    }
}

impl SiteStream<'_> {
    async fn handle_report(&mut self, report: proto::ModuleReport) -> anyhow::Result<()> {
        let are_cameras =
            report.cameras.len() <= CAMERAS_MAX && report.cameras.iter().all(|id| check_slug(id).is_ok());
        ensure!(
            are_cameras && report.states.len() + report.kept.len() <= ITEMS_MAX,
            "a report is beyond the limits"
        );
        self.modules.with_site(self.site, |known| {
            known.turns.handle_report(clock::now(), report.cameras.into_iter().collect());
            for (camera, (since, _)) in
                self.handed_back.extract_if(.., |_, (_, number)| *number <= report.answer)
            {
                known.turns.settle(&camera, since);
            }
        });
        let read = |state| ModuleState::from_proto(self.site, state, clock::wall());
        if self.last.number == 0 {
            report.kept.into_iter().filter_map(read).for_each(|state| self.outbox.note(&state));
        }
        for state in Vec::from_iter(report.states.into_iter().filter_map(read)) {
            let configs = &self.modules.configs;
            let is_known = || configs.of(self.site).is_some_and(|config| is_named(&config, &state));
            if !is_known() && !std::mem::replace(&mut self.has_waited, true) {
                let mut changes = configs.changes();
                let _ = tokio::time::timeout(CONFIGURATION_WAIT, changes.wait_for(|_| is_known())).await;
            }
            if is_known() {
                self.outbox.note(&state);
            }
            self.modules.keep(state);
        }
        Ok(())
    }

    /// `None` if there is nothing new.
    fn answer(&mut self, standby: String) -> Option<proto::ModuleAnswer> {
        let (now, number) = (clock::now(), self.last.number + 1);
        let (mut running, mut owed) = self.modules.with_site(self.site, |known| {
            let owed = known.turns.owed().map(|(camera, since)| (camera.clone(), since));
            (BTreeSet::from_iter(known.turns.running().cloned()), BTreeMap::from_iter(owed))
        });
        // After the look at the turns, so that the states of a stopped module are its last.
        let mut kept = self.modules.host.states().of_site(self.site);
        self.handed_back.retain(|camera, _| owed.contains_key(camera));
        kept.retain(|state| {
            !running.contains(&state.camera) && !self.handed_back.contains_key(&state.camera)
        });
        owed.retain(|camera, _| !self.handed_back.contains_key(camera));
        let (mut states, mut bytes, mut watched_until_us) = (Vec::new(), 0, BTreeMap::new());
        for (camera, since) in owed {
            let own = Vec::from_iter(kept.extract_if(.., |state| state.camera == camera));
            if bytes >= BATCH_BYTES {
                running.insert(camera);
                continue;
            }
            // An older one is what the module began with, and the site may have come further.
            for state in own.iter().filter(|state| state.at >= since) {
                bytes += state.bytes_on_wire();
                self.outbox.note(state);
                states.push(proto::ModuleState { ran_since_us: since.0, ..state.to_proto() });
            }
            let until =
                self.modules.host.relief().watched_until(self.site, &camera).filter(|until| *until >= since);
            watched_until_us.extend(until.map(|until| (camera.clone(), until.0)));
            self.handed_back.insert(camera, (since, number));
        }
        let is_handing_back = self.handed_back.values().any(|(_, sent)| *sent == number);
        if !is_handing_back {
            states.extend(self.outbox.take(now, kept).iter().map(ModuleState::to_proto));
        }
        let running = Vec::from_iter(running);
        let is_same = number > 1 && (&running, &standby) == (&self.last.running, &self.last.standby);
        if is_same && states.is_empty() && !is_handing_back {
            return None;
        }
        self.last = proto::ModuleAnswer { number, running, standby, ..Default::default() };
        Some(proto::ModuleAnswer { states, watched_until_us, ..self.last.clone() })
    }
}
