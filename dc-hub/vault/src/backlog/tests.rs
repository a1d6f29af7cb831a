use archive::fixtures::{ledger, site};
use archive::verify::verify;
use tempfile::TempDir;
use wire::session::hub::AssemblyResult;
use wire::{OriginId, RangeSet, Seq, TimeRange};

use super::*;
use crate::fixtures::{agent, enter_segment, parts};
use crate::salvage::salvage_unfinished_segments;

const FIRST: SegmentNumber = SegmentNumber(0);

struct Session {
    vault: Vault,
    backlog: Backlog,
    outcomes: mpsc::Receiver<BacklogOutcome>,
    /// Fails once the turn is over.
    turn: oneshot::Receiver<()>,
    dir: TempDir,
}

/// The vault knows the entry of the first segment.
async fn session() -> Session {
    let dir = tempfile::tempdir().unwrap();
    let vault = Vault::open(dir.path(), 1 << 20).unwrap();
    enter_segment(&vault, 0).await;
    let (held, turn) = oneshot::channel();
    let (backlog, outcomes) = Backlog::new(vault.clone(), held);
    Session { vault, backlog, outcomes, turn, dir }
}

impl Session {
    async fn take_all(&self, parts: &[NewJournalPart]) {
        for part in parts {
            assert!(self.backlog.take(part).await, "part {}", part.part);
        }
    }

    async fn durable(&mut self) -> Vec<u32> {
        self.outcomes.recv().await.unwrap().unwrap().parts
    }

    fn incoming_files(&self) -> usize {
        std::fs::read_dir(self.dir.path().join("incoming")).unwrap().count()
    }
}

#[tokio::test]
async fn parts_in_any_order_become_a_segment_without_the_journal() {
    let (mut session, mut parts) = (session().await, parts(0));
    parts.swap(1, 3);
    parts.insert(2, parts[0].clone());
    session.take_all(&parts).await;
    assert_eq!(session.durable().await, [parts.last().unwrap().part]);
    assert!(session.vault.archive().is_present(&ledger(1), Seq(0)));
    assert_eq!((session.vault.unfinished_bytes(&site()), session.incoming_files()), (0, 0));
    let Session { vault, backlog, turn, dir, .. } = session;
    drop((vault, backlog));
    turn.await.unwrap_err();
    let report = verify(dir.path(), |_| {}).unwrap();
    assert!(report.ok && report.segments == 1 && report.orphans == 0, "{report:?}");
}

#[tokio::test]
async fn what_has_arrived_is_in_the_journal_before_the_next_session_and_can_be_salvaged() {
    let session = session().await;
    session.take_all(&parts(0)[..3]).await;
    let Session { vault, backlog, turn, dir, .. } = session;
    drop((vault, backlog));
    turn.await.unwrap_err();
    let vault = Vault::open(dir.path(), 1 << 20).unwrap();
    let tail = vault.journal().all().pop().unwrap();
    assert_eq!(
        (&tail.parts, tail.start, tail.end),
        (&RangeSet::from(0..3), parts(0)[1].start, parts(0)[2].end)
    );
    assert_eq!(salvage_unfinished_segments(&vault, &agent(), OriginId([2; 16])).await.unwrap(), 0);
    crate::salvage::salvage_abandoned_segment(&vault, &tail).await.unwrap();
    let found =
        vault.archive().query(&site(), &ledger(1).stream, TimeRange::new(tail.start, tail.end)).unwrap();
    let held = found.iter().filter(|stored| stored.present).filter_map(|stored| stored.entry.segment());
    assert_eq!(held.map(|segment| segment.fragments.len()).collect::<Vec<_>>(), [2]);
}

#[tokio::test]
async fn a_stalled_segment_moves_to_the_journal_and_is_completed_there() {
    let (mut session, parts) = (session().await, parts(0));
    session.take_all(&parts[..2]).await;
    assert_eq!(session.durable().await, [0, 1]);
    assert_eq!(session.vault.journal().parts(&ledger(1), FIRST), RangeSet::from(0..2));
    assert_eq!(session.incoming_files(), 0);
    for part in &parts[2..] {
        assert!(!session.backlog.take(part).await);
        session.vault.store_part(part).await.unwrap();
    }
    assert_eq!(session.vault.assemble_segment(&ledger(1), FIRST, Seq(0)).await, AssemblyResult::Held);
}

#[tokio::test]
async fn a_segment_with_wrong_bytes_is_not_held_and_can_be_sent_again() {
    let (mut session, mut wrong) = (session().await, parts(0));
    wrong[2].data = vec![7; wrong[2].data.len()].into();
    session.take_all(&wrong).await;
    assert_eq!(session.durable().await.len(), wrong.len());
    assert_eq!(session.vault.assemble_segment(&ledger(1), FIRST, Seq(0)).await, AssemblyResult::Mismatch);
    session.take_all(&parts(0)).await;
    session.durable().await;
    assert!(session.vault.archive().is_present(&ledger(1), Seq(0)));
}

#[tokio::test]
async fn parts_that_no_entry_describes_are_left_to_the_journal() {
    let session = session().await;
    let header = parts(0).remove(0);
    let shorter = NewJournalPart { data: header.data.slice(1..), ..header.clone() };
    for part in [parts(1).remove(0), shorter, NewJournalPart { part: u32::MAX, ..header }] {
        assert!(!session.backlog.take(&part).await);
    }
}

#[tokio::test]
async fn parts_in_a_file_count_towards_the_quota() {
    let (session, parts) = (session().await, parts(0));
    session.vault.set_site_quota(Some(session.vault.archive().used_by(&site()) + 1));
    session.take_all(&parts[..1]).await;
    assert!(session.vault.over_quota().is_empty());
    tokio::select! {
        biased;
        _ = session.backlog.take(&parts[1]) => panic!("the part was not held back"),
        () = std::future::ready(()) => assert!(session.vault.over_quota().contains_key(&site())),
    }
}

#[tokio::test]
async fn a_lost_file_ends_the_session() {
    let (mut session, parts) = (session().await, parts(0));
    session.take_all(&parts[..2]).await;
    std::fs::remove_dir_all(session.dir.path().join("incoming")).unwrap();
    assert!(!session.backlog.take(&parts[2]).await);
    assert!(session.outcomes.recv().await.unwrap().is_err());
    assert_eq!(session.vault.unfinished_bytes(&site()), 0);
}

#[tokio::test]
async fn no_more_segments_than_the_limit_are_in_files() {
    let session = session().await;
    for number in 1..=SEGMENTS_MAX as u64 {
        enter_segment(&session.vault, number).await;
    }
    for number in 0..=SEGMENTS_MAX as u64 {
        session.take_all(&parts(number)[..1]).await;
    }
    assert!(session.vault.journal().open_segments() > 0, "the last one waited until another had stalled");
}
