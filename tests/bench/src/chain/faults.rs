//! Makes the faults of the script happen, and does what an operator does about a thin line.

use anyhow::bail;
use testbed::machine::Network;
use wire::clock::wall;
use wire::{TimeRange, UnixMicros};

use super::host::Host;
use super::install::await_success;
use super::layout::LINE_KBIT;
use super::script::{Fault, Trouble, steps};
use super::{Run, join};

pub(super) fn play(run: &Run<'_>) -> anyhow::Result<()> {
    accept_lines(run)?;
    std::thread::scope(|scope| {
        let mut threads = Vec::new();
        for step in steps(run.period.duration(), run.chain.shops.len()) {
            let start = run.period.start + step.after;
            run.wait_for(start)?;
            let strike = move || run.suffer(step.fault, || strike(run, step.fault, start + step.length));
            threads.push(scope.spawn(move || run.guard(strike)));
        }
        threads.into_iter().try_for_each(join)
    })
}

/// Tells the hub that the lines are meant to be thin, which it takes only once it knows that they are.
fn accept_lines(run: &Run<'_>) -> anyhow::Result<()> {
    for shop in &run.chain.shops {
        await_success(&run.chain.nodes[0], &format!("holdfast site accept-line {}", shop.id))?;
    }
    let period = TimeRange::new(UnixMicros::MIN, wall());
    run.troubles.lock().push(Trouble { fault: Fault::LinesNotAccepted, period });
    run.say("the thin lines are accepted");
    Ok(())
}

fn strike(run: &Run<'_>, fault: Fault, end: UnixMicros) -> anyhow::Result<()> {
    let shops = &run.chain.shops;
    match fault {
        Fault::LineChanges { shop, mbit } => {
            shops[shop].modem.set_rate(mbit * 1000)?;
            run.wait_for(end)?;
            shops[shop].modem.set_rate(LINE_KBIT)
        }
        Fault::LineCut { shop } => {
            shops[shop].router.set_forwarding(false)?;
            run.wait_for(end)?;
            shops[shop].router.set_forwarding(true)
        }
        Fault::RecorderOff { shop } => cut_power(run, &shops[shop].recorder, &shops[shop].router, end),
        Fault::NodeOff { node } => cut_power(run, &run.chain.nodes[node], &run.chain.datacenter, end),
        Fault::LinesNotAccepted => bail!("no script has this fault"),
    }
}

/// The cable goes first, since a machine without power closes no connection.
fn cut_power(run: &Run<'_>, host: &Host, switch: &Network, end: UnixMicros) -> anyhow::Result<()> {
    let network = host.machine.network()?;
    switch.set_cable(&network, false)?;
    host.machine.switch_off()?;
    run.wait_for(end)?;
    switch.set_cable(&network, true)?;
    host.machine.switch_on()
}
