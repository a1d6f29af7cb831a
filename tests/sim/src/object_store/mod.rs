//! A hub of one or three nodes with an object store, in a world of its own.
//!
//! The nodes run the daemon's own jobs of `storage` and `keepers`, its clock guard, its control log and its vault, on real files.
//! Their threads aren't scheduled here, so a seed doesn't repeat exactly: `docs/design/testing.md` says how far it does.
//!
//! | module | holds |
//! |---|---|
//! | `machine`, `node` | a node's clocks and process, and the daemon's parts in it |
//! | `network` | the way between nodes |
//! | `client`, `serving`, `bucket` | the way to the store, its answers, and its objects |
//! | `site`, `uplink`, `downlink` | a site's footage, and the two ends of its session |
//! | `operator` | founding the hub, and holds |
//! | `event`, `world`, `dispatch` | everything together, and what can happen |
//! | `faults` | what goes wrong |
//! | `checks`, `ending` | the invariants, always and in the end |

mod bucket;
mod checks;
mod client;
mod dispatch;
mod downlink;
mod ending;
mod event;
mod faults;
mod machine;
mod network;
mod node;
mod operator;
mod serving;
mod site;
mod uplink;
mod world;

use std::io;
use std::time::Duration;

use anyhow::Result;
use tracing::Level;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::SubscriberExt;

use crate::mutant::Mutant;
use crate::reach::StateCoverage;
use crate::time::Time;
use crate::violation::{Invariant, Violation};
use ending::SETTLED_WITHIN;
use event::{Event, Outbox};
use world::{BEGINNING, Health, SITES, StoreWorld};

/// The result of one seed.
#[derive(Debug, Default)]
pub struct Finished {
    pub violations: Vec<Violation>,
    pub reach: StateCoverage,
    pub simulated: Duration,
    pub events: u64,
    pub trace: Vec<String>,
}

/// Runs one seed, up to the first violation.
pub fn run(seed: u64, mutant: Option<Mutant>, trace: bool) -> Finished {
    let mut world = match StoreWorld::new(seed, mutant, trace) {
        Ok(world) => world,
        Err(error) => {
            let violation =
                Violation { invariant: Invariant::Jobs, at: Time::ZERO, what: format!("{error:#}") };
            return Finished { violations: vec![violation], ..Finished::default() };
        }
    };
    let _listening = trace.then(|| listen(world.outbox.clone()));
    if let Err(error) = play(&mut world) {
        world.violate(Invariant::Jobs, format!("{error:#}"));
    }
    Finished {
        simulated: world.now.since(Time::ZERO),
        events: world.queue.scheduled(),
        trace: world.trace.lines().to_vec(),
        violations: world.violations.clone(),
        reach: world.reach.clone(),
    }
}

fn play(world: &mut StoreWorld) -> Result<()> {
    if world.nodes.len() > 1 {
        world.set_wrong_clock();
    }
    (0..world.nodes.len()).try_for_each(|node| world.set_health(node, Health::Well))?;
    world.found_hub()?;
    (0..SITES).for_each(|site| world.restart_site(site));
    world.queue.put(BEGINNING, Event::Tick(0));
    while world.violations.is_empty() {
        (0..10).try_for_each(|_| world.step())?;
        if world.now <= world.late_until || !world.violations.is_empty() {
            continue;
        }
        match world.unsettled()? {
            None => return world.check_store_alone(),
            Some((invariant, what)) if world.now > world.late_until + SETTLED_WITHIN => {
                world.violate(invariant, what)
            }
            Some(_) => {}
        }
    }
    Ok(())
}

/// Adds what the nodes' tasks log to the trace.
fn listen(outbox: Outbox) -> tracing::subscriber::DefaultGuard {
    struct Lines(Outbox);
    impl io::Write for Lines {
        fn write(&mut self, line: &[u8]) -> io::Result<usize> {
            let _ = self.0.send(Event::Said(String::from_utf8_lossy(line).into_owned())); // the run has ended
            Ok(line.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }
    let lines =
        tracing_subscriber::fmt().without_time().with_ansi(false).with_writer(move || Lines(outbox.clone()));
    let ours = Targets::new().with_targets(
        ["cluster", "custody", "service", "sim", "store", "vault"].map(|name| (name, Level::INFO)),
    );
    tracing::subscriber::set_default(lines.finish().with(ours))
}
