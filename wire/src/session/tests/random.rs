//! Seeded runs: anything may happen at any moment, and in the end both sides are equal.

use rand::RngExt;
use rand::seq::IteratorRandom;

use super::world::{Faults, NO_FAULTS, World};
use crate::policy::{PRIORITY, ReplicationMode, StreamPolicy};
use crate::session::hub::VaultView;

fn run(seed: u64, steps: u32, faults: Faults) -> World {
    let mut world = World::new(seed, faults);
    for _ in 0..steps {
        world.step();
    }
    world
}

/// A random run with a stream of each policy, fetch requests for entries known to the hub, and windows that open
/// and close.
fn run_with_policies(seed: u64, steps: u32, faults: Faults) -> World {
    let mut world = World::new(seed, faults);
    let streams = (0..).map(|at| format!("cam-{at}/main").parse().unwrap());
    world.site.policies = streams
        .zip(ReplicationMode::NAMES)
        .map(|(stream, (_, replicate))| (stream, StreamPolicy { replicate, priority: PRIORITY }))
        .collect();
    while world.site.streams.len() < ReplicationMode::NAMES.len() {
        world.site.add_stream();
    }
    for _ in 0..steps {
        world.step();
        if world.chance(10) {
            ask_for_something(&mut world);
        }
        if world.chance(5) {
            owe_something(&mut world);
        }
        let opens = world.random.random();
        if world.chance(5)
            && let Some(link) = &mut world.link
        {
            link.set_window(opens);
        }
    }
    world
}

/// A random run in which the hub gets a store, which takes some of the newest footage now and then.
fn run_with_store(seed: u64, steps: u32, faults: Faults) -> World {
    let mut world = World::new(seed, faults);
    for _ in 0..steps {
        world.vault.has_store |= world.chance(5);
        world.step();
        if world.chance(8)
            && let Some(ledger) = world.vault.ledgers.keys().choose(&mut world.random).cloned()
        {
            let from = world.random.random_range(0..=world.vault.ledger(&ledger).0.0);
            world.store(&ledger, from);
        }
    }
    world
}

/// A random run in which footage of running and ended ledgers becomes owed, and other footage is requested.
fn run_with_events(seed: u64, steps: u32, faults: Faults) -> World {
    let mut world = World::new(seed, faults);
    let policy = StreamPolicy { replicate: ReplicationMode::Events, priority: PRIORITY };
    world.site.policies = world.site.streams.iter().map(|stream| (stream.clone(), policy)).collect();
    for _ in 0..steps {
        world.step();
        if world.chance(10) {
            owe_something(&mut world);
        }
        if world.chance(3) {
            ask_for_something(&mut world);
        }
    }
    world
}

fn owe_something(world: &mut World) {
    let ledgers =
        world.site.ledgers.iter().filter(|(id, _)| world.site.replicate(id) == ReplicationMode::Events);
    let ledgers: Vec<_> = ledgers.map(|(id, ledger)| (id.clone(), ledger.entries.len() as u64)).collect();
    if let Some((ledger, next)) = ledgers.iter().filter(|(_, next)| *next > 0).choose(&mut world.random) {
        let from = world.random.random_range(0..*next);
        world.owe(ledger, from..(from + 2).min(*next));
    }
}

fn ask_for_something(world: &mut World) {
    let ledgers: Vec<_> = world.vault.ledgers.keys().cloned().collect();
    let Some(ledger) = ledgers.iter().choose(&mut world.random) else { return };
    let known = world.vault.ledger(ledger).0.0;
    if known > 0 {
        let from = world.random.random_range(0..known);
        let to = world.random.random_range(from..known) + 1;
        world.request_footage(ledger, from..to);
    }
}

/// Heals everything, and checks that both sides become equal.
fn heal(mut world: World, on_a_new_connection: bool) {
    let thrifty = world.faults.rot == 0 && world.faults.loss == 0;
    world.faults = NO_FAULTS;
    if on_a_new_connection || world.store_failed {
        world.cut();
    }
    if world.link.is_none() {
        world.connect();
    }
    world.link.as_mut().unwrap().set_window(true);
    world.settle();
    for stream in 0..world.site.streams.len() {
        let committed = world.site.commit_segment(stream);
        world.notify_session(committed);
    }
    world.settle();
    if world.vault.has_store {
        let site = &world.link.as_ref().unwrap().site;
        assert!(!site.has_backlog() && site.unreceived() == 0);
        world.store_all();
    }
    world.check_equal();
    if thrifty {
        world.check_no_needless_resends();
    }
}

fn seeds(count: u64, steps: u32, faults: Faults) {
    seeds_of(run, count, steps, faults);
}

fn seeds_of(of: fn(u64, u32, Faults) -> World, count: u64, steps: u32, faults: Faults) {
    for seed in 0..count {
        let run = std::panic::AssertUnwindSafe(|| heal(of(seed, steps, faults), seed % 2 == 0));
        if let Err(panic) = std::panic::catch_unwind(run) {
            eprintln!("failing seed: {seed} with {faults:?}");
            std::panic::resume_unwind(panic);
        }
    }
}

#[test]
fn replication_converges_without_faults() {
    seeds(200, 1500, NO_FAULTS);
}

#[test]
fn replication_converges_despite_disconnects() {
    seeds(400, 2000, Faults { cut: 10, ..NO_FAULTS });
}

#[test]
fn replication_converges_despite_frequent_disconnects() {
    seeds(200, 2000, Faults { cut: 60, ..NO_FAULTS });
}

#[test]
fn replication_converges_despite_site_restarts() {
    seeds(400, 2000, Faults { cut: 5, restart: 5, ..NO_FAULTS });
}

#[test]
fn replication_converges_despite_combined_faults() {
    seeds(400, 2000, Faults { cut: 8, restart: 4, rot: 30, store_fails: 30, ..NO_FAULTS });
}

#[test]
fn replication_converges_despite_vault_data_loss() {
    seeds(400, 2000, Faults { cut: 10, restart: 5, loss: 300, ..NO_FAULTS });
}

#[test]
fn with_a_store_nothing_is_sent_twice_or_acked_early() {
    seeds_of(run_with_store, 400, 2000, Faults { cut: 10, restart: 4, ..NO_FAULTS });
}

#[test]
fn with_a_store_replication_converges_despite_combined_faults() {
    seeds_of(run_with_store, 400, 2000, Faults { cut: 8, restart: 4, rot: 30, store_fails: 30, loss: 300 });
}

#[test]
fn what_is_owed_arrives_despite_disconnects_and_restarts() {
    seeds_of(run_with_events, 200, 2000, Faults { cut: 10, restart: 3, ..NO_FAULTS });
}

#[test]
fn what_is_owed_arrives_despite_combined_faults() {
    seeds_of(
        run_with_events,
        200,
        2000,
        Faults { cut: 8, restart: 4, rot: 30, store_fails: 30, ..NO_FAULTS },
    );
}

#[test]
fn mixed_policies_converge_without_faults() {
    seeds_of(run_with_policies, 400, 2000, NO_FAULTS);
}

#[test]
fn mixed_policies_converge_despite_disconnects() {
    seeds_of(run_with_policies, 400, 2000, Faults { cut: 10, restart: 3, ..NO_FAULTS });
}

#[test]
fn mixed_policies_converge_despite_combined_faults() {
    seeds_of(
        run_with_policies,
        400,
        2000,
        Faults { cut: 8, restart: 4, rot: 30, store_fails: 30, ..NO_FAULTS },
    );
}

#[test]
#[ignore = "long: a race may show in one seed of a thousand; ops/test.sh --long"]
fn mixed_policies_converge_for_many_more_seeds() {
    let combined = Faults { cut: 8, restart: 4, rot: 30, store_fails: 30, ..NO_FAULTS };
    for faults in [NO_FAULTS, Faults { cut: 10, restart: 3, ..NO_FAULTS }, combined] {
        seeds_of(run_with_policies, 5000, 2000, faults);
    }
}
