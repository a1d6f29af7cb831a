//! `holdfast store status`, and the store's line in `holdfast status`.

use api::status::{NodeState, StoreJob, StoreState, StoreSummary};
use api::store::{StoreNode, StoreStatus};
use wire::UnixMicros;

use crate::client::clean;
use crate::commands::common::CommonArgs;
use crate::commands::table::{Cell, Table, Tone, cell, number};
use crate::commands::time::Clock;
use crate::commands::{colours, human};

/// Of more sites, those that are furthest behind are listed.
const SITES_LISTED_MAX: usize = 20;

const NO_STORE: &str = "\
This hub has no object store: each site's footage is on one node.
To add one, put [store] into the configuration of every full node, restart them, and run `holdfast store init`.
";

#[derive(clap::Args, Clone, Debug)]
#[command(after_help = "The exit status is 0 only if the hub has a store that works and has no problems.")]
pub struct Args {
    #[command(flatten)]
    common: CommonArgs,
}

pub(super) fn run(args: &Args) -> anyhow::Result<bool> {
    let client = args.common.open()?;
    let response = client.fetch::<StoreStatus>("/store")?;
    let store = response.value;
    let ok = store.summary.state == StoreState::Working && store.problems.is_empty();
    args.common.show(ok, &store, &describe(&store, &Clock::system().at(response.now), colours()))
}

/// The state, how far it is, and the hours left.
pub(in crate::commands) fn line(store: &StoreSummary, clock: &Clock) -> Cell {
    let (state, tone) = (store.state.description(), Tone::of(store.state == StoreState::Working));
    if !store.state.is_in_use() {
        return cell(state).tone(tone);
    }
    let mut text =
        format!("{state}: {}, {} to upload", progress(store, clock), human::bytes(store.pending_bytes));
    if let Some(hours) = store.hours_left {
        text += &format!("; room for {} without it", human::hours(hours));
    }
    cell(text).tone(tone)
}

fn progress(store: &StoreSummary, clock: &Clock) -> String {
    let until = match store.stored_until_us {
        _ if store.first_upload_bytes > 0 => "the first upload is under way".to_owned(),
        UnixMicros(..=0) => match store.waits_for.is_empty() {
            true => "waiting for each node's first upload since its start".to_owned(),
            false => return format!("some footage may be only on {}", store.waits_for.join(", ")),
        },
        until => format!("complete until {}", moment(until, clock)),
    };
    match store.waits_for.is_empty() {
        true => until,
        false => format!("{until} (more may be only on {})", store.waits_for.join(", ")),
    }
}

fn describe(store: &StoreStatus, clock: &Clock, colours: bool) -> String {
    let summary = &store.summary;
    if summary.state == StoreState::NoStore {
        return NO_STORE.to_owned();
    }
    let mut head = Table::new("");
    head.row([cell("store"), cell(summary.url.as_deref().unwrap_or("?"))]);
    head.row([cell("state"), line(summary, clock)]);
    let mut tables = Vec::new();
    if summary.state.is_in_use() {
        figures(summary, clock, &mut head);
        tables.push(nodes(&store.nodes, clock));
        tables.extend((!store.sites.is_empty()).then(|| sites(store, clock)));
    }
    let mut text = head.render(colours);
    if let Some(found) = &summary.protection {
        let sentences = [&found.verdict].into_iter().chain(&found.findings);
        text += &format!("\n{}\n", Vec::from_iter(sentences.map(|sentence| clean(sentence))).join("\n"));
    }
    for table in tables {
        text += &format!("\n{}", table.render(colours));
    }
    for problem in &store.problems {
        let (mark, message) = (Tone::Bad.paint("!", colours), clean(&problem.message));
        text +=
            &format!("\n{mark} {message}\n  {}\n  {}\n", clean(&problem.consequence), clean(&problem.advice));
    }
    text
}

fn figures(store: &StoreSummary, clock: &Clock, head: &mut Table) {
    let [stored, cached] = [store.stored_bytes, store.cached_bytes].map(human::bytes);
    head.row([cell("footage"), cell(format!("{stored} stored, {cached} cached on the nodes"))]);
    let made = &store.requests;
    let requests = format!(
        "{} PUT, {} GET, {} LIST, {} DELETE since the nodes started; {} failed",
        made.puts, made.gets, made.lists, made.deletes, made.failed
    );
    head.row([cell("requests"), cell(requests)]);
    let jobs = [
        ("last backup", &store.backup),
        ("last expiry", &store.expiry),
        ("last verified", &store.verification),
    ];
    let locked = store.protection.as_ref().map(|found| &found.worst).filter(|worst| worst.lock.is_some());
    for (name, done) in jobs.into_iter().chain(locked.map(|worst| ("locks checked", &worst.upkeep))) {
        head.row([cell(name), job(done, clock)]);
    }
}

fn job(job: &StoreJob, clock: &Clock) -> Cell {
    let done = job.done_us.map_or("not since the nodes started".to_owned(), |at| moment(at, clock));
    match &job.failure {
        Some(failure) => cell(format!("{done}; FAILING: {}", failure.why)).tone(Tone::Bad),
        None => cell(done),
    }
}

fn nodes(nodes: &[StoreNode], clock: &Clock) -> Table {
    let headings = ["NODE", ">BEHIND", ">TO UPLOAD", ">CACHED", ">INDEX AGE", ">ROOM", ">LASTS", "DETAIL"];
    let mut table = Table::with_heading(&headings);
    for node in nodes {
        let known = node.report.as_ref().map(|report| {
            [
                human::bytes(report.pending_bytes),
                human::bytes(report.cached_bytes),
                age(report.indexed_us.unwrap_or_default(), clock),
                human::bytes(report.room_bytes),
                report.hours_left.map_or("–".to_owned(), human::hours),
            ]
        });
        let figures = known.unwrap_or_else(|| ["?"; 5].map(str::to_owned));
        let detail = match node.report.as_ref().and_then(|report| report.failure.as_ref()) {
            Some(failure) => &failure.why,
            None if node.state == NodeState::Up => "",
            None => node.state.description(),
        };
        let first = [cell(&node.name), number(age(node.stored_until_us, clock))];
        table.row(first.into_iter().chain(figures.map(number)).chain([cell(detail).tone(Tone::Bad)]));
    }
    table
}

fn sites(store: &StoreStatus, clock: &Clock) -> Table {
    let mut table = Table::with_heading(&["SITE", ">BEHIND", ">TO UPLOAD", ">STORED"]);
    let mut sites = Vec::from_iter(&store.sites);
    let others = sites.len().saturating_sub(SITES_LISTED_MAX);
    if others > 0 {
        sites.sort_by_key(|(_, site)| site.stored_until_us);
    }
    for (name, site) in sites.into_iter().take(SITES_LISTED_MAX) {
        let [pending, stored] = [site.pending_bytes, site.stored_bytes].map(human::bytes).map(number);
        table.row([cell(name), number(age(site.stored_until_us, clock)), pending, stored]);
    }
    if others > 0 {
        table.row([cell(format!("{others} more (--json)")).tone(Tone::Dim)]);
    }
    table
}

fn age(at: UnixMicros, clock: &Clock) -> String {
    if at.0 <= 0 { "?".to_owned() } else { human::duration(clock.now.since(at)) }
}

fn moment(at: UnixMicros, clock: &Clock) -> String {
    format!("{}, {} ago", clock.short(at), age(at, clock))
}
