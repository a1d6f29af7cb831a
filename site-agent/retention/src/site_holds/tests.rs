use proptest::prelude::*;

use super::*;

const HUB: &str = "hub.example.test:7443";

fn site() -> SiteId {
    SiteId::new("shop-1").unwrap()
}

fn hold(id: u64) -> proto::Hold {
    proto::Hold {
        id,
        from_us: 10,
        to_us: 20,
        until_us: 1000 + id as i64,
        reason: "theft".into(),
        ..Default::default()
    }
}

fn update(generation: u64, revision: u64, ids: &[u64]) -> proto::Holds {
    proto::Holds { generation, salt: 7, revision, holds: ids.iter().copied().map(hold).collect() }
}

/// A run: what it keeps, and what retention obeys of it (by the ids that are in the ends).
fn run(dir: &Path, hub: &str) -> (SiteHolds, Arc<Holds>) {
    let enforced = Arc::<Holds>::default();
    (SiteHolds::load(dir, &site(), hub, enforced.clone()), enforced)
}

fn ids(enforced: &Holds) -> Vec<i64> {
    let mut ids: Vec<_> = enforced.now().iter().map(|hold| hold.until.0 - 1000).collect();
    ids.sort_unstable();
    ids
}

#[test]
fn confirmed_holds_survive_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let (kept, enforced) = run(dir.path(), HUB);
    assert_eq!((kept.confirmed_digest(), ids(&enforced)), (None, vec![]));
    assert!(kept.apply_update(&update(1, 5, &[4, 5])).unwrap());
    assert_eq!(kept.confirmed_digest(), Some(Digest::of(&update(1, 5, &[4, 5]))));
    assert_eq!(ids(&enforced), [4, 5]);
    let (kept, enforced) = run(dir.path(), HUB);
    assert_eq!(kept.confirmed_digest(), Some(Digest::of(&update(1, 5, &[4, 5]))));
    assert_eq!(ids(&enforced), [4, 5]);
}

#[test]
fn stale_updates_lift_no_holds_and_newer_ones_do() {
    let dir = tempfile::tempdir().unwrap();
    let (kept, enforced) = run(dir.path(), HUB);
    kept.apply_update(&update(1, 5, &[4, 5])).unwrap();
    assert!(!kept.apply_update(&update(1, 4, &[4])).unwrap());
    assert!(!kept.apply_update(&update(1, 5, &[4, 5])).unwrap());
    assert_eq!(ids(&enforced), [4, 5]);
    assert!(kept.apply_update(&update(1, 6, &[5])).unwrap());
    assert_eq!(ids(&enforced), [5]);
}

#[test]
fn a_hub_restored_from_a_backup_or_another_hub_ends_no_hold() {
    let dir = tempfile::tempdir().unwrap();
    let (kept, enforced) = run(dir.path(), HUB);
    kept.apply_update(&update(1, 9, &[4, 9])).unwrap();
    kept.apply_update(&update(2, 4, &[4])).unwrap();
    assert_eq!(
        kept.confirmed_digest(),
        Some(Digest::of(&update(2, 4, &[4]))),
        "what it was told, and no more"
    );
    assert_eq!(ids(&enforced), [4, 9], "9 was placed after the backup");
    kept.apply_update(&update(2, 5, &[])).unwrap();
    assert_eq!(ids(&enforced), [9], "4 was lifted");
    let (kept, enforced) = run(dir.path(), "elsewhere.example.test:7443");
    assert_eq!((kept.confirmed_digest(), ids(&enforced)), (None, vec![9]));
    kept.apply_update(&update(0, 1, &[1])).unwrap();
    assert_eq!(ids(&enforced), [1, 9]);
}

#[test]
fn holds_that_cannot_be_saved_are_enforced_but_not_confirmed() {
    let dir = tempfile::tempdir().unwrap();
    let (kept, enforced) = run(dir.path(), HUB);
    kept.apply_update(&update(1, 5, &[5])).unwrap();
    // A folder in its place, with something in it: neither replaced nor deleted.
    std::fs::create_dir_all(dir.path().join("holds.json.new/full")).unwrap();
    assert!(kept.apply_update(&update(1, 6, &[5, 6])).is_err());
    assert_eq!((kept.confirmed_digest(), ids(&enforced)), (None, vec![5, 6]));
    assert!(kept.status().trouble.is_some());
    std::fs::remove_dir_all(dir.path().join("holds.json.new")).unwrap();
    assert!(kept.apply_update(&update(1, 6, &[5, 6])).unwrap(), "told again");
    assert_eq!(kept.confirmed_digest(), Some(Digest::of(&update(1, 6, &[5, 6]))));
}

#[test]
fn an_unreadable_file_holds_everything_until_the_hub_resends() {
    let dir = tempfile::tempdir().unwrap();
    let (kept, _) = run(dir.path(), HUB);
    kept.apply_update(&update(1, 5, &[5])).unwrap();
    let file = dir.path().join(FILE);
    let whole = std::fs::read(&file).unwrap();
    std::fs::write(&file, &whole[..whole.len() / 2]).unwrap();
    // And still so at the next start: it was not replaced by one that says nothing.
    for _ in 0..2 {
        let (kept, enforced) = run(dir.path(), HUB);
        assert!(
            enforced.is_unknown() && kept.confirmed_digest().is_none() && kept.status().trouble.is_some()
        );
    }
    let (kept, enforced) = run(dir.path(), HUB);
    kept.apply_update(&update(1, 5, &[5])).unwrap();
    assert_eq!((ids(&enforced), enforced.is_unknown()), (vec![5], false));
    assert!(kept.status().trouble.is_none());
}

#[test]
fn an_update_with_too_many_holds_is_rejected_entirely() {
    let dir = tempfile::tempdir().unwrap();
    let (kept, enforced) = run(dir.path(), HUB);
    kept.apply_update(&update(1, 5, &[5])).unwrap();
    let many: Vec<u64> = (0..33).collect();
    assert!(kept.apply_update(&update(1, 6, &many)).is_err());
    assert_eq!((kept.confirmed_digest(), ids(&enforced)), (Some(Digest::of(&update(1, 5, &[5]))), vec![5]));
}

proptest! {
    /// Tellings in any order, with restarts between: what is confirmed is the newest, and what any history asked for is
    /// obeyed unless the same history took it back.
    #[test]
    fn the_newest_update_wins_and_holds_of_other_generations_are_kept(
        tellings in proptest::collection::vec((0u64..3, 1u64..12, any::<bool>()), 1..20),
    ) {
        let dir = tempfile::tempdir().unwrap();
        let (mut kept, mut enforced) = run(dir.path(), HUB);
        // Of each history: its newest telling that was taken. A telling of revision r names r and r + 100 * generation.
        let mut newest: Option<(u64, u64)> = None;
        let mut left: std::collections::BTreeSet<u64> = Default::default();
        let of = |generation: u64, revision: u64| [revision + 100 * generation, 1000 + generation];
        for (generation, revision, restart) in tellings {
            let ids_told = of(generation, revision);
            kept.apply_update(&update(generation, revision, &ids_told)).unwrap();
            if newest.is_none_or(|newest| (generation, revision) > newest) {
                if let Some(before) = newest.filter(|newest| newest.0 != generation) {
                    left.extend(of(before.0, before.1));
                }
                newest = Some((generation, revision));
            }
            if restart {
                (kept, enforced) = run(dir.path(), HUB);
            }
            let (generation, revision) = newest.unwrap();
            let now = of(generation, revision);
            prop_assert_eq!(kept.confirmed_digest(), Some(Digest::of(&update(generation, revision, &now))));
            let expected: std::collections::BTreeSet<i64> = left.iter().chain(&now).map(|id| *id as i64).collect();
            prop_assert_eq!(ids(&enforced), expected.into_iter().collect::<Vec<_>>());
        }
    }
}
