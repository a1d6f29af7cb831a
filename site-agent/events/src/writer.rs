//! Enters the records of one detector into a ledger.

use std::collections::VecDeque;
use std::sync::Arc;

use api::events::{EventRecord, EventSource};
use archive::{Archive, ArchiveChange};
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use wire::proto::entry::Kind;
use wire::{LedgerId, UnixMicros, clock};

use crate::tracker::{Now, Observation, Tracker};

/// While so many records wait for the disk, no event begins, and open ones get their records later.
const WAITING_RECORDS_MAX: usize = 512;

/// Dropping it ends what is open, like [`EventWriter::close`], but nobody waits for that.
pub struct EventWriter {
    shared: Arc<Shared>,
    /// Its sender is dropped when everything is committed.
    finished: watch::Receiver<()>,
}

struct Shared {
    state: Mutex<State>,
    wake: Notify,
}

struct State {
    tracker: Tracker,
    waiting: VecDeque<EventRecord>,
    is_closed: bool,
    write_error: Option<String>,
}

impl EventWriter {
    /// Must be called inside a tokio runtime.
    pub fn new(archive: Archive, ledger: LedgerId, source: EventSource) -> Self {
        let tracker = Tracker::new(source, clock::seed());
        let state = State { tracker, waiting: VecDeque::new(), is_closed: false, write_error: None };
        let shared = Arc::new(Shared { state: Mutex::new(state), wake: Notify::new() });
        let (running, finished) = watch::channel(());
        let task = shared.clone();
        tokio::spawn(async move {
            task.write(&archive, &ledger).await;
            drop((archive, running));
        });
        Self { shared, finished }
    }

    /// Never blocks. The error names a limit, or what is wrong with the observation.
    pub fn observe(&self, observation: Observation) -> Result<(), String> {
        let mut state = self.shared.state.lock();
        let is_new = !observation.key.as_ref().is_some_and(|key| state.tracker.is_open(key));
        if state.is_closed {
            return Err("the recording has ended".to_owned());
        }
        if is_new && state.waiting.len() >= WAITING_RECORDS_MAX {
            return Err(format!("{WAITING_RECORDS_MAX} records are waiting for the disk"));
        }
        let records = state.tracker.observe(observation, now())?;
        if !records.is_empty() {
            state.waiting.extend(records);
            self.shared.wake.notify_one();
        }
        Ok(())
    }

    /// As [`Tracker::follow_standby`].
    pub fn follow_standby(&self, from: UnixMicros) {
        self.shared.state.lock().tracker.follow_standby(from);
    }

    /// As in [`api::events::DetectorStatus`].
    pub fn tamper(&self) -> Option<String> {
        self.shared.state.lock().tracker.tamper()
    }

    /// Why the latest record was lost, if it was.
    pub fn write_error(&self) -> Option<String> {
        self.shared.state.lock().write_error.clone()
    }

    /// Ends what is open, and waits until it is committed.
    pub async fn close(&self) {
        self.shared.close();
        let _ = self.finished.clone().changed().await;
    }
}

impl Drop for EventWriter {
    fn drop(&mut self) {
        self.shared.close();
    }
}

impl Shared {
    fn close(&self) {
        let mut state = self.state.lock();
        let records = state.tracker.end_all(now());
        state.waiting.extend(records);
        state.is_closed = true;
        self.wake.notify_one();
    }

    async fn write(&self, archive: &Archive, ledger: &LedgerId) {
        loop {
            let (record, is_closed, next_tick) = {
                let mut state = self.state.lock();
                if state.waiting.is_empty() {
                    state.waiting = state.tracker.tick(now()).into();
                }
                (state.waiting.pop_front(), state.is_closed, state.tracker.next_tick())
            };
            match (record, next_tick) {
                (Some(record), _) => self.append(archive, ledger, &record).await,
                (None, _) if is_closed => return,
                (None, Some(at)) => drop(tokio::time::timeout_at(at.into(), self.wake.notified()).await),
                (None, None) => self.wake.notified().await,
            }
        }
    }

    async fn append(&self, archive: &Archive, ledger: &LedgerId, record: &EventRecord) {
        let kind = Kind::Event(record.to_entry());
        let change = ArchiveChange::Append { ledger: ledger.clone(), at: clock::wall(), kind, file: None };
        let error = archive.submit(change).await.err().map(|error| error.to_string());
        let mut state = self.state.lock();
        if let (Some(error), None) = (&error, &state.write_error) {
            tracing::error!(stream = %ledger.stream, source = %record.source, error, "can't write an event to disk");
        }
        state.write_error = error;
    }
}

pub fn now() -> Now {
    Now { wall: clock::wall(), instant: clock::now() }
}
