//! Commits posted events, each once.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use api::events::{
    EventId, EventRecord, EventSource, ImportedEvents, PostedEvent, RECORD_SECONDS_MAX, RefusedEvent,
    TypedEvent,
};
use archive::TombstoneDestination;
use archive::{Archive, ArchiveChange, ArchiveError};
use jiff::tz::TimeZone;
use parking_lot::Mutex;
use service::metrics::Encoder;
use wire::proto::entry::Kind;
use wire::shares::{SharedLimit, SharedRate};
use wire::{LedgerId, OriginId, SiteId, StreamId, TimeRange};

use super::request::{Posting, ids_beside};
use crate::http::error::{ApiError, ErrorKind};
use crate::http::work_queue::WorkQueue;

const SENDER_BURST: u64 = 300;
/// The posted records of one camera. Those of a minute must not hide its last segment from a timeline of release 0.5.0, which looks
/// back 512 entries. What one sender leaves is enough for the longest event.
const BURST: SharedLimit = SharedLimit::new("events", 370).for_one_caller(SENDER_BURST);
const INTERVAL: Duration = Duration::from_millis(500);
/// This is two of the longest journals, and no more than tills may post for one camera in 28 hours.
const IMPORTER_BURST: u64 = 200_000;
/// The imported records of one site.
const IMPORT_BURST: SharedLimit = SharedLimit::new("imported events", 250_000).for_one_caller(IMPORTER_BURST);
const IMPORT_INTERVAL: Duration = Duration::from_millis(100);
const IMPORTS_WAITING_MAX: usize = 32;
const WRITING_MAX: usize = 16;
const WAITING_MAX: usize = 1000;
const LOCKS: usize = 64;

/// Whose ledgers take the events.
pub enum IntakePlace {
    /// Those of the recorder's present run.
    Site { run: OriginId, zone: Box<dyn Fn() -> TimeZone + Send + Sync> },
    /// The vault's own, one for each camera and run of the node. Like those of salvaged footage, they reach the keeper, the
    /// store and the site, and no release takes them for a recorder's.
    Vault { is_witness: bool },
}

pub struct EventIntake {
    place: IntakePlace,
    /// Of a vault's ledgers, which have nothing but events.
    origin: OriginId,
    pub(super) queue: WorkQueue,
    /// Lets one request of an import run at a time, so that a till's event waits for no more than that.
    pub(super) imports: WorkQueue,
    /// By id. Held from the search for an earlier event until the commit.
    locks: [Mutex<()>; LOCKS],
    /// Held while a ledger is opened.
    opening: Mutex<()>,
    /// By camera. Unused ones aren't listed.
    quotas: Mutex<BTreeMap<(SiteId, String), SharedRate>>,
    /// The quotas of imports, by site. Unused ones aren't listed.
    import_quotas: Mutex<BTreeMap<SiteId, SharedRate>>,
    added: AtomicU64,
    repeated: AtomicU64,
    refused: AtomicU64,
}

/// An event, and whose it is.
pub(super) struct Submission {
    pub(super) site: SiteId,
    /// Of one camera, at least one, the preferred one first.
    pub(super) streams: Vec<StreamId>,
    pub(super) camera: String,
    /// That of the first event with its key.
    pub(super) id: EventId,
    pub(super) source: EventSource,
    pub(super) posting: Posting,
}

/// What the archive lacks of an event.
struct Addition {
    id: EventId,
    /// These are none if the archive has the whole event.
    records: Vec<EventRecord>,
    /// Whether an earlier request has sent the event.
    repeated: bool,
}

impl Submission {
    /// Looks for the event in the archive. The result holds for as long as the caller has the lock of its id.
    fn addition(&self, archive: &Archive) -> Result<Addition, ApiError> {
        let earlier = archive.typed_events_with_ids(&self.site, &self.camera, ids_beside(self.id))?;
        if let Some(event) = earlier.iter().find(|event| self.posting.difference(event).is_none()) {
            return Ok(Addition { id: event.id, records: Vec::new(), repeated: true });
        }
        match missing_records(archive, self, &earlier)? {
            Some((id, records)) => Ok(Addition { id, records, repeated: true }),
            None => {
                self.free_id(&earlier).map(|id| Addition { id, records: self.records(id), repeated: false })
            }
        }
    }

    fn records(&self, id: EventId) -> Vec<EventRecord> {
        let Posting { details, start, end, .. } = &self.posting;
        events::records_of(id, self.source.clone(), details.clone(), start.at, end.at)
    }

    /// `earlier` are other events with the same key. Only those of the same sender are a conflict.
    fn free_id(&self, earlier: &[TypedEvent]) -> Result<EventId, ApiError> {
        let conflict =
            |why| ApiError::new(ErrorKind::Conflict, format!("{why}; give each event a key of its own"));
        let own = earlier.iter().find(|event| event.source == self.source);
        if let Some((start, member)) = own.and_then(|own| Some((&own.start, self.posting.difference(own)?))) {
            let why = format!(
                "this Idempotency-Key was used for the event of {start}, which has another `{member}`"
            );
            return Err(conflict(why));
        }
        let id = if earlier.is_empty() { Some(self.id) } else { self.posting.id_beside(self.id, earlier) };
        id.ok_or_else(|| conflict("too many senders have used this Idempotency-Key".to_owned()))
    }
}

impl EventIntake {
    pub fn new(place: IntakePlace) -> Arc<Self> {
        Arc::new(Self {
            place,
            origin: archive::random_origin_id(),
            queue: WorkQueue::new("posted events", WRITING_MAX, WAITING_MAX),
            imports: WorkQueue::new("imports of events", 1, IMPORTS_WAITING_MAX),
            locks: std::array::from_fn(|_| Mutex::default()),
            opening: Mutex::default(),
            quotas: Mutex::default(),
            import_quotas: Mutex::default(),
            added: AtomicU64::default(),
            repeated: AtomicU64::default(),
            refused: AtomicU64::default(),
        })
    }

    pub fn encode_metrics(&self, metrics: &mut Encoder) {
        let outcomes = [("added", &self.added), ("repeated", &self.repeated), ("refused", &self.refused)];
        metrics
            .counter(
                "holdfast_posted_events",
                "Events that were posted here, by whether they were added, repeated or refused.",
            )
            .values(outcomes.map(|(outcome, count)| ([("outcome", outcome)], count.load(Ordering::Relaxed))));
    }

    pub(super) fn count(&self, outcome: &Result<PostedEvent, ApiError>) {
        let counter = match outcome {
            Ok(posted) if posted.repeated => &self.repeated,
            Ok(_) => &self.added,
            Err(_) => &self.refused,
        };
        counter.fetch_add(1, Ordering::Relaxed);
    }

    /// For an event whose body wasn't read.
    pub(crate) fn count_refused(&self) {
        self.refused.fetch_add(1, Ordering::Relaxed);
    }

    /// `None` at a hub.
    pub(super) fn own_zone(&self) -> Option<TimeZone> {
        match &self.place {
            IntakePlace::Site { zone, .. } => Some(zone()),
            IntakePlace::Vault { .. } => None,
        }
    }

    /// Blocks until the event is durable.
    pub(super) fn commit(&self, archive: &Archive, new: &Submission) -> Result<PostedEvent, ApiError> {
        let Submission { site, camera, id, .. } = new;
        let _only_one = self.locks[id.0 as usize % LOCKS].lock();
        let Addition { id, records, repeated } = new.addition(archive)?;
        if !records.is_empty() {
            self.charge(new, records.len())?;
            self.append(archive, new, &records)?;
        }
        let event = archive.typed_event(site, camera, id)?;
        let event = event
            .ok_or_else(|| ApiError::internal("the event was written, but the index doesn't have it"))?;
        Ok(PostedEvent { event, repeated, warnings: new.posting.warnings.clone() })
    }

    /// Commits the events of an import together, and blocks until they are durable. They are of one camera and sender, and have
    /// different ids. An error in the list stands for an event that couldn't be read.
    pub(super) fn commit_all(
        &self,
        archive: &Archive,
        events: Vec<Result<Submission, ApiError>>,
    ) -> Result<ImportedEvents, ApiError> {
        let _all: Vec<_> = self.locks.iter().map(Mutex::lock).collect();
        let mut imported = ImportedEvents::default();
        let mut records = Vec::new();
        let mut any_taken = None;
        for (index, new) in events.into_iter().enumerate() {
            match new.and_then(|new| Ok((new.addition(archive)?, new))) {
                Ok((addition, new)) => {
                    imported.added += usize::from(!addition.repeated);
                    imported.repeated += usize::from(addition.repeated);
                    records.extend(addition.records);
                    any_taken = Some(new);
                }
                Err(error) if matches!(error.kind(), ErrorKind::InvalidRequest | ErrorKind::Conflict) => {
                    imported.refused.push(RefusedEvent { index, detail: error.to_string() });
                }
                Err(error) => return Err(error),
            }
        }
        if let Some(new) = any_taken.filter(|_| !records.is_empty()) {
            self.charge_import(&new, records.len())?;
            self.append(archive, &new, &records)?;
        }
        self.added.fetch_add(imported.added as u64, Ordering::Relaxed);
        self.repeated.fetch_add(imported.repeated as u64, Ordering::Relaxed);
        self.refused.fetch_add(imported.refused.len() as u64, Ordering::Relaxed);
        Ok(imported)
    }

    /// Writes records into the ledger of a submission's camera, and blocks until they are durable.
    fn append(&self, archive: &Archive, new: &Submission, records: &[EventRecord]) -> Result<(), ApiError> {
        let ledger = self.ledger(archive, new)?;
        let at = wire::clock::wall();
        let append = |record: &EventRecord| ArchiveChange::Append {
            ledger: ledger.clone(),
            at,
            kind: Kind::Event(record.to_entry()),
            file: None,
        };
        for done in archive.submit_all_blocking(records.iter().map(append).collect()) {
            done.map_err(not_written)?;
        }
        Ok(())
    }

    fn charge_import(&self, new: &Submission, records: usize) -> Result<(), ApiError> {
        let mut quotas = self.import_quotas.lock();
        let now = wire::clock::now();
        quotas.retain(|_, quota| !quota.is_unused(now));
        let quota = quotas.entry(new.site.clone());
        let quota = quota.or_insert_with(|| SharedRate::new(now, IMPORT_BURST, IMPORT_INTERVAL));
        quota.take(now, &new.source.to_string(), records as u32).map_err(|_| {
            let rate = IMPORT_INTERVAL.as_secs_f64().recip();
            let detail = format!(
                "site {} takes up to {IMPORTER_BURST} imported events of one sender at once, and then {rate} a second, which its \
                 senders share; send these again later",
                new.site
            );
            ApiError::new(ErrorKind::TooManyRequests, detail)
        })
    }

    fn charge(&self, new: &Submission, records: usize) -> Result<(), ApiError> {
        let (mut quotas, now) = (self.quotas.lock(), wire::clock::now());
        quotas.retain(|_, quota| !quota.is_unused(now));
        let quota = quotas.entry((new.site.clone(), new.camera.clone()));
        let quota = quota.or_insert_with(|| SharedRate::new(now, BURST, INTERVAL));
        quota.take(now, &new.source.to_string(), records as u32).map_err(|_| {
            let (camera, rate) = (&new.camera, INTERVAL.as_secs_f64().recip());
            let detail = format!("camera {camera} takes up to {SENDER_BURST} events of one sender at once, and then {rate} a second, which its senders share; send this one again later");
            ApiError::new(ErrorKind::TooManyRequests, detail)
        })
    }

    fn ledger(
        &self,
        archive: &Archive,
        Submission { site, streams, camera, .. }: &Submission,
    ) -> Result<LedgerId, ApiError> {
        let ledger = match self.place {
            IntakePlace::Site { run, .. } => {
                let mut ledgers =
                    streams.iter().map(|stream| LedgerId { origin: run, stream: stream.clone() });
                ledgers.find(|ledger| archive.ledger(ledger).is_some_and(|record| !record.ended))
            }
            IntakePlace::Vault { is_witness: true } => {
                let detail = format!(
                    "this node is a witness and keeps no events, and it can't reach a node that keeps {site}"
                );
                return Err(ApiError::new(ErrorKind::NodeDown, detail));
            }
            IntakePlace::Vault { is_witness: false } => {
                let _only_one = self.opening.lock();
                let open = |stream| {
                    TombstoneDestination::Vault(self.origin).ledger(
                        archive,
                        site,
                        stream,
                        wire::clock::wall(),
                    )
                };
                streams.first().map(open).transpose().map_err(not_written)?
            }
        };
        ledger.ok_or_else(|| {
            ApiError::new(ErrorKind::Busy, format!("camera {camera} is just being set up; try again"))
        })
    }
}

/// A crash can leave only the first records of a long event. Returns the id of such an event, and the rest.
fn missing_records(
    archive: &Archive,
    new: &Submission,
    earlier: &[TypedEvent],
) -> archive::Result<Option<(EventId, Vec<EventRecord>)>> {
    for event in earlier.iter().filter(|event| new.posting.difference(event) == Some("end")) {
        let mut records = new.records(event.id);
        if let Some(first) = records.iter().position(|record| record.from_us == event.end_us)
            && is_cut_short(archive, new, event)?
        {
            return Ok(Some((event.id, records.split_off(first))));
        }
    }
    Ok(None)
}

/// Whether the event's last record announces another.
fn is_cut_short(archive: &Archive, new: &Submission, event: &TypedEvent) -> archive::Result<bool> {
    let (id, end) = (event.id, event.end_us);
    let mut entries = Vec::new();
    for stream in &new.streams {
        entries.extend(archive.query(
            &new.site,
            stream,
            TimeRange::new(end - Duration::from_secs(RECORD_SECONDS_MAX as u64), end),
        )?);
    }
    let mut records = entries.iter().filter_map(|found| match found.entry.kind()? {
        Kind::Event(event) => EventRecord::from_entry(event),
        _ => None,
    });
    Ok(records.any(|record| record.id == id && record.to_us == end && record.open))
}

/// The sender should keep the event, and try again.
fn not_written(error: ArchiveError) -> ApiError {
    let is_passing =
        matches!(error, ArchiveError::Poisoned(_) | ArchiveError::Closed | ArchiveError::Ended(_));
    match is_passing || error.is_out_of_space() {
        true => ApiError::new(ErrorKind::Busy, format!("the event wasn't stored: {error}")),
        false => error.into(),
    }
}

#[cfg(test)]
mod tests {
    use wire::UnixMicros;

    use super::*;
    use crate::intake::request::Arrival;

    fn alarm(id: u64, seconds: u64) -> Submission {
        let body = format!(r#"{{"kind": "alarm", "start": 1699990000, "end": "+{seconds}s"}}"#);
        let arrival = Arrival { at: UnixMicros(1_700_000_000_000_000), zone: None };
        Submission {
            site: SiteId::new("shop-1").unwrap(),
            streams: vec![StreamId::new("door", "main").unwrap()],
            camera: "door".to_owned(),
            id: EventId(id << 32),
            source: EventSource::Api("panel".to_owned()),
            posting: Posting::read(body.as_bytes(), &arrival).unwrap(),
        }
    }

    fn vault() -> (tempfile::TempDir, Archive, Arc<EventIntake>) {
        let dir = tempfile::tempdir().unwrap();
        let archive = Archive::open(dir.path()).unwrap();
        (dir, archive, EventIntake::new(IntakePlace::Vault { is_witness: false }))
    }

    #[test]
    fn the_events_of_a_camera_share_one_ledger_that_is_no_recorder_s() {
        let (_dir, archive, intake) = vault();
        let repeated = [1, 2, 1, 3].map(|id| intake.commit(&archive, &alarm(id, 1)).unwrap().repeated);
        assert_eq!(repeated, [false, false, true, false]);
        let is_run =
            |record: &archive::LedgerRecord| record.is_recorded_by_site() || record.is_recorded_by_standby();
        assert_eq!(archive.map_ledgers(|_, record| Some((record.next, is_run(record)))), [(3, false)]);
        let witness = EventIntake::new(IntakePlace::Vault { is_witness: true });
        assert_eq!(witness.commit(&archive, &alarm(4, 1)).unwrap_err().kind(), ErrorKind::NodeDown);
    }

    #[test]
    fn an_import_beyond_the_quota_of_its_site_stores_nothing_and_leaves_posting_alone() {
        let (_dir, archive, intake) = vault();
        intake.charge_import(&alarm(1, 1), IMPORTER_BURST as usize).unwrap();
        let hours = (1..=100).map(|id| Ok(alarm(id, 3600))).collect();
        assert_eq!(intake.commit_all(&archive, hours).unwrap_err().kind(), ErrorKind::TooManyRequests);
        assert!(!intake.commit(&archive, &alarm(1, 1)).unwrap().repeated);
        let elsewhere = Submission { site: SiteId::new("shop-2").unwrap(), ..alarm(1, 1) };
        assert_eq!(intake.commit_all(&archive, vec![Ok(elsewhere)]).unwrap().added, 1);
    }

    #[test]
    fn a_repeat_completes_an_event_that_a_crash_has_cut_short_but_makes_no_other_longer() {
        let (_dir, archive, intake) = vault();
        let cut = alarm(1, 150);
        let Posting { details, start, end, .. } = cut.posting.clone();
        let first = events::records_of(cut.id, cut.source.clone(), details, start.at, end.at).remove(0);
        let (ledger, kind) = (intake.ledger(&archive, &cut).unwrap(), Kind::Event(first.to_entry()));
        archive.submit_blocking(ArchiveChange::Append { ledger, at: end.at, kind, file: None }).unwrap();
        assert_eq!(intake.commit(&archive, &cut).unwrap().event.end_us, end.at);

        intake.commit(&archive, &alarm(2, 60)).unwrap();
        assert_eq!(intake.commit(&archive, &alarm(2, 150)).unwrap_err().kind(), ErrorKind::Conflict);
    }
}
