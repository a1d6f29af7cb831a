//! Fuzz target for typed events as ledgers carry them, and for what names a place among them.

use api::events::{Area, Condition, ENTRY_KIND, EventRecord};
use archive::EventPosition;
use wire::proto;

/// The input is the body of an entry, an area, a condition, or the `next` of a page.
pub(crate) fn read(input: &[u8]) -> bool {
    let text = String::from_utf8_lossy(input);
    let area =
        text.parse::<Area>().inspect(|area| assert!(area.cells().bounds().is_some(), "{area} has no cell"));
    let position = text.parse::<EventPosition>();
    if let Ok(position) = &position {
        assert_eq!(position.to_string().parse().as_ref(), Ok(position));
    }
    let condition = text.parse::<Condition>().inspect(|condition| {
        assert_eq!(
            condition.to_string().parse().as_ref(),
            Ok(condition),
            "another node reads it differently"
        );
    });
    condition.is_ok() | area.is_ok() | position.is_ok() | record(input)
}

fn record(body: &[u8]) -> bool {
    let at_us =
        serde_json::from_slice::<serde_json::Value>(body).ok().and_then(|json| json["from_us"].as_i64());
    let entry = proto::Event {
        at_us: at_us.unwrap_or_default(),
        kind: ENTRY_KIND.to_owned(),
        content_type: "application/json".to_owned(),
        body: body.to_vec().into(),
    };
    let Some(record) = EventRecord::from_entry(&entry) else { return false };
    assert!(record.details.area.is_none_or(|area| !area.cells().is_empty()));
    let again = EventRecord::from_entry(&record.to_entry());
    assert!(
        again.is_some_and(
            |again| (again.id, again.to_us, again.cells) == (record.id, record.to_us, record.cells)
        )
    );
    true
}
