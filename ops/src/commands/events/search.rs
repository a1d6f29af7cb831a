//! Searches for typed events, and shows them.

use api::events::{Area, Condition, EventPage, TypedEvent, kinds};
use api::footage::Period;
use serde::{Deserialize, Serialize};
use wire::UnixMicros;

use crate::client::{Client, Verbatim, clean};
use crate::commands::table::{Cell, Table, Tone, cell};
use crate::commands::time::Clock;

const PAGE_MAX: usize = 200;

/// An empty list matches everything.
#[derive(Clone, Debug, Default)]
pub(super) struct Search {
    pub(super) sites: Vec<String>,
    pub(super) cameras: Vec<String>,
    pub(super) kinds: Vec<String>,
    pub(super) not_kinds: Vec<String>,
    pub(super) source: Option<String>,
    pub(super) text: Option<String>,
    pub(super) area: Option<Area>,
    pub(super) visits: bool,
    pub(super) conditions: Vec<Condition>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Extent {
    pub(super) from: UnixMicros,
    /// `None`: now, by the daemon's clock.
    pub(super) to: Option<UnixMicros>,
    /// Of the newest events.
    pub(super) limit: usize,
}

#[derive(Debug, Default, Serialize)]
pub(super) struct Found {
    #[serde(flatten)]
    pub(super) range: Period,
    /// In order of time.
    pub(super) events: Vec<Verbatim<TypedEvent>>,
    /// Earlier ones are left out.
    pub(super) more: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) elsewhere: Option<String>,
}

#[derive(Deserialize)]
struct SentEvents {
    events: Vec<Verbatim<TypedEvent>>,
}

impl Search {
    pub(super) fn run(&self, daemon: &Client, mut extent: Extent) -> anyhow::Result<Found> {
        let mut found = Found::default();
        let mut elsewhere = Vec::new();
        let mut after = None;
        loop {
            let limit = extent.limit - found.events.len();
            let (page, events) = self.page(daemon, Extent { limit, ..extent }, after.as_deref())?;
            found.events.extend(events);
            elsewhere.extend(page.elsewhere);
            extent.to = Some(page.range.to_us);
            found.range = page.range;
            after = page.next;
            if after.is_none() || found.events.len() >= extent.limit {
                break;
            }
        }
        found.events.sort_by_key(|event| (event.start_us, event.id));
        elsewhere.sort();
        elsewhere.dedup();
        let elsewhere = (!elsewhere.is_empty()).then(|| elsewhere.join("; "));
        Ok(Found { more: after.is_some(), elsewhere, ..found })
    }

    /// Returns one page, and its events as the daemon has sent them, the newest first.
    pub(super) fn page(
        &self,
        daemon: &Client,
        extent: Extent,
        after: Option<&str>,
    ) -> anyhow::Result<(EventPage, Vec<Verbatim<TypedEvent>>)> {
        let extent = Extent { limit: extent.limit.min(PAGE_MAX), ..extent };
        let page = daemon.fetch::<EventPage>(&self.path(extent, after))?.value;
        let events = SentEvents::deserialize(serde_json::to_value(&page)?)?.events;
        Ok((page.typed, events))
    }

    fn path(&self, extent: Extent, after: Option<&str>) -> String {
        let list = |items: &[String]| (!items.is_empty()).then(|| items.join(","));
        let parameters = [
            ("from", Some(extent.from.0.to_string())),
            ("to", extent.to.map(|to| to.0.to_string())),
            ("site", list(&self.sites)),
            ("camera", list(&self.cameras)),
            ("kind", list(&self.kinds)),
            ("not_kind", list(&self.not_kinds)),
            ("source", self.source.clone()),
            ("text", self.text.clone()),
            ("area", self.area.map(|area| area.to_string())),
            ("visits", self.visits.then(|| "true".to_owned())),
            ("order", Some("newest".to_owned())),
            ("limit", Some(extent.limit.to_string())),
            ("after", after.map(str::to_owned)),
        ];
        let given = parameters.into_iter().filter_map(|(name, value)| Some((name, value?)));
        let given = given.chain(self.conditions.iter().map(|condition| ("where", condition.to_string())));
        format!(
            "/events?{}",
            url::form_urlencoded::Serializer::new(String::new()).extend_pairs(given).finish()
        )
    }
}

impl Found {
    pub(super) fn as_visits(&self) -> serde_json::Result<serde_json::Map<String, serde_json::Value>> {
        let mut members: serde_json::Map<_, _> = serde_json::from_value(serde_json::to_value(self)?)?;
        let visits = members.remove("events").unwrap_or_default();
        members.insert("visits".to_owned(), visits);
        Ok(members)
    }

    pub(super) fn describe(&self, clock: &Clock, colours: bool) -> String {
        let mut table = Table::with_heading(&["BEGIN", "END", "CAMERA", "KIND", "SOURCE", "LABEL", "TEXT"]);
        let first =
            self.events.first().map_or(self.range.from_us, |event| event.start_us.min(self.range.from_us));
        let is_one_day = clock.same_day(first, self.range.to_us);
        for event in &self.events {
            table.row(cells(event, clock, is_one_day));
        }
        let mut text = match (self.events.is_empty(), &self.elsewhere) {
            (false, _) => table.render(colours),
            (true, None) => "no events\n".to_owned(),
            (true, Some(_)) => String::new(),
        };
        if let Some(first) = self.events.first().filter(|_| self.more) {
            text += &format!(
                "\nearlier events are left out: raise --limit, or add --to '{}'\n",
                clock.full(first.start_us)
            );
        }
        if let Some(places) = &self.elsewhere {
            text += &format!("\nNOT complete: there may be more events of {}\n", clean(places));
        }
        text
    }
}

/// `is_one_day`: a heading names the day.
pub(super) fn cells(event: &TypedEvent, clock: &Clock, is_one_day: bool) -> [Cell; 7] {
    let (start, end, details) = (event.start_us, event.end_us, &event.details);
    let end = match (event.ongoing, clock.same_day(start, end)) {
        (true, _) => "goes on".to_owned(),
        (false, true) => clock.time(end),
        (false, false) => clock.full(end),
    };
    let score = details.score.map(|score| format!("({:.0} %)", score * 100.0));
    let label: Vec<_> = details.label.iter().cloned().chain(score).collect();
    [
        cell(if is_one_day { clock.time(start) } else { clock.full(start) }),
        cell(end),
        cell(format!("{}/{}", event.site, event.camera)),
        cell(&details.kind).tone(if details.kind == kinds::TAMPER { Tone::Bad } else { Tone::Plain }),
        cell(event.source.to_string()),
        cell(label.join(" ")),
        cell(details.words()),
    ]
}

#[cfg(test)]
pub(super) mod tests {
    use serde_json::{Value, json};

    use super::*;

    const AT: UnixMicros = UnixMicros(1_700_000_000_000_000);

    pub(in crate::commands::events) fn event(id: u8, ongoing: bool, more: &Value) -> Verbatim<TypedEvent> {
        let mut whole = json!({
            "site": "shop-1", "camera": "door", "id": format!("{id:016x}"), "source": "module:motion", "start": "", "end": "",
            "start_us": AT, "end_us": AT.0 + 7_000_000, "ongoing": ongoing, "match_us": AT, "kind": "motion",
        });
        whole.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        serde_json::from_value(whole).unwrap()
    }

    #[test]
    fn an_event_is_one_line_and_its_text_stays_text() {
        let sale = json!({ "kind": "sale", "source": "api:till-1", "label": "cash", "score": 0.9, "text": "a\n\u{1b}[2Jb" });
        let events = vec![event(1, false, &sale), event(2, true, &json!({}))];
        let found = Found { range: Period::new(AT, AT), events, ..Found::default() };
        let text = found.describe(&Clock::utc(AT), false);
        let lines: Vec<_> =
            text.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect();
        assert_eq!(
            lines,
            [
                "BEGIN END CAMERA KIND SOURCE LABEL TEXT",
                "22:13:20.000 22:13:27.000 shop-1/door sale api:till-1 cash (90 %) a [2Jb",
                "22:13:20.000 goes on shop-1/door motion module:motion",
            ]
        );
    }

    #[test]
    fn what_can_not_be_seen_is_not_called_no_events() {
        let found =
            Found { elsewhere: Some("shop-1: on hub-1, which is down".to_owned()), ..Found::default() };
        let text = found.describe(&Clock::utc(AT), false);
        assert!(text.contains("NOT complete") && !text.contains("no events"), "{text}");
    }

    #[test]
    fn a_search_for_text_adds_no_parameters() {
        let search = Search { text: Some("a&kind=b".to_owned()), ..Search::default() };
        let path = search.path(Extent { from: AT, to: None, limit: 1 }, None);
        assert_eq!(path, "/events?from=1700000000000000&text=a%26kind%3Db&order=newest&limit=1");
    }
}
