//! `holdfast-bench events`: how long searches take in a month of one site that has all the events.
//!
//! The events go through the archive's writer, as from an upload. The index and the HTTP server are real, and run in this
//! process. Of 100 events, 80 are motion with cells, 10 are persons with an area, and 10 are sales, each with its own text and fields.
//! One event in 100,000 is rare: a refund with a word of its own, in a corner where nothing else happens.
//! One more camera is never still for a day, and has 20 visits to that corner.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, ensure};
use api::events::{Area, EventDetails, EventId, EventRecord, EventSource, FieldValue};
use archive::{ArchiveChange, VaultArchive, VaultChange};
use ops::client::Client;
use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};
use serve::Token;
use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::{LedgerId, OriginId, Seq, UnixMicros};

use crate::latency::Latency;
use crate::reconcile::archives::{self, SITE};

const MS_MAX: f64 = 200.0;
const VISITS_MS_MAX: f64 = 300.0;
const FIELDS_MS_MAX: f64 = 1000.0;
const VISITS: u32 = 20;
const DAY: Duration = Duration::from_secs(24 * 3600);
const BEGIN: UnixMicros = UnixMicros(1_790_000_000_000_000);
const MONTH: Duration = Duration::from_secs(30 * 24 * 3600);
const CAMERAS: u64 = 16;
const RARE_EVERY: u64 = 100_000;
const PAGE: u64 = 100;
const ENTRIES_PER_COMMIT: usize = 10_000;
const CORNER: Area = Area { x: 0.9, y: 0.9, width: 0.1, height: 0.1 };
const GOODS: [&str; 6] = ["coffee", "milk", "bread", "apples", "batteries", "newspaper"];

#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Args {
    /// In the month, of 16 cameras together. Allow 1 GB of disk for each million
    #[arg(long, default_value_t = 10_000_000, value_parser = clap::value_parser!(u64).range(2000..=100_000_000))]
    events: u64,
    /// Where the archive is made; by default among the temporary files
    #[arg(long)]
    dir: Option<PathBuf>,
    /// The last line of the output is one JSON object
    #[arg(long)]
    json: bool,
}

struct Case {
    name: &'static str,
    path: String,
    /// Events, or cameras with marks.
    expected: u64,
    ms_max: f64,
}

/// Returns whether the target is met.
pub(crate) fn run(args: &Args) -> anyhow::Result<bool> {
    let parent = args.dir.clone().unwrap_or_else(std::env::temp_dir);
    let dir =
        tempfile::Builder::new().prefix("holdfast-events-").tempdir_in(parent).context("make a folder")?;
    let (each, began) = (args.events / CAMERAS, wire::clock::now());
    fill(&archives::open_site(dir.path())?, each).context("fill the archive")?;
    let fill_s = began.elapsed().as_secs_f64();
    let archive = archives::open_site(dir.path())?;
    crate::archive::await_idle()?;
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
    let base = runtime
        .block_on(crate::coverage::listen(archive.for_recorder(), Token::load_or_generate(dir.path())?))?;
    let client = Client::open(&base, &dir.path().join("http-token"), Duration::from_secs(60))?;

    let (mut times, mut worst_ms, mut ok) = (serde_json::Map::new(), 0.0_f64, true);
    for Case { name, path, expected, ms_max } in cases(each * CAMERAS) {
        let ask = || {
            let answer = client.get(&path)?;
            let found = answer.get("events").unwrap_or(&answer["cameras"]).as_array().map_or(0, Vec::len);
            ensure!(found as u64 == expected, "{path} gives {found}, not {expected}");
            Ok(())
        };
        let began = wire::clock::now();
        ask()?;
        let first_ms = began.elapsed().as_secs_f64() * 1000.0;
        let latency = Latency::of(ask)?;
        eprintln!("{name}: {first_ms:.1} ms at first, then {latency}; the target is {ms_max} ms");
        ok &= first_ms.max(latency.p99_ms) < ms_max;
        worst_ms = worst_ms.max(first_ms).max(latency.p99_ms);
        times.insert(
            name.to_owned(),
            json!({ "first": first_ms, "p50": latency.p50_ms, "p99": latency.p99_ms }),
        );
    }
    if args.json {
        let (events, times) = (each * CAMERAS, Value::Object(times));
        println!(
            "{}",
            json!({ "events": events, "fill_s": fill_s, "search_ms": times, "worst_ms": worst_ms, "ok": ok })
        );
    }
    Ok(ok)
}

fn cases(events: u64) -> Vec<Case> {
    let (month, rare) = (format!("from={BEGIN}&to={}", BEGIN + MONTH), events.div_ceil(RARE_EVERY).min(PAGE));
    let search = |name, query: &str, expected| Case {
        name,
        path: format!("/events?site={SITE}&{month}&{query}"),
        expected,
        ms_max: MS_MAX,
    };
    let by_fields = |name, query, expected| Case { ms_max: FIELDS_MS_MAX, ..search(name, query, expected) };
    let busy_day = |name, route: &str, expected| Case {
        name,
        path: format!("{route}&camera=busy&from={}&to={}", BEGIN + MONTH, BEGIN + MONTH + DAY),
        expected,
        ms_max: VISITS_MS_MAX,
    };
    vec![
        search("first_page", "order=newest", PAGE),
        search("rare_kind", "kind=refund", rare),
        search("rare_text", "text=UMBRELLA", rare),
        search("one_receipt", &format!("text={}", receipt_number(1001)), 1),
        search("absent_text", "text=giraffe", 0),
        search("rectangle", "area=0.2,0.2,0.1,0.1", PAGE),
        search("rare_rectangle", &format!("area={CORNER}"), rare),
        Case {
            name: "marks",
            path: format!("/sites/{SITE}/event-marks?{month}"),
            expected: CAMERAS,
            ms_max: MS_MAX,
        },
        by_fields("refunds_by_fields", "kind=refund&where=total%3E50&where=cashier=7", rare),
        by_fields("rare_number", "where=total%3E100", rare),
        // No hour can be skipped for it, so the fields of every sale are read.
        by_fields("absent_field_text", "where=payment=voucher", 0),
        busy_day("visits", &format!("/events?visits=true&area={CORNER}"), VISITS.into()),
        busy_day("amounts", &format!("/sites/{SITE}/event-marks?amounts=true"), 1),
    ]
}

/// Camera by camera and with ids that count up, which only makes filling faster.
fn fill(archive: &VaultArchive, each: u64) -> anyhow::Result<()> {
    let (site, mut random) = (archives::site()?, Xoshiro256PlusPlus::seed_from_u64(1));
    let interval_us = i64::try_from(MONTH.as_micros() / u128::from(each))?;
    for camera in 0..CAMERAS {
        eprintln!("writing {each} events of camera {} of {CAMERAS}", camera + 1);
        let ledger = LedgerId { origin: OriginId([1; 16]), stream: format!("cam-{camera:02}/main").parse()? };
        archive.submit_blocking(ArchiveChange::Open {
            ledger: ledger.clone(),
            site: site.clone(),
            opened: BEGIN,
        })?;
        for first in (0..each).step_by(ENTRIES_PER_COMMIT) {
            let entry = |place: u64| {
                let start = UnixMicros(
                    BEGIN.0 + place.cast_signed() * interval_us + random.random_range(0..interval_us),
                );
                Entry::new(start, Kind::Event(event(camera * each + place, start, &mut random).to_entry()))
            };
            let entries = (first..each).take(ENTRIES_PER_COMMIT).map(entry).collect();
            let (site, ledger) = (site.clone(), ledger.clone());
            archive.submit_blocking(VaultChange::Entries {
                site,
                ledger,
                first: Seq(first),
                entries,
                receipts: vec![],
            })?;
        }
    }
    let ledger = LedgerId { origin: OriginId([1; 16]), stream: "busy/main".parse()? };
    archive.submit_blocking(ArchiveChange::Open {
        ledger: ledger.clone(),
        site: site.clone(),
        opened: BEGIN,
    })?;
    let entries = never_still(&mut random)
        .map(|record| Entry::new(record.from_us, Kind::Event(record.to_entry())))
        .collect();
    archive.submit_blocking(VaultChange::Entries {
        site,
        ledger,
        first: Seq(0),
        entries,
        receipts: vec![],
    })?;
    Ok(())
}

/// The records of one event that lasts for the day after the month.
fn never_still(random: &mut Xoshiro256PlusPlus) -> impl Iterator<Item = EventRecord> {
    const RECORDS: u32 = 8640;
    (0..RECORDS).map(|place| {
        let (mut record, from_us) = (event(3, BEGIN + MONTH, random), BEGIN + MONTH + DAY / RECORDS * place);
        record.cells = vec![record.cells[0]; 10];
        if place % (RECORDS / VISITS) == 0 {
            record.cells[4] = CORNER.cells();
        }
        EventRecord { from_us, to_us: from_us + DAY / RECORDS, open: true, ..record }
    })
}

fn event(number: u64, start: UnixMicros, random: &mut Xoshiro256PlusPlus) -> EventRecord {
    let area = Area {
        x: random.random_range(0.0..0.6),
        y: random.random_range(0.0..0.6),
        width: 0.15,
        height: 0.15,
    };
    let sale = |goods| {
        Some(format!("Receipt {}: {goods}, {}.{:02} EUR", receipt_number(number), number % 97, number % 89))
    };
    let (till, module) =
        (|| EventSource::Api("till".to_owned()), |name: &str| EventSource::Module(name.to_owned()));
    let details = |kind: &str, area, text| EventDetails {
        kind: kind.to_owned(),
        area,
        text,
        ..EventDetails::default()
    };
    let (source, mut details, cells) = match number % 10 {
        _ if number.is_multiple_of(RARE_EVERY) => {
            (till(), details("refund", Some(CORNER), sale("umbrella")), vec![])
        }
        1 => (till(), details("sale", None, sale(GOODS[random.random_range(0..GOODS.len())])), vec![]),
        2 => (module("people"), details("person", Some(area), None), vec![]),
        _ => (module("motion"), details("motion", Some(area), None), vec![area.cells(); 3]),
    };
    if source == till() {
        let (total, cashier) = if details.kind == "refund" { (120, 7) } else { (number % 97, number % 13) };
        let fields = [
            ("total", format!("{total}.{:02}", number % 89)),
            ("cashier", cashier.to_string()),
            ("payment", "cash".to_owned()),
        ];
        details.fields = fields.map(|(name, value)| (name.to_owned(), FieldValue::of_text(&value))).into();
    }
    let to_us = start + Duration::from_secs(cells.len() as u64);
    EventRecord {
        id: EventId(number),
        source,
        start_us: start,
        from_us: start,
        to_us,
        open: false,
        follows_standby: false,
        details,
        cells,
    }
}

/// Nine digits, which no other event has.
fn receipt_number(number: u64) -> u64 {
    100_000_000 + number * 7919 % 900_000_000
}
