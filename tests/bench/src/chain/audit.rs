//! Exports all footage of one shop, window by window: first at the shop, before its full disk deletes it, and later at the hub.

use std::collections::VecDeque;
use std::ops::Range;
use std::time::Duration;

use anyhow::ensure;
use api::footage::CoverageSpan;
use testbed::rig::eventually;
use wire::clock::wall;
use wire::{TimeRange, UnixMicros};

use super::Run;
use super::host::Host;
use super::install::KEPT_AT_HUB;
use super::script::Fault;
use super::tally::{Frames, StreamEvidence, Tally, frames_of};
use crate::shop_cameras::{CAMERAS, MAIN, SUB};
use crate::shop_footage::{MISDATED_MAX, StreamAt, periods_with};

const WINDOW: Duration = Duration::from_secs(100);
/// By then the shop has finished the segments of a window.
const AGE_AT_SHOP: Duration = Duration::from_secs(20);
/// By then the hub has all that it will get, and nothing has expired there.
const AGE_AT_HUB: Duration = Duration::from_secs(KEPT_AT_HUB.as_secs() / 2);
/// How long the sub streams may take to reach the hub.
const PATIENCE: Duration = Duration::from_secs(6 * 60);
/// An export is given up once it has failed for this long without any fault.
const LASTING_FAILURE: Duration = Duration::from_secs(45);
const RETRY_AFTER: Duration = Duration::from_secs(3);

/// A part of the run, with the frames that the shop had of each camera's main and sub stream.
struct Window {
    period: TimeRange,
    at_shop: Vec<[Frames; 2]>,
}

/// Follows the run, and returns what has become of the shop's frames.
pub(super) fn follow(run: &Run<'_>, shop: usize) -> anyhow::Result<Tally> {
    let mut tally = Tally::default();
    let mut windows = VecDeque::new();
    let mut start = run.period.start;
    while start < run.period.end {
        let period = TimeRange::new(start, (start + WINDOW).min(run.period.end));
        // The shops take turns, so that their exports don't come all at once.
        run.wait_for(period.end + AGE_AT_SHOP + WINDOW * shop as u32 / run.chain.shops.len() as u32)?;
        windows.push_back(read_at_shop(run, shop, period));
        while let Some(window) = windows.pop_front_if(|window| window.period.end + AGE_AT_HUB <= wall()) {
            count_at_hub(run, shop, window, &mut tally);
        }
        start = period.end;
    }
    windows.into_iter().for_each(|window| count_at_hub(run, shop, window, &mut tally));
    Ok(tally)
}

fn read_at_shop(run: &Run<'_>, shop: usize, period: TimeRange) -> Window {
    let shop = &run.chain.shops[shop];
    let mut at_shop = Vec::new();
    for camera in CAMERAS {
        let read = |stream| {
            let stream = StreamAt { site: &shop.id, camera, stream };
            patiently(run, || read_stream(&shop.recorder, stream, period)).0
        };
        at_shop.push([read(MAIN), read(SUB)]);
    }
    Window { period, at_shop }
}

fn count_at_hub(run: &Run<'_>, shop: usize, window: Window, tally: &mut Tally) {
    let site = &run.chain.shops[shop].id;
    let period = window.period;
    // Every node gets its turn, whether or not it is the shop's keeper.
    let turn = (period.start.since(run.period.start).as_secs() / WINDOW.as_secs()) as usize + shop;
    await_arrival(run, site, period, turn);
    for (camera, [main, sub]) in CAMERAS.into_iter().zip(window.at_shop) {
        let read = |stream, at_shop| {
            let stream = StreamAt { site, camera, stream };
            let (at_hub, timeline) =
                patiently(run, || read_stream(run.chain.running_node(turn)?, stream, period));
            StreamEvidence { name: stream.stream.name, at_shop, at_hub, timeline }
        };
        let streams = [read(MAIN, main), read(SUB, sub)];
        let faults = tally.count(camera, period, &streams, &outages(run, shop));
        for fault in faults {
            let second = fault.period.start.since(run.period.start).as_secs_f64();
            run.say(&format!("{site}/{camera}, from second {second:.2} of the run: {fault}"));
        }
    }
}

/// Waits until the hub has the sub streams of a period. If it never gets them, the count will show that.
fn await_arrival(run: &Run<'_>, site: &str, period: TimeRange, turn: usize) {
    let limit = (period.end + PATIENCE).max(run.period.end.min(wall()) + PATIENCE / 4).since(wall());
    let _ = eventually("the sub streams have arrived", limit, || {
        let node = run.chain.running_node(turn)?;
        for camera in CAMERAS {
            let stream = StreamAt { site, camera, stream: SUB };
            let timeline = node.ask(|client| stream.timeline(client, &around(period)))?;
            if timeline.iter().any(|span| !["recorded", "gap"].contains(&span.state.as_str())) {
                run.wait_for(wall() + RETRY_AFTER)?;
                anyhow::bail!("{camera} is still on its way");
            }
        }
        Ok(())
    });
}

/// Returns the frames that a daemon exports of a period and its surroundings, and the timeline by which they were chosen.
fn read_stream(
    host: &Host,
    stream: StreamAt<'_>,
    period: TimeRange,
) -> anyhow::Result<(Frames, Vec<CoverageSpan>)> {
    host.ask(|client| {
        let timeline = stream.timeline(client, &around(period))?;
        ensure!(periods_with(&timeline, &["elsewhere"]).is_empty(), "a part is on a node that is down");
        let pictures = stream.export(client, &periods_with(&timeline, &["recorded"]))?;
        Ok((frames_of(pictures.into_keys()), timeline))
    })
}

/// Tries again while a machine is off, or a full disk deletes what is being exported. If that doesn't help, nothing was found, and
/// the count says so.
fn patiently<T: Default>(run: &Run<'_>, mut attempt: impl FnMut() -> anyhow::Result<T>) -> T {
    let mut end = wall() + LASTING_FAILURE;
    loop {
        let error = match attempt() {
            Ok(found) => return found,
            Err(error) => error,
        };
        if run.troubles.lock().iter().any(|trouble| trouble.period.end == UnixMicros::MAX) {
            end = wall() + LASTING_FAILURE;
        }
        if wall() >= end || run.wait_for(wall() + RETRY_AFTER).is_err() {
            run.say(&format!("an export keeps failing: {error:#}"));
            return T::default();
        }
    }
}

fn around(period: TimeRange) -> Range<UnixMicros> {
    period.start - MISDATED_MAX..period.end + MISDATED_MAX
}

/// Returns the times in which the shop's own recorder wasn't meant to run.
fn outages(run: &Run<'_>, shop: usize) -> Vec<TimeRange> {
    run.troubles
        .lock()
        .iter()
        .filter(|trouble| trouble.fault == Fault::RecorderOff { shop })
        .map(|trouble| trouble.period)
        .collect()
}
