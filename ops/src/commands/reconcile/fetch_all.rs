//! `holdfast reconcile --all`: fetches what only a site has, a day of one stream at a time.
//!
//! One fetch fills the site's line, and leaves the hub's other places for fetches free. The oldest footage goes first, since the
//! site deletes it first.

use std::time::Duration;

use anyhow::Context;
use api::fetches::{FetchProgress, NewFetch};
use api::status::Backlog;
use ureq::http::Method;
use wire::{StreamId, TimeRange, UnixMicros};

use super::{POLL_INTERVAL, Transfer, fetch_plan};

/// The longest range that a hub fetches at once.
const RANGE_MAX: Duration = Duration::from_secs(24 * 3600);

impl Transfer<'_> {
    /// Fetches until each period that only the site has was asked for, or until the time is up.
    pub(super) fn fetch_all(&self) -> anyhow::Result<()> {
        let mut asked = Vec::new();
        while !self.is_time_up() {
            let plan = fetch_plan(self.daemon, self.site, Some(self.before))?;
            match next_range(&plan, &asked, self.before) {
                Some((stream, range)) => {
                    self.fetch(&stream, range, plan.to_hub.bytes + plan.stays_at_site.bytes)?;
                    asked.push((stream, range));
                }
                None if plan.equal => break,
                // The site may still tell of more footage.
                None => std::thread::sleep(POLL_INTERVAL),
            }
        }
        Ok(())
    }

    /// Fetches one range and waits for it. `all_bytes` are left of all ranges together.
    fn fetch(&self, stream: &StreamId, range: TimeRange, all_bytes: u64) -> anyhow::Result<()> {
        let path = format!("/sites/{}/cameras/{}/fetch", self.site, stream.camera());
        let request = NewFetch { stream: stream.stream().to_owned(), from_us: range.start, to_us: range.end };
        let begun = self.daemon.call::<FetchProgress>(Method::POST, &path, Some(&request));
        let mut progress = begun.with_context(|| format!("have the hub fetch {stream}"))?;
        let other_bytes = all_bytes.saturating_sub(progress.left.bytes);
        while !progress.fetch.done && !self.is_time_up() {
            self.show_left(other_bytes + progress.left.bytes);
            self.bar.set_message(match progress.connected {
                true => format!("fetching {stream}"),
                false => "waiting for the connection".to_owned(),
            });
            std::thread::sleep(POLL_INTERVAL);
            progress = self.daemon.fetch(&format!("/fetches/{}", progress.fetch.id))?.value;
        }
        Ok(())
    }
}

/// Returns the range that begins with the oldest footage which the hub lacks and hasn't asked for. It ends at `before` at the
/// latest.
fn next_range(
    plan: &Backlog,
    asked: &[(StreamId, TimeRange)],
    before: UnixMicros,
) -> Option<(StreamId, TimeRange)> {
    let pieces = plan.to_hub.pieces.iter().chain(&plan.stays_at_site.pieces);
    let starts = pieces.filter(|piece| !plan.never_sent.contains(&piece.stream)).filter_map(|piece| {
        let mut start = piece.from;
        while let Some((_, range)) =
            asked.iter().find(|(stream, range)| *stream == piece.stream && range.contains(start))
        {
            start = range.end;
        }
        (start < piece.to.min(before)).then_some((start, &piece.stream))
    });
    let (start, stream) = starts.min()?;
    Some((stream.clone(), TimeRange::new(start, before.min(start + RANGE_MAX))))
}

#[cfg(test)]
mod tests {
    use api::status::FootagePeriod;

    use super::*;

    fn hour(count: u64) -> UnixMicros {
        UnixMicros(0) + Duration::from_secs(3600 * count)
    }

    #[test]
    fn each_period_is_asked_for_once_in_days_and_the_oldest_first() {
        let piece = |stream: &str, from, to| FootagePeriod {
            stream: stream.parse().unwrap(),
            from: hour(from),
            to: hour(to),
            segments: 1,
            bytes: 1,
        };
        let staying =
            vec![piece("safe/main", 100, 101), piece("safe/main", 2, 30), piece("office/main", 0, 9)];
        let plan = Backlog {
            to_hub: vec![piece("till/main", 5, 6)].into(),
            stays_at_site: staying.into(),
            never_sent: ["office/main".parse().unwrap()].into(),
            ..Backlog::default()
        };
        let mut asked = Vec::new();
        while let Some(next) = next_range(&plan, &asked, hour(110)) {
            asked.push(next);
        }
        let expected =
            [("safe/main", 2, 26), ("till/main", 5, 29), ("safe/main", 26, 50), ("safe/main", 100, 110)];
        let expected = expected.map(|(stream, from, to)| {
            (stream.parse::<StreamId>().unwrap(), TimeRange::new(hour(from), hour(to)))
        });
        assert_eq!(asked, expected);
    }
}
