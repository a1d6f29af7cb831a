//! `holdfast fetch`: fetches footage from a site to the hub, ahead of everything else.

use std::fmt::Write;
use std::time::Duration;

use anyhow::bail;
use api::fetches::{FetchProgress, FetchView, NewFetch};
use api::footage::{Coverage, CoverageSpan, Omission};
use serde::Serialize;
use ureq::http::Method;

use super::camera::{CameraArgs, SelectedStream};
use super::common::CommonArgs;
use super::coverage::table;
use super::human;
use super::range::RangeArgs;
use super::time::{Clock, FORMS, in_query};
use super::{colours, progress};
use crate::client::{Client, Verbatim, clean};

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// While a node is down, the moment between two recordings is `elsewhere` too. It has no frame.
const BETWEEN_FRAMES_MAX: Duration = Duration::from_millis(500);

/// Arguments of `holdfast fetch`.
#[derive(clap::Args, Clone, Debug)]
#[command(after_help = FORMS)]
pub struct Args {
    #[command(flatten)]
    camera: CameraArgs,
    #[command(flatten)]
    range: RangeArgs,
    /// Stop waiting after this many seconds; the transfer continues in the background
    #[arg(long, value_name = "SECONDS", value_parser = crate::duration::seconds)]
    timeout: Option<Duration>,
    #[command(flatten)]
    common: CommonArgs,
}

#[derive(Serialize)]
struct Fetched {
    #[serde(flatten)]
    progress: Verbatim<FetchProgress>,
    coverage: Verbatim<Coverage>,
}

/// `holdfast fetch`. Returns whether the hub can export all that was recorded of the range, and there is any.
pub fn run(args: &Args) -> anyhow::Result<bool> {
    let target = args.common.open()?;
    let clock = Clock::system();
    let range = args.range.read(&clock)?;
    let camera = args.camera.choose(&target)?;
    let (from, to) = range.at_site(&camera.site, &target, &clock)?;
    let request = NewFetch { stream: camera.stream.clone(), from_us: from, to_us: to };
    let path = format!("/sites/{}/cameras/{}/fetch", camera.site, camera.camera);
    let begun = target.call::<FetchProgress>(Method::POST, &path, Some(&request))?;
    let id = begun.fetch.id;
    if let (Some(late), false) = (&begun.late, begun.fetch.done) {
        bail!(
            "{camera}: {}. Fetch {id} is queued, and begins when the site connects; run the command again to \
             follow it",
            clean(late)
        );
    }
    let last = follow(&target, args, &camera, begun)?;
    let FetchView { from_us, to_us, done, .. } = last.fetch;
    let path = format!("coverage?summary=1&from={}&to={}", in_query(from_us), in_query(to_us));
    let coverage = target.get_typed::<Verbatim<Coverage>>("timeline", &camera.path(&path))?.value;
    let lacking = last.left.segments + last.lost.segments + last.unreadable.segments;
    let ok = done && last.recorded_s > 0.0 && lacking == 0 && omission(&coverage.spans).is_none();
    let text = describe(&camera, &last, coverage.spans.clone(), &clock);
    args.common.show(ok, &Fetched { progress: last, coverage }, &text)
}

/// Waits until it is done, or for the timeout.
fn follow(
    target: &Client,
    args: &Args,
    camera: &SelectedStream,
    begun: Verbatim<FetchProgress>,
) -> anyhow::Result<Verbatim<FetchProgress>> {
    let (began, mut last) = (wire::clock::now(), begun);
    let bar = progress();
    let held_before = last.held.bytes;
    loop {
        let (held, left) = (last.held.bytes.saturating_sub(held_before), last.left.bytes);
        bar.set_length(held + left);
        bar.set_position(held);
        bar.set_message(match (last.late.is_none(), left) {
            (false, _) => format!("{camera}: waiting for the site"),
            (true, 0) if !last.pending && last.unstored.segments > 0 => {
                format!("{camera}: waiting for the hub's object store")
            }
            (true, 0) => format!("{camera}: waiting for the end of the current segment"),
            (true, _) => camera.to_string(),
        });
        if last.fetch.done {
            bar.finish_and_clear();
            return Ok(last);
        }
        if args.timeout.is_some_and(|timeout| began.elapsed() >= timeout) {
            bar.abandon();
            return Ok(last);
        }
        std::thread::sleep(POLL_INTERVAL);
        last = target.fetch(&format!("/fetches/{}", last.fetch.id))?.value;
    }
}

/// Why an export of the range would leave footage out.
fn omission(spans: &[CoverageSpan]) -> Option<Omission> {
    spans.iter().find_map(|span| match Omission::of(&span.state, span.cause.as_deref())? {
        Omission::Elsewhere if span.period.to_us.since(span.period.from_us) < BETWEEN_FRAMES_MAX => None,
        // It is fetched by the time under which it is stored.
        Omission::Misdated => None,
        reason => Some(reason),
    })
}

fn describe(
    camera: &SelectedStream,
    last: &FetchProgress,
    mut rest: Vec<CoverageSpan>,
    clock: &Clock,
) -> String {
    let (held, left) = (last.held, last.left);
    let mut text = match (last.fetch.done, held.segments) {
        (true, count) if last.lost.segments > 0 => format!(
            "{camera}: incomplete: {count} segments fetched, {} ({}) are lost with the site's disk\n",
            last.lost.segments,
            human::bytes(last.lost.bytes)
        ),
        (true, count) if last.unreadable.segments > 0 => format!(
            "{camera}: incomplete: {count} segments fetched; the site can't send {} more ({}), and the hub's object store, \
             which has them, fails\n",
            last.unreadable.segments,
            human::bytes(last.unreadable.bytes)
        ),
        (true, _) if left.segments > 0 => format!(
            "{camera}: incomplete: the hub's object store has just failed; fetch again to get the footage from the site\n"
        ),
        (true, 0) => format!("{camera}: the site has no footage of that time\n"),
        (true, count) if let Some(reason) = omission(&rest) => {
            format!("{camera}: incomplete: {count} segments fetched; a part is {}\n", reason.description())
        }
        (true, count) => {
            format!("{camera}: complete: {count} segments, {}\n", human::bytes(held.bytes))
        }
        (false, count) if left.segments == 0 && last.unstored.segments > 0 => format!(
            "{camera}: incomplete: {count} segments fetched, of which {} are not in the hub's object store yet\n",
            last.unstored.segments
        ),
        (false, count) => format!(
            "{camera}: incomplete: {count} segments fetched, {} ({}) remaining; the transfer continues in \
             the background\n",
            left.segments,
            human::bytes(left.bytes)
        ),
    };
    rest.retain(|span| span.state != "recorded");
    if !rest.is_empty() {
        // Writing to a string can't fail.
        let _ = write!(text, "not at the hub ({}):\n{}", clock.zone(), table(&rest, clock).render(colours()));
    }
    text
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, from_value, json};

    use super::*;

    #[test]
    fn present_and_missing_footage_are_distinguished() {
        let camera = SelectedStream { site: "shop-1".into(), camera: "till-1".into(), stream: "main".into() };
        let recorded = CoverageSpan { state: "recorded".into(), ..CoverageSpan::default() };
        let spans = [
            recorded.clone(),
            CoverageSpan { state: "gap".into(), cause: Some("expired".into()), ..recorded },
        ];
        let text_of = |figures: Value| {
            let mut last = json!({
                "id": 1, "site": "shop-1", "camera": "till-1", "stream": "main", "from_us": 0, "to_us": 1, "asked_us": 2,
                "connected": true, "pending": false, "recorded_s": 0.0, "gaps_s": 0.0,
            });
            last.as_object_mut().unwrap().extend(figures.as_object().unwrap().clone());
            describe(&camera, &from_value(last).unwrap(), spans.to_vec(), &Clock::system())
        };
        let here = text_of(
            json!({"done": true, "held": {"segments": 6, "bytes": 3_000_000}, "left": {"segments": 0, "bytes": 0}}),
        );
        assert!(here.contains(": incomplete: 6 segments fetched; a part is recorded, but deleted"), "{here}");
        let never_recorded = CoverageSpan { cause: Some("camera_down".into()), ..spans[1].clone() };
        assert_eq!(omission(&[spans[0].clone(), never_recorded]), None);
        assert!(here.contains("not at the hub (") && here.contains("gap: expired"), "{here}");
        assert!(!here.contains("  recorded"), "{here}");
        let left = json!({"segments": 2, "bytes": 1_000_000});
        let partly =
            text_of(json!({"done": false, "held": {"segments": 6, "bytes": 3_000_000}, "left": left}));
        assert!(
            partly.contains("6 segments fetched, 2 (") && partly.contains("transfer continues"),
            "{partly}"
        );
        let (six, none) = (json!({"segments": 6, "bytes": 3_000_000}), json!({"segments": 0, "bytes": 0}));
        let unstored = text_of(json!({"done": false, "held": six, "left": none, "unstored": six}));
        assert!(
            unstored.contains("6 segments fetched, of which 6 are not in the hub's object store"),
            "{unstored}"
        );
        let unreadable = text_of(json!({"done": true, "held": none, "left": none, "unreadable": six}));
        assert!(
            unreadable.contains("incomplete: 0 segments fetched; the site can't send 6 more"),
            "{unreadable}"
        );
        let none = text_of(
            json!({"done": true, "held": {"segments": 0, "bytes": 0}, "left": {"segments": 0, "bytes": 0}}),
        );
        assert!(none.contains("no footage of that time"), "{none}");
    }
}
