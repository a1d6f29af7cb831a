//! Passes each event of the archive to the sessions of its site only. If every session read all events, the cost would grow with
//! the square of the number of sites.

use std::collections::BTreeMap;
use std::sync::Arc;

use archive::{ArchiveEvent, ArchiveReader};
use parking_lot::Mutex;
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::mpsc;
use wire::SiteId;

/// Events that wait for one subscriber.
const QUEUED_MAX: usize = 4096;

/// Takes the place of events that were dropped. It is received after all of them have happened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct MissedEvents;

type Delivery = Result<ArchiveEvent, MissedEvents>;

/// Clones share the subscribers.
#[derive(Clone, Debug, Default)]
pub struct SiteEvents(Arc<Mutex<BTreeMap<SiteId, Vec<mpsc::Sender<Delivery>>>>>);

impl SiteEvents {
    /// All later events about the site's ledgers or about disks, and possibly some from just before.
    pub(super) fn subscribe(&self, site: &SiteId) -> mpsc::Receiver<Delivery> {
        let (sender, receiver) = mpsc::channel(QUEUED_MAX);
        let mut sites = self.0.lock();
        let subscribers = sites.entry(site.clone()).or_default();
        subscribers.retain(|subscriber| !subscriber.is_closed());
        subscribers.push(sender);
        receiver
    }

    /// Passes on the events from the time of this call, until the archive is closed.
    pub(super) fn pass_on(&self, archive: &ArchiveReader) -> impl Future<Output = ()> + use<> {
        let (this, archive, mut events) = (self.clone(), archive.clone(), archive.events());
        async move {
            loop {
                match events.recv().await {
                    Ok(event) => this.route(&archive, event),
                    Err(RecvError::Lagged(_)) => this.tell_all(&Err(MissedEvents)),
                    Err(RecvError::Closed) => return,
                }
            }
        }
    }

    fn route(&self, archive: &ArchiveReader, event: ArchiveEvent) {
        let ledger = match &event {
            ArchiveEvent::DiskChanged { .. } => return self.tell_all(&Ok(event)),
            ArchiveEvent::Opened(ledger)
            | ArchiveEvent::Forwarded(ledger)
            | ArchiveEvent::Appended { ledger, .. }
            | ArchiveEvent::Damaged { ledger, .. }
            | ArchiveEvent::Freed { ledger, .. }
            | ArchiveEvent::Stored { ledger, .. } => ledger,
        };
        let Some(site) = archive.ledger(ledger).and_then(|record| record.site().ok()) else { return };
        for subscriber in self.0.lock().get(&site).into_iter().flatten() {
            deliver(subscriber, Ok(event.clone()));
        }
    }

    fn tell_all(&self, delivery: &Delivery) {
        self.0.lock().values().flatten().for_each(|subscriber| deliver(subscriber, delivery.clone()));
    }
}

/// Only [`MissedEvents`] takes a queue's last place, so a full queue always ends with it.
fn deliver(subscriber: &mpsc::Sender<Delivery>, delivery: Delivery) {
    let _ = subscriber.try_send(if subscriber.capacity() > 1 { delivery } else { Err(MissedEvents) }); // full or closed
}

#[cfg(test)]
mod tests {
    use archive::Archive;
    use archive::fixtures::{ledger, open_ledger, site};

    use super::*;

    #[tokio::test]
    async fn a_session_gets_the_events_of_its_site_and_of_disks_only() {
        let dir = tempfile::tempdir().unwrap();
        let (archive, events) = (Archive::open(dir.path()).unwrap(), SiteEvents::default());
        let passing = events.pass_on(&archive);
        let (mut own, mut other) =
            (events.subscribe(&site()), events.subscribe(&SiteId::new("other").unwrap()));
        let writing = archive.clone();
        tokio::task::spawn_blocking(move || open_ledger(&writing, &ledger(1))).await.unwrap();
        tokio::select! {
            () = passing => panic!("the archive is open"),
            event = own.recv() => assert!(matches!(event, Some(Ok(ArchiveEvent::Opened(_)))), "{event:?}"),
        }
        events.route(&archive, ArchiveEvent::DiskChanged { back: true });
        for subscriber in [&mut own, &mut other] {
            assert!(matches!(subscriber.try_recv(), Ok(Ok(ArchiveEvent::DiskChanged { back: true }))));
        }
    }

    #[test]
    fn a_slow_session_learns_last_that_it_has_missed_events() {
        let events = SiteEvents::default();
        let mut slow = events.subscribe(&site());
        let flood =
            || (0..2 * QUEUED_MAX).for_each(|_| events.tell_all(&Ok(ArchiveEvent::Opened(ledger(1)))));
        flood();
        (0..10).for_each(|_| assert!(slow.try_recv().unwrap().is_ok()));
        flood();
        let received: Vec<_> = std::iter::from_fn(|| slow.try_recv().ok()).collect();
        assert_eq!(received.len(), QUEUED_MAX);
        assert!(matches!(received.last(), Some(Err(MissedEvents))));
    }
}
