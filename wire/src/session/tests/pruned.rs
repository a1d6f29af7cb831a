//! A site that has pruned entries, and vaults that lack them.

use rand::RngExt;
use rand::seq::IteratorRandom;

use super::directed::segment;
use super::vault_model::VaultModel;
use super::world::{Faults, NO_FAULTS, World};
use crate::session::hub::VaultView;
use crate::{LedgerId, RangeSet, SegmentNumber, Seq};

/// Eight acknowledged segments in each of two ledgers. The first has pruned all but 2 and 7. Also returns the vault as it was after
/// four segments.
fn pruned_site() -> (World, LedgerId, VaultModel) {
    let mut world = World::new(5, NO_FAULTS);
    world.connect();
    let mut earlier = VaultModel::default();
    for count in 1..=8 {
        (0..2).for_each(|stream| segment(&mut world, stream));
        world.settle();
        if count == 4 {
            earlier = world.vault.clone();
        }
    }
    world.cut();
    let ledger = world.site.ledger_of(0);
    world.site.ledgers.get_mut(&ledger).unwrap().pruned = RangeSet::from_iter([0..2, 3..7]);
    (world, ledger, earlier)
}

fn reconnect(world: &mut World) {
    world.cut();
    world.connect();
    world.settle();
}

/// The chains are equal, and the vault has all footage that the site hasn't pruned.
fn check_reconciled(world: &World) {
    for (id, ledger) in &world.site.ledgers {
        let next = ledger.entries.len() as u64;
        assert_eq!(world.vault.ledger(id), (Seq(next), *ledger.heads.last().unwrap()), "chain of {id}");
        assert!(world.vault.gone(id).difference(&ledger.pruned).is_empty(), "gone of {id}");
        for seq in RangeSet::from(0..next).difference(&ledger.pruned).values() {
            assert!(ledger.acked.contains(seq) && world.vault.held(id).contains(seq), "{id} {seq}");
            if let Some(segment) = ledger.entries[seq as usize].segment() {
                let number = SegmentNumber(segment.number);
                assert_eq!(world.vault.files[&(id.clone(), number)], ledger.segments[&number].concat());
            }
        }
    }
    let link = world.link.as_ref().unwrap();
    assert_eq!((link.site.unacked(), link.quarantined.len()), (0, 0));
}

#[test]
fn a_vault_that_is_up_to_date_notices_nothing() {
    let (mut world, ledger, _) = pruned_site();
    reconnect(&mut world);
    assert_eq!(world.link.as_ref().unwrap().entries_sent, 0);
    assert_eq!(world.vault.held(&ledger), RangeSet::from(0..8));
    check_reconciled(&world);
}

#[test]
fn an_empty_vault_gets_the_remaining_entries_and_acknowledges_all() {
    let (mut world, ledger, _) = pruned_site();
    world.vault = VaultModel::default();
    reconnect(&mut world);
    check_reconciled(&world);
    assert_eq!(world.link.as_ref().unwrap().entries_sent, 2 + 8);
    assert_eq!(world.vault.held(&ledger), RangeSet::from_iter([2..3, 7..8]));
    assert_eq!(world.site.ledgers[&ledger].acked, RangeSet::from(0..8));
}

#[test]
fn a_vault_that_ends_within_a_pruned_range_keeps_its_footage_and_goes_on() {
    let (mut world, ledger, earlier) = pruned_site();
    world.vault = earlier;
    reconnect(&mut world);
    check_reconciled(&world);
    assert_eq!(world.vault.held(&ledger), RangeSet::from_iter([0..4, 7..8]));
}

fn prune_something(world: &mut World) {
    let Some((id, ledger)) = world.site.ledgers.iter_mut().choose(&mut world.random) else { return };
    let Some(acked) = ledger.acked.iter().choose(&mut world.random) else { return };
    let first = world.random.random_range(acked.clone());
    let seqs = RangeSet::from(first..world.random.random_range(first..acked.end) + 1);
    ledger.pruned = ledger.pruned.union(&seqs);
    if let Some(link) = &mut world.link {
        link.site.gone(id, &seqs);
    }
}

#[test]
fn replication_converges_despite_pruning_and_vaults_that_are_wiped_or_set_back() {
    let mut skipped = 0;
    for seed in 0..200 {
        eprintln!("seed {seed}");
        let mut world = World::new(seed, Faults { cut: 5, restart: 2, ..NO_FAULTS });
        let mut backup = VaultModel::default();
        for _ in 0..3000 {
            world.step();
            if world.chance(10) {
                prune_something(&mut world);
            }
            if world.chance(1) {
                backup = world.vault.clone();
            }
            if world.chance(1) {
                world.cut();
                world.vault = backup.clone();
            }
        }
        reconnect(&mut world);
        check_reconciled(&world);
        skipped += world.vault.ledgers.values().map(|ledger| ledger.gone.len()).sum::<u64>();
    }
    assert!(skipped > 100, "only {skipped} entries were pruned and missing");
}
