//! Pages of events from a real archive.

use std::collections::BTreeMap;
use std::time::Duration;

use api::events::{EventMark, EventRecord, EventSource};
use archive::fixtures::{append, append_event, event, gap, ledger, open_ledger, site, store_unchecked};
use archive::{EventOrder, EventSearch, MarkSearch, VaultArchive, VaultChange};
use proptest::prelude::*;
use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::{LedgerId, TimeRange, UnixMicros};

use super::search_events;

const DAY: i64 = 86_400;

fn at(seconds: i64) -> UnixMicros {
    UnixMicros(seconds * 1_000_000)
}

fn within(from: i64, to: i64) -> EventSearch {
    EventSearch::within(TimeRange::new(at(from), at(to)))
}

fn opened() -> (VaultArchive, tempfile::TempDir) {
    let dir = tempfile::tempdir().unwrap();
    let archive = VaultArchive::open(dir.path()).unwrap();
    [1, 2].iter().for_each(|origin| open_ledger(&archive, &ledger(*origin)));
    (archive, dir)
}

fn entry(record: &EventRecord) -> Entry {
    Entry::new(UnixMicros(1), Kind::Event(record.to_entry()))
}

fn receive(archive: &VaultArchive, ledger: &LedgerId, records: &[EventRecord]) {
    open_ledger(archive, ledger);
    let (first, entries) = (archive.ledger(ledger).unwrap().next(), records.iter().map(entry).collect());
    archive
        .submit_blocking(VaultChange::Entries {
            site: site(),
            ledger: ledger.clone(),
            first,
            entries,
            receipts: vec![],
        })
        .unwrap();
}

#[test]
fn entries_of_an_earlier_release_are_indexed_after_the_start() {
    let (archive, dir) = opened();
    drop(archive);
    store_unchecked(
        dir.path(),
        &ledger(1),
        (0..5000).map(|n| entry(&event(n, "motion", n as i64..n as i64))),
    );
    let archive = VaultArchive::open(dir.path()).unwrap();
    let sites = [(site(), Default::default())].into();
    append_event(&archive, &ledger(1), &event(5000, "motion", 5000..5000));
    loop {
        let page = search_events(&archive, &sites, &EventSearch { limit: 9999, ..within(0, DAY) }).unwrap();
        match page.elsewhere.get(&site()) {
            Some(why) => assert!(why.contains("still indexing"), "{why}"),
            None => return assert_eq!(page.events.len(), 5001),
        }
        // Commits go on meanwhile, and the index takes a step after each.
        append(&archive, &ledger(2), gap(0, 1), None).unwrap();
    }
}

const CAMERAS: [&str; 2] = ["door", "door-2"];
const TEXTS: [&str; 4] = ["Tür offen", "TÜR zu", "kind-1 of thing", "x"];

/// Whole events of two cameras in three hours, with equal starts, and more kinds than a summary has groups.
fn any_events() -> impl Strategy<Value = Vec<(usize, EventRecord)>> {
    let one = (0..2_usize, 0..360_i64, 0..60_i64, 0..90_usize, 0..8_usize, any::<bool>());
    proptest::collection::vec(one, 0..400).prop_map(|all| {
        let event =
            |(id, (camera, start, length, kind, text, is_api)): (u64, (_, i64, i64, usize, usize, _))| {
                let kind = if kind < 60 { format!("kind-{kind}") } else { "motion".to_owned() };
                let mut record = event(id, &kind, start * 30..start * 30 + length);
                record.details.text = TEXTS.get(text).map(|text| (*text).to_owned());
                record.source =
                    if is_api { EventSource::Api("till".to_owned()) } else { EventSource::Camera };
                (camera, record)
            };
        (0..).zip(all).map(event).collect()
    })
}

fn any_search() -> impl Strategy<Value = EventSearch> {
    let maybe =
        |texts: &'static [&'static str]| proptest::option::weighted(0.4, proptest::sample::select(texts));
    let names =
        (maybe(&["motion", "kind-1"]), maybe(&["motion"]), maybe(&["api", "api:till", "ap", "camera"]));
    (0..7000_i64, 1..9000_i64, names, maybe(&["tür", "D-1", "x", "tür offen"]), any::<bool>(), 1..40_usize)
        .prop_map(|(from, length, (kind, not_kind, source), text, is_newest, limit)| EventSearch {
            kinds: kind.map(str::to_owned).into_iter().collect(),
            not_kinds: not_kind.map(str::to_owned).into_iter().collect(),
            source: source.map(str::to_owned),
            text: text.map(str::to_owned),
            order: if is_newest { EventOrder::Newest } else { EventOrder::Oldest },
            limit,
            ..within(from, from + length)
        })
}

fn is_wanted(search: &EventSearch, record: &EventRecord) -> bool {
    let (kind, source) = (&record.details.kind, record.source.to_string());
    let all_text = format!("{kind}\n{}", record.details.text.clone().unwrap_or_default()).to_lowercase();
    record.start_us < search.to
        && (record.to_us > search.from || record.start_us >= search.from)
        && search.kinds.iter().all(|wanted| wanted == kind)
        && !search.not_kinds.contains(kind)
        && search.source.iter().all(|wanted| *wanted == source || (wanted == "api" && source == "api:till"))
        && search.text.iter().all(|wanted| all_text.contains(&wanted.to_lowercase()))
}

fn marks_of(mut records: Vec<&EventRecord>, search: &MarkSearch) -> Vec<EventMark> {
    records.sort_by_key(|record| record.start_us);
    let mut marks: Vec<EventMark> = Vec::new();
    for record in records {
        let (from_us, to_us) = (record.start_us.max(search.events.from), record.to_us.min(search.events.to));
        let alarm = record.details.kind != "motion";
        match marks.last_mut().filter(|last| from_us < last.to_us + search.step) {
            Some(last) => (last.to_us, last.alarm) = (last.to_us.max(to_us), last.alarm || alarm),
            None => marks.push(EventMark { from_us, to_us, alarm }),
        }
    }
    marks
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]

    #[test]
    fn pages_and_marks_are_what_reading_every_event_gives(
        events in any_events(),
        searches in proptest::collection::vec((any_search(), 1..150_u64), 12),
    ) {
        let (archive, _dir) = opened();
        for (number, camera) in CAMERAS.iter().enumerate() {
            let ledger = LedgerId { stream: format!("{camera}/sub").parse().unwrap(), ..ledger(1) };
            let own: Vec<_> = events.iter().filter(|(of, _)| *of == number).map(|(_, one)| one.clone()).collect();
            receive(&archive, &ledger, &own);
        }
        let sites = [(site(), Default::default())].into();
        for (mut search, step_s) in searches {
            let wanted = events.iter().filter(|(_, record)| is_wanted(&search, record));
            let mut expected: Vec<_> = wanted.map(|(camera, one)| (one.start_us, CAMERAS[*camera], one.id)).collect();
            expected.sort_unstable();
            if search.order == EventOrder::Newest {
                expected.reverse();
            }
            let mut found = Vec::new();
            loop {
                let page = search_events(&archive, &sites, &search).unwrap();
                prop_assert!(page.events.len() == search.limit || page.next.is_none());
                found.extend(page.events.iter().map(|event| event.id));
                search.after = page.next.map(|next| next.to_string().parse().unwrap());
                if search.after.is_none() {
                    break;
                }
            }
            prop_assert_eq!(found, expected.iter().map(|(.., id)| *id).collect::<Vec<_>>());

            let search = MarkSearch { with_amounts: false, events: EventSearch { text: None, ..search }, step: Duration::from_secs(step_s) };
            let mut expected = BTreeMap::<_, Vec<_>>::new();
            for (camera, record) in events.iter().filter(|(_, record)| is_wanted(&search.events, record)) {
                expected.entry(CAMERAS[*camera].to_owned()).or_default().push(record);
            }
            let expected: Vec<_> = expected.into_iter().map(|(camera, all)| (camera, marks_of(all, &search))).collect();
            let found = archive.event_marks(&site(), &search).unwrap();
            prop_assert_eq!(found.into_iter().map(|of| (of.camera, of.marks)).collect::<Vec<_>>(), expected);
        }
    }
}
