//! `holdfast events --follow`.
//!
//! A daemon finds events by their time, and not by their arrival. So the last minutes are searched every second, and a sweep reads
//! the earlier time again and again, a page at a time. It finds what a site sends after an outage, and what a device posts late.

use std::collections::BTreeMap;
use std::io;
use std::time::{Duration, Instant};

use api::events::{EventId, TypedEvent};
use wire::UnixMicros;

use super::search::{Extent, Found, Search, cells};
use crate::client::{Client, Verbatim, clean};
use crate::commands::colours;
use crate::commands::table::Table;
use crate::commands::time::Clock;

const INTERVAL: Duration = Duration::from_secs(1);
/// The time that is searched every second.
const RECENT: Duration = Duration::from_secs(300);
/// The sweep goes back this far at most. A device can't post an older event.
const SWEPT: Duration = Duration::from_secs(31 * 24 * 3600);
/// After each page, the sweep rests this many times as long as the page took.
const PAUSE_FACTOR: u32 = 10;
const EVENTS_MAX: usize = 10_000;

/// The events that a search can still find, and that need no further line unless they end.
#[derive(Default)]
struct Shown(BTreeMap<(String, String, EventId), ShownEvent>);

struct ShownEvent {
    end: UnixMicros,
    ongoing: bool,
}

impl Shown {
    /// Notes an event, and returns whether it is new or has ended.
    fn note(&mut self, event: &TypedEvent) -> bool {
        let key = (event.site.clone(), event.camera.clone(), event.id);
        let before = self.0.insert(key, ShownEvent { end: event.end_us, ongoing: event.ongoing });
        before.is_none_or(|before| before.ongoing && !event.ongoing)
    }

    fn has(&self, event: &TypedEvent) -> bool {
        self.0.contains_key(&(event.site.clone(), event.camera.clone(), event.id))
    }
}

/// Finds the events that haven't been printed.
struct Follower<'a> {
    daemon: &'a Client,
    search: &'a Search,
    shown: Shown,
    /// The start of the followed time.
    from: UnixMicros,
    /// The daemon's time at the last search.
    until: UnixMicros,
    /// Where the sweep goes on; `None` at its start.
    sweep_after: Option<String>,
    sweep_due: Instant,
    /// `--limit` has left out the events that began until then. They count as shown, until the first sweep has noted them all.
    left_out_until: Option<UnixMicros>,
}

impl Follower<'_> {
    fn news(&mut self, mut events: Vec<Verbatim<TypedEvent>>) -> Vec<Verbatim<TypedEvent>> {
        events.retain(|event| {
            let is_left_out =
                self.left_out_until.is_some_and(|until| event.start_us <= until) && !self.shown.has(event);
            self.shown.note(event) && !is_left_out
        });
        events.sort_by_key(|event| (event.start_us, event.id));
        events
    }

    /// Adds the news of the last minutes to `news`, and those of the sweep's next page. Returns why there may be more.
    fn look(&mut self, news: &mut Vec<Verbatim<TypedEvent>>) -> anyhow::Result<Option<String>> {
        let recent = Extent { from: self.from.max(self.until - RECENT), to: None, limit: EVENTS_MAX };
        let found = self.search.run(self.daemon, recent)?;
        let trouble = incomplete(&found);
        self.until = found.range.to_us;
        news.extend(self.news(found.events));
        if wire::clock::now() >= self.sweep_due {
            news.extend(self.sweep()?);
        }
        Ok(trouble)
    }

    fn sweep(&mut self) -> anyhow::Result<Vec<Verbatim<TypedEvent>>> {
        let began = wire::clock::now();
        let from = self.from.max(self.until - SWEPT);
        let extent = Extent { from, to: Some(self.until), limit: EVENTS_MAX };
        let (page, events) = self.search.page(self.daemon, extent, self.sweep_after.as_deref())?;
        self.sweep_due = wire::clock::now() + began.elapsed() * PAUSE_FACTOR;
        self.sweep_after = page.next;
        let news = self.news(events);
        if self.sweep_after.is_none() {
            self.left_out_until = None;
            self.shown.0.retain(|_, shown| shown.ongoing || shown.end + RECENT >= from);
        }
        Ok(news)
    }
}

/// Goes on after `first` until nobody reads the output.
pub(super) fn run(daemon: &Client, search: &Search, first: Found, json: bool) -> anyhow::Result<bool> {
    let mut trouble = None;
    report(&mut trouble, incomplete(&first));
    let mut follower = Follower {
        daemon,
        search,
        shown: Shown::default(),
        from: first.range.from_us,
        until: first.range.to_us,
        sweep_after: None,
        sweep_due: wire::clock::now(),
        left_out_until: None,
    };
    let mut news = follower.news(first.events);
    follower.left_out_until = news.first().filter(|_| first.more).map(|event| event.start_us);
    loop {
        match crate::terminal::write(&lines(&news, json)?) {
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => return Ok(true),
            written => written?,
        }
        news.clear();
        std::thread::sleep(INTERVAL);
        let looked = follower.look(&mut news);
        report(&mut trouble, looked.unwrap_or_else(|error| Some(format!("{error:#} Trying again."))));
    }
}

fn incomplete(found: &Found) -> Option<String> {
    found.elsewhere.as_ref().map(|places| format!("NOT complete: there may be more events of {places}"))
}

/// Says each trouble once, and when it is over.
fn report(reported: &mut Option<String>, trouble: Option<String>) {
    if *reported != trouble {
        eprintln!("{}", clean(trouble.as_deref().unwrap_or("following all events again")));
        *reported = trouble;
    }
}

fn lines(events: &[Verbatim<TypedEvent>], json: bool) -> anyhow::Result<String> {
    if json {
        return events.iter().map(|event| Ok(serde_json::to_string(event)? + "\n")).collect();
    }
    let (mut table, clock) = (Table::new(""), Clock::system());
    events.iter().for_each(|event| table.row(cells(event, &clock, false)));
    Ok(table.render(colours()))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::search::tests::event;
    use super::*;

    #[test]
    fn an_event_is_shown_when_it_begins_and_when_it_ends() {
        let mut shown = Shown::default();
        let mut news = |events: &[(u8, bool)]| {
            let events = events.iter().map(|&(id, ongoing)| event(id, ongoing, &json!({})));
            Vec::from_iter(events.filter(|event| shown.note(event)).map(|event| event.id.0))
        };
        assert_eq!(news(&[(1, false), (2, true)]), [1, 2]);
        assert_eq!(news(&[(1, false), (2, true), (3, false)]), [3]);
        assert_eq!(news(&[(1, false), (2, false), (3, false)]), [2]);
        assert_eq!(news(&[(1, false), (2, false), (3, false)]), [0; 0]);
    }
}
