//! Searches and marks over HTTP, and over the archives of several nodes.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use api::events::{Area, EventMark, EventRecord, EventSource};
use archive::fixtures::event;
use archive::unfinished::NoUnfinishedSegments;
use archive::{Archive, EventSearch, MarkSearch};
use bytes::Bytes;
use serde_json::{Value, json};
use timeline::others::{ArchiveLink, OtherArchive, OtherArchives, answer, search_events};
use wire::proto::entry::Kind;
use wire::{SiteId, TimeRange, UnixMicros};

use crate::scene::{A, BEGIN_S, Scene, at, site};

fn happened(id: u64, kind: &str, from: i64, to: i64) -> EventRecord {
    event(id, kind, BEGIN_S + from..BEGIN_S + to)
}

async fn scene_with(records: &[EventRecord]) -> Scene {
    let scene = Scene::empty().await;
    scene.open(A, 0.0).await;
    for record in records {
        scene.append(A, 0.0, Kind::Event(record.to_entry())).await;
    }
    scene
}

#[tokio::test(flavor = "multi_thread")]
async fn every_parameter_narrows_the_search() {
    let mut sale = happened(2, "sale", 20, 20);
    (sale.details.text, sale.details.area) = (Some("Crème brûlée".to_owned()), "0,0,0.2,0.2".parse().ok());
    let scene = scene_with(&[happened(1, "motion", 10, 15), sale, happened(3, "person", 40, 45)]).await;
    let (server, range) = (scene.serve().await, format!("from={}&to={}", at(0.0), at(60.0)));
    let kinds = |page: &Value| -> Vec<Value> {
        page["events"].as_array().unwrap().iter().map(|event| event["kind"].clone()).collect()
    };
    for (query, expected) in [
        ("site=&camera=&text=", json!(["person", "sale", "motion"])),
        ("order=oldest&site=shop-7&camera=till-1&not_kind=motion", json!(["sale", "person"])),
        ("kind=motion,person", json!(["person", "motion"])),
        ("text=CR%C3%88ME", json!(["sale"])),
        ("area=0.1,0.1,0.5,0.5", json!(["sale"])),
        ("source=module", json!([])),
    ] {
        let page = server.get(&format!("/api/v1/events?{range}&{query}")).await.json();
        assert_eq!(
            json!([kinds(&page), page["next"], page["elsewhere"]]),
            json!([expected, null, []]),
            "{query}"
        );
    }
    let first = server.get(&format!("/api/v1/events?{range}&limit=2")).await.json();
    let rest = server.get(&format!("/api/v1/events?{range}&after={}", first["next"].as_str().unwrap())).await;
    assert_eq!(kinds(&rest.json()), ["motion"]);

    let marks = server.get(&format!("/api/v1/sites/shop-7/event-marks?{range}&step_ms=6000")).await.json();
    let mark = |from, to| json!({ "from_us": at(from), "to_us": at(to), "alarm": true });
    assert_eq!(
        marks["cameras"],
        json!([{ "camera": "till-1", "marks": [mark(10.0, 20.0), mark(40.0, 45.0)] }])
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_search_is_refused_with_its_cause() {
    let scene = scene_with(&[]).await;
    let (server, long) = (scene.serve().await, format!("events?text={}", "x".repeat(201)));
    for (path, status, cause) in [
        ("events?limit=0", 400, "limit"),
        ("events?kind=Sale", 400, "kind"),
        ("events?area=0,0,2,2", 400, "area"),
        ("events?after=9223372036854775807~a~b~1", 400, "after"),
        ("events?from=1000000000", 400, "at most"),
        ("events?where=total%3Efifty", 400, "only a number"),
        (&long, 400, "text"),
        ("events?site=shop-8", 404, "shop-8"),
        ("events?camera=till-2", 404, "till-2"),
        ("sites/shop-8/event-marks", 404, "shop-8"),
    ] {
        let answer = server.get(&format!("/api/v1/{path}")).await;
        assert!(answer.status == status && answer.text().contains(cause), "{path}: {}", answer.text());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn fields_narrow_the_search() {
    let refund = |(id, fields): (u64, Value)| {
        let mut refund = happened(id, "refund", id as i64, id as i64);
        refund.source = EventSource::Api("till".to_owned());
        refund.details.fields = serde_json::from_value(fields).unwrap();
        refund
    };
    let fields = [
        json!({ "total": 51.5, "cashier": "007" }),
        json!({ "total": 9, "cashier": 7 }),
        json!({ "total": 100, "cashier": "Anna" }),
        json!({}),
    ];
    let scene = scene_with(&Vec::from_iter((1..).zip(fields).map(refund))).await;
    let (server, range) = (scene.serve().await, format!("from={}&to={}&order=oldest", at(0.0), at(60.0)));
    for (query, expected) in [
        ("where=total%3E50", json!([51.5, 100])),
        ("where=total%3E50&where=Cashier%3D7", json!([51.5])),
        ("where=cashier!%3D7", json!([100])),
        ("where=cashier%3Danna", json!([100])),
        ("where=total%3E100", json!([])),
        ("where=till%3D1", json!([])),
    ] {
        let page = server.get(&format!("/api/v1/events?{range}&{query}")).await.json();
        let totals = page["events"].as_array().unwrap().iter().map(|event| event["fields"]["total"].clone());
        assert_eq!(Value::from_iter(totals), expected, "{query}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_endless_event_has_visits_and_amounts_in_an_area() {
    let cells = |second: i64| {
        let area = if matches!(second, 3 | 4 | 8..=10 | 12 | 25) { "0,0,1,1" } else { "0.6,0,0.4,1" };
        area.parse::<Area>().unwrap().cells()
    };
    let records = [0, 10, 20].map(|from| EventRecord {
        start_us: at(0.0),
        open: from < 20,
        cells: (from..from + 10).map(cells).collect(),
        ..happened(1, "motion", from, from + 10)
    });
    let scene = scene_with(&records).await;
    let (server, query) = (scene.serve().await, format!("from={}&to={}&area=0,0,0.2,0.2", at(0.0), at(30.0)));
    let page_by_page = async |more: &str| {
        let (mut times, mut after) = (Vec::new(), String::new());
        loop {
            let page = server.get(&format!("/api/v1/events?{query}&limit=1&{more}{after}")).await.json();
            let seconds = |event: &Value| {
                ["start_us", "end_us"].map(|key| event[key].as_i64().unwrap() / 1_000_000 - BEGIN_S)
            };
            times.extend(page["events"].as_array().unwrap().iter().map(seconds));
            let Some(next) = page["next"].as_str().filter(|_| times.len() < 9) else { return times };
            after = format!("&after={next}");
        }
    };
    assert_eq!(page_by_page("order=oldest").await, [[0, 30]]);
    assert_eq!(page_by_page("order=oldest&visits=true").await, [[3, 5], [8, 13], [25, 26]]);
    assert_eq!(page_by_page("visits=true").await, [[25, 26], [8, 13], [3, 5]]);
    let marks =
        server.get(&format!("/api/v1/sites/shop-7/event-marks?{query}&step_ms=5000&amounts=true")).await;
    assert_eq!(marks.json()["cameras"][0]["amounts"], json!([40, 40, 40, 0, 0, 20]));
}

/// Down if it has no archive.
struct Node(Option<Archive>, Arc<AtomicUsize>);

impl ArchiveLink for Node {
    fn ask(&self, question: &[u8]) -> Result<Bytes, String> {
        self.1.fetch_add(1, Ordering::Relaxed);
        answer(self.0.as_ref().ok_or("is down")?, &NoUnfinishedSegments, question)
            .map_err(|error| error.to_string())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_events_of_two_nodes_are_one_list_and_a_dead_node_is_named() {
    let begun = EventRecord { open: true, ..happened(1, "motion", 10, 20) };
    let ended = EventRecord { open: false, from_us: at(20.0), to_us: at(25.0), ..begun.clone() };
    let own = scene_with(&[begun, happened(2, "sale", 31, 31)]).await;
    let other = scene_with(&[ended, happened(2, "sale", 30, 30), happened(3, "sale", 50, 50)]).await;
    let questions = Arc::new(AtomicUsize::new(0));
    let others = |site: &SiteId, archive: Option<&Archive>| {
        let (link, period) =
            (Box::new(Node(archive.cloned(), questions.clone())), TimeRange::new(UnixMicros::MIN, at(60.0)));
        OtherArchives::new(
            site,
            [OtherArchive { node: "hub-1".to_owned(), period, uploads_stalled: None, link }],
        )
    };
    let search = |archive, from| {
        let sites = (0..200).map(|number| SiteId::new(format!("shop-{number}")).unwrap());
        let sites = sites.map(|site| (site.clone(), others(&site, archive))).collect();
        search_events(&own.archive, &sites, &EventSearch::within(TimeRange::new(at(from), at(99.0)))).unwrap()
    };

    let page = search(Some(&other.archive), 0.0);
    let times: Vec<_> = page.events.iter().map(|event| (event.id.0, event.end_us)).collect();
    assert_eq!(times, [(3, at(50.0)), (2, at(30.0)), (1, at(25.0))]);
    assert_eq!((page.elsewhere.len(), questions.load(Ordering::Relaxed)), (0, 1));

    let page = search(None, 0.0);
    assert_eq!((page.events.len(), page.elsewhere.len()), (2, 200));
    assert_eq!(page.elsewhere[&site()], "on hub-1, which is down");
    assert!(search(None, 70.0).elsewhere.is_empty(), "it has nothing of that time");

    let marks = MarkSearch {
        with_amounts: false,
        events: EventSearch::within(TimeRange::new(at(0.0), at(99.0))),
        step: Duration::from_secs(20),
    };
    let found = others(&site(), Some(&other.archive)).event_marks(&own.archive, &site(), &marks).unwrap();
    assert_eq!(found.cameras[0].marks, [EventMark { from_us: at(10.0), to_us: at(50.0), alarm: true }]);
    assert!(others(&site(), None).event_marks(&own.archive, &site(), &marks).unwrap().elsewhere.is_some());
}
