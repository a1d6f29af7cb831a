//! A hub of three nodes with an object store, in a world of its own.
//!
//! The daemons' own code is both sessions, the ranges of [`archive::LedgerRecord`], the control state, the watch over keepers, the
//! clock guard and the plan of expiry. A node's index changes atomically here: the main world covers disks and commits.
//!
//! | module | holds |
//! |---|---|
//! | `site`, `index`, `bucket` | what is durable at a site, at a node and in the store |
//! | `event`, `world` | everything together, and what can happen |
//! | `uplink`, `downlink` | the two ends of a session |
//! | `jobs` | uploading, following and deleting, step by step |
//! | `control` | the log, moves and holds |
//! | `wrong_clock`, `clocks` | one node's wrong clock, and the time that each node trusts |
//! | `faults` | what goes wrong |
//! | `checks` | the invariants |

mod bucket;
mod checks;
mod clocks;
mod control;
mod downlink;
mod event;
mod faults;
mod index;
mod jobs;
mod site;
mod uplink;
mod world;
mod wrong_clock;

use std::time::Duration;

use event::{Event, NodeEvent};
use world::{END, Health, NODES, SITES, StoreWorld, TICK};

use crate::mutant::Mutant;
use crate::reach::StateCoverage;
use crate::time::Time;
use crate::violation::Violation;

/// The result of one seed.
#[derive(Debug)]
pub struct Finished {
    pub violations: Vec<Violation>,
    pub reach: StateCoverage,
    pub simulated: Duration,
    pub events: u64,
    pub trace: Vec<String>,
}

/// Runs one seed, up to the first violation.
pub fn run(seed: u64, mutant: Option<Mutant>, trace: bool) -> Finished {
    let mut world = StoreWorld::new(seed, mutant, trace);
    world.set_up(seed);
    world.after(TICK, Event::Tick(0));
    while let Some((now, event)) =
        world.queue.take().filter(|(at, _)| *at <= END && world.violations.is_empty())
    {
        world.now = now;
        handle(&mut world, event);
    }
    if world.violations.is_empty() {
        world.check_end();
    }
    Finished {
        simulated: world.now.since(Time::ZERO),
        events: world.queue.scheduled(),
        trace: world.trace.lines().to_vec(),
        violations: world.violations,
        reach: world.reach,
    }
}

fn handle(world: &mut StoreWorld, event: Event) {
    match event {
        Event::Tick(count) => {
            world.tick_faults();
            world.tick_clocks();
            world.tick_control();
            (0..SITES).for_each(|site| world.tick_site(site, count));
            (0..NODES).for_each(|node| world.tick_jobs(node, count));
            world.after(TICK, Event::Tick(count + 1));
        }
        Event::Down { site, connection, message } => world.receive_at_site(site, connection, *message),
        Event::Request { from, job, request } => world.serve_request(from, job, request),
        Event::Proposal { from, job, plan } => world.commit_expiry(from, job, *plan),
        Event::Node { to, event } => {
            if let NodeEvent::Continue(job) = &event {
                world.strike_before_step(to, job);
            }
            let node = &mut world.nodes[to.node];
            match event {
                _ if node.run != to.run => {}
                event if node.health == Health::Paused => node.deferred.push(event),
                NodeEvent::Up { site, connection, message } => {
                    world.receive_at_node(to.node, site, connection, *message)
                }
                NodeEvent::Assembled(assembly) => world.finish_assembly(to.node, &assembly),
                NodeEvent::Continue(job) => world.continue_job(to, job),
            }
        }
    }
}
