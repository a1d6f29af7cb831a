//! `holdfast events --follow`.

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use api::events::{EventId, TypedEvent};
use wire::UnixMicros;

use super::search::{Extent, Found, Search, cells};
use crate::client::{Client, Verbatim, clean};
use crate::commands::colours;
use crate::commands::table::Table;
use crate::commands::time::Clock;

const INTERVAL: Duration = Duration::from_secs(1);
/// An event that reaches the daemon later than this after its end isn't noticed.
const LATE_MAX: Duration = Duration::from_secs(300);
const EVENTS_MAX: usize = 10_000;

/// The events that a search can still find, and that need no further line unless they end.
#[derive(Default)]
struct Shown(BTreeMap<(String, String, EventId), ShownEvent>);

struct ShownEvent {
    end: UnixMicros,
    ongoing: bool,
}

impl Shown {
    /// Those that are new or have ended.
    fn news<'a>(&mut self, found: &'a Found) -> Vec<&'a Verbatim<TypedEvent>> {
        self.0.retain(|_, shown| shown.ongoing || shown.end + LATE_MAX >= found.range.from_us);
        let is_news = |event: &&Verbatim<TypedEvent>| {
            let key = (event.site.clone(), event.camera.clone(), event.id);
            let before = self.0.insert(key, ShownEvent { end: event.end_us, ongoing: event.ongoing });
            before.is_none_or(|before| before.ongoing && !event.ongoing)
        };
        found.events.iter().filter(is_news).collect()
    }
}

/// Goes on after `first` until nobody reads the output.
pub(super) fn run(daemon: &Client, search: &Search, first: &Found, json: bool) -> anyhow::Result<bool> {
    let (mut shown, mut until, mut trouble) = (Shown::default(), first.range.to_us, None);
    // What --limit has left out doesn't come later.
    let earliest =
        first.events.first().filter(|_| first.more).map_or(UnixMicros::MIN, |event| event.start_us);
    let mut news = lines(&shown.news(first), json)?;
    report(&mut trouble, incomplete(first));
    loop {
        match crate::terminal::write(&news) {
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => return Ok(true),
            written => written?,
        }
        news.clear();
        std::thread::sleep(INTERVAL);
        let extent = Extent { from: first.range.from_us.max(until - LATE_MAX), to: None, limit: EVENTS_MAX };
        match search.run(daemon, extent) {
            Ok(mut found) => {
                found
                    .events
                    .retain(|event| event.start_us > earliest || shown.0.keys().any(|key| key.2 == event.id));
                news = lines(&shown.news(&found), json)?;
                let skipped = found
                    .more
                    .then(|| format!("more than {EVENTS_MAX} events have come, and some are left out"));
                report(&mut trouble, incomplete(&found).or(skipped));
                until = found.range.to_us;
            }
            Err(error) => report(&mut trouble, Some(format!("{error:#} Trying again."))),
        }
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

fn lines(events: &[&Verbatim<TypedEvent>], json: bool) -> anyhow::Result<String> {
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
            let events = events.iter().map(|&(id, ongoing)| event(id, ongoing, &json!({}))).collect();
            shown
                .news(&Found { events, ..Found::default() })
                .iter()
                .map(|event| event.id.0)
                .collect::<Vec<_>>()
        };
        assert_eq!(news(&[(1, false), (2, true)]), [1, 2]);
        assert_eq!(news(&[(1, false), (2, true), (3, false)]), [3]);
        assert_eq!(news(&[(1, false), (2, false), (3, false)]), [2]);
        assert_eq!(news(&[(1, false), (2, false), (3, false)]), [0; 0]);
    }
}
