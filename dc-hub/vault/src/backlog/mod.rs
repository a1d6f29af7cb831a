//! Writes backlog straight into its segment's file, since its entry says where each part belongs.
//!
//! A part in such a file isn't durable, and nobody is told of it. Soon the segment is either committed, or its parts
//! move to the journal: when they arrive slowly, when the session ends, and after any failure. From there on it is an
//! unfinished segment like any other.

mod file;

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use archive::ArchiveError;
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::task::JoinSet;
use wire::{LedgerId, SegmentNumber};

use crate::journal::NewJournalPart;
use crate::vault::{Vault, VaultError};
use file::IncomingFile;

/// Segments of one session that arrive or wait for their commit. The next one waits, which slows down its sender.
const SEGMENTS_MAX: usize = 32;
/// A segment's parts move to the journal when none has arrived for this long...
const STALLED_AFTER: Duration = Duration::from_secs(2);
/// ...and this long after the first. It limits what a crash of the hub makes a site send again.
const UNSYNCED_MAX: Duration = Duration::from_secs(5);
/// About so much of a file is in memory while it moves to the journal.
const MOVED_BYTES: usize = 4 << 20;

/// Parts of a segment that have become durable. If the whole segment is in the archive now, only its last part is named.
#[derive(Debug)]
pub struct DurableParts {
    pub ledger: LedgerId,
    pub segment: SegmentNumber,
    pub parts: Vec<u32>,
}

/// After an error, parts that were taken are lost. The session has to end, so that the site sends them again.
pub type BacklogOutcome = Result<DurableParts, VaultError>;

type SegmentName = (LedgerId, SegmentNumber);
type Arriving = Mutex<BTreeMap<SegmentName, mpsc::UnboundedSender<Arrival>>>;

struct Arrival {
    part: NewJournalPart,
    /// Dropped if the part wasn't written.
    written: oneshot::Sender<()>,
}

/// The backlog of one session. Dropping it moves the parts of incomplete segments to the journal.
pub struct Backlog {
    vault: Vault,
    /// Each queue has at most one part for each caller of [`Backlog::take`].
    arriving: Arc<Arriving>,
    places: Arc<Semaphore>,
    outcomes: mpsc::Sender<BacklogOutcome>,
    turn: Arc<dyn Send + Sync>,
}

impl Backlog {
    /// `turn` is dropped once this is, and all that it has taken is durable.
    pub fn new(vault: Vault, turn: impl Send + Sync + 'static) -> (Self, mpsc::Receiver<BacklogOutcome>) {
        let (outcomes, received) = mpsc::channel(SEGMENTS_MAX);
        let places = Arc::new(Semaphore::new(SEGMENTS_MAX));
        (Self { vault, arriving: Arc::default(), places, outcomes, turn: Arc::new(turn) }, received)
    }

    /// Writes a part into its segment's file; an outcome follows. Returns `false` if the caller has to store it in the journal.
    pub async fn take(&self, part: &NewJournalPart) -> bool {
        if self.vault.journal().contains(&part.ledger, part.segment) {
            return false;
        }
        let _admission = self.vault.admit_part(part).await;
        let name = (part.ledger.clone(), part.segment);
        let known = self.arriving.lock().get(&name).cloned();
        let queue = match known {
            Some(queue) => queue,
            None => {
                let Ok(place) = self.places.clone().acquire_owned().await else { return false };
                let mut arriving = self.arriving.lock();
                arriving.entry(name.clone()).or_insert_with(|| self.begin(name, place)).clone()
            }
        };
        let (written, is_written) = oneshot::channel();
        let _ = queue.send(Arrival { part: part.clone(), written }); // if its task has ended, `written` is dropped
        drop(queue);
        is_written.await.is_ok()
    }

    /// Call it whenever a part was stored in the journal. The segment can only be completed there.
    pub fn note_journaled(&self, ledger: &LedgerId, segment: SegmentNumber) {
        self.arriving.lock().remove(&(ledger.clone(), segment));
    }

    fn begin(&self, name: SegmentName, place: OwnedSemaphorePermit) -> mpsc::UnboundedSender<Arrival> {
        let (queue, arrivals) = mpsc::unbounded_channel();
        let (vault, outcomes, turn) = (self.vault.clone(), self.outcomes.clone(), self.turn.clone());
        let arriving = Arc::downgrade(&self.arriving);
        tokio::spawn(async move {
            let outcome = receive(&vault, arrivals).await;
            if let Some(arriving) = Weak::upgrade(&arriving) {
                arriving.lock().remove(&name);
            }
            if let Err(error) = &outcome {
                tracing::warn!(
                    ledger = %name.0, segment = %name.1, %error,
                    "can't keep the received parts of a segment; the site will send them again"
                );
            }
            if let Some(outcome) = outcome.transpose() {
                let _ = outcomes.send(outcome).await; // the session may have ended
            }
            drop((vault, place, turn));
        });
        queue
    }
}

/// Receives one segment. `None` if no part of it was taken.
async fn receive(
    vault: &Vault,
    mut arrivals: mpsc::UnboundedReceiver<Arrival>,
) -> Result<Option<DurableParts>, VaultError> {
    let Some(first) = arrivals.recv().await else { return Ok(None) };
    let (shared, part) = (vault.clone(), first.part.clone());
    // The journal's way deals with whatever is wrong, and reports it.
    let Ok(Some(mut file)) = vault.work_on_file(move || IncomingFile::create(&shared, &part)).await? else {
        return Ok(None);
    };
    let (began, mut next) = (wire::clock::now(), Some(first));
    while let Some(Arrival { part, written }) = next.take() {
        let is_written;
        (is_written, file) = vault.work_on_file(move || (file.write(&part).unwrap_or(false), file)).await?;
        if !is_written {
            break;
        }
        let _ = written.send(()); // the session may have ended
        if !file.is_complete() {
            let patience = STALLED_AFTER.min(UNSYNCED_MAX.saturating_sub(began.elapsed()));
            next = tokio::time::timeout(patience, arrivals.recv()).await.ok().flatten();
        }
    }
    drop(arrivals);
    let (ledger, segment) = (file.ledger.clone(), file.number);
    if file.matches_entry() {
        let parts = file.parts().next_back().into_iter().collect();
        let Some(refused) = commit(vault, file).await? else {
            return Ok(Some(DurableParts { ledger, segment, parts }));
        };
        file = refused;
    }
    let parts: Vec<_> = file.parts().collect();
    move_to_journal(vault, file).await?;
    Ok((!parts.is_empty()).then_some(DurableParts { ledger, segment, parts }))
}

/// Returns the file if the archive can't take it, and it is still intact.
async fn commit(vault: &Vault, mut file: IncomingFile) -> Result<Option<IncomingFile>, ArchiveError> {
    let _alone = vault.lock_segment(&file.ledger, file.number).await;
    // Another sender may have been faster.
    if vault.archive().has_enough_of(&file.ledger, file.seq) {
        return vault.work_on_file(move || drop(file)).await.map(|()| None);
    }
    let Err(error) = vault.commit_file(&file.ledger, file.seq, &file.path).await else {
        file.committed();
        return Ok(None);
    };
    tracing::debug!(
        ledger = %file.ledger, segment = %file.number, %error,
        "can't commit a segment: moving its parts to the journal"
    );
    vault.work_on_file(move || file.verify_again().map(|()| Some(file))).await?
}

/// The quota isn't asked again: the parts count towards it already.
async fn move_to_journal(vault: &Vault, mut file: IncomingFile) -> Result<(), VaultError> {
    let _turn = vault.moving_to_journal.acquire().await;
    loop {
        let parts;
        (parts, file) = vault.work_on_file(move || (file.take_parts(MOVED_BYTES), file)).await?;
        let mut appending = JoinSet::new();
        for part in parts? {
            let vault = vault.clone();
            appending.spawn(async move { vault.append_admitted(&part, false).await });
        }
        if appending.is_empty() {
            return Ok(vault.work_on_file(move || drop(file)).await?);
        }
        while let Some(appended) = appending.join_next().await {
            appended.map_err(|_| ArchiveError::Closed)??;
        }
    }
}

#[cfg(test)]
mod tests;
