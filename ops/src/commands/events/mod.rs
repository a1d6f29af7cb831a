//! `holdfast events`.

mod entries;
mod follow;
mod import;
mod search;
mod upload;

use anyhow::{anyhow, ensure};
use api::events::{Area, Condition, ENTRY_KIND, TypedEvent, read_kind};
use api::footage::Events;
use serde::Serialize;
use wire::UnixMicros;

use super::camera::{CameraArgs, SelectedStream};
use super::range::RangeArgs;
use super::target::TargetArgs;
use super::time::{Clock, FORMS};
use super::{colours, print, print_result};
use crate::client::{Client, Verbatim, clean};
use search::{Extent, Found, Search};

/// How many events are shown without `--limit`.
const LIMIT_DEFAULT: u32 = 1000;

/// Arguments of `holdfast events`.
#[derive(clap::Args, Clone, Debug)]
#[command(after_help = FORMS)]
pub struct Args {
    /// Camera id, or SITE/ID; also shows its recorder's notes, such as reconnections [default: all cameras]
    camera: Option<String>,
    /// Only these sites, separated by commas
    #[arg(long, value_delimiter = ',')]
    site: Vec<String>,
    /// Only cameras with these ids, separated by commas
    #[arg(
        long = "camera",
        visible_alias = "cameras",
        value_name = "CAMERAS",
        value_delimiter = ',',
        conflicts_with = "camera"
    )]
    cameras: Vec<String>,
    /// Name of the stream whose notes are shown [default: main]
    #[arg(long, requires = "camera")]
    stream: Option<String>,
    #[command(flatten)]
    range: RangeArgs,
    /// Only these kinds, separated by commas: `motion`, `person`, `sale`. With CAMERA also the start of a kind of note: `onvif`,
    /// `camera.`, `replication.forecast`
    #[arg(long, value_delimiter = ',')]
    kind: Vec<String>,
    /// Leave out these kinds, separated by commas
    #[arg(long, value_name = "KIND", value_delimiter = ',')]
    not_kind: Vec<String>,
    /// Only events of this source: `camera`, `module:NAME`, `api:NAME`
    #[arg(long)]
    source: Option<String>,
    /// Only events with this in their text or label
    #[arg(long, allow_hyphen_values = true)]
    text: Option<String>,
    /// Only events in this part of the picture, from 0 to 1: 0.5,0,0.5,1 is the right half
    #[arg(long, value_name = "X,Y,WIDTH,HEIGHT")]
    area: Option<Area>,
    /// List each stretch in which something moved in the area, instead of whole events
    #[arg(long, conflicts_with = "follow")]
    visits: bool,
    /// Only events whose field meets this; repeat for more: 'total>50', cashier=7
    #[arg(long = "where", value_name = "CONDITION")]
    conditions: Vec<Condition>,
    /// Show only this many events, the newest. Without it, the command shows 1000, and fails if there are more
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    limit: Option<u32>,
    /// Go on printing events as they begin and end; with --json, one object a line
    #[arg(long, short, conflicts_with = "to")]
    follow: bool,
    /// Print JSON instead of text, with the full data of each event
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    journal: import::ImportArgs,
    #[command(flatten)]
    target: TargetArgs,
}

/// Scripts rely on `events` being a stream's entries.
#[derive(Serialize)]
struct OfCamera<'a> {
    #[serde(flatten)]
    entries: &'a Verbatim<Events>,
    typed_events: &'a [Verbatim<TypedEvent>],
}

/// What one call shows.
struct Listing<'a> {
    args: &'a Args,
    daemon: Client,
    clock: Clock,
    range: (UnixMicros, UnixMicros),
}

/// `holdfast events`. Returns whether it has shown all that was asked for.
pub fn run(args: &Args) -> anyhow::Result<bool> {
    if let Some((file, camera)) = args.journal.import.as_ref().zip(args.camera.as_ref()) {
        return args.import(file, camera);
    }
    let clock = Clock::system();
    let range = args.range.read(&clock)?;
    let daemon = args.target.open()?;
    let stream = args.camera.as_ref().map(|camera| {
        ensure!(args.site.len() <= 1, "with several sites, name the camera with --camera");
        CameraArgs::new(camera, args.site.first().cloned(), args.stream.clone()).choose(&daemon)
    });
    let stream = stream.transpose()?;
    let range = match &stream {
        Some(SelectedStream { site, .. }) => range.at_site(site, &daemon, &clock)?,
        None => range.at_sites(&args.site, &daemon, &clock)?,
    };
    let listing = Listing { args, daemon, clock, range };
    match (&stream, args.kinds().as_slice()) {
        (Some(stream), [kind]) if args.is_plain() && entries::is_kind(kind) => listing.entries(stream, kind),
        (Some(stream), []) if args.is_plain() => listing.everything_of(stream),
        (stream, _) => listing.search(stream.as_ref()),
    }
}

impl Args {
    fn import(&self, file: &std::path::Path, camera: &str) -> anyhow::Result<bool> {
        ensure!(
            self.site.len() <= 1 && self.kind.len() <= 1,
            "a journal takes at most one --site and one --kind"
        );
        let journal = self.journal.read(file, self.kind.first())?;
        if self.journal.dry_run {
            return import::show(&journal, self.json);
        }
        let daemon = self.target.open()?;
        // A token that only posts events may not list cameras.
        if let Some(named) = camera.split_once('/').or_else(|| Some((self.site.first()?.as_str(), camera))) {
            return import::send(&daemon, named, &journal, self.json);
        }
        let chosen = CameraArgs::new(camera, None, None).choose(&daemon)?;
        import::send(&daemon, (&chosen.site, &chosen.camera), &journal, self.json)
    }

    fn kinds(&self) -> Vec<&str> {
        self.kind.iter().map(|kind| kind.trim()).filter(|kind| !kind.is_empty()).collect()
    }

    /// Whether it asks for nothing that only typed events have.
    fn is_plain(&self) -> bool {
        !self.follow
            && self.not_kind.is_empty()
            && self.source.is_none()
            && self.text.is_none()
            && self.area.is_none()
            && !self.visits
            && self.conditions.is_empty()
    }

    fn search(&self, stream: Option<&SelectedStream>) -> anyhow::Result<Search> {
        let kinds = |option: &str, typed: Vec<&str>| {
            typed
                .into_iter()
                .map(read_kind)
                .collect::<Result<_, _>>()
                .map_err(|error| anyhow!("{option}: {error}"))
        };
        let names = |typed: &[String]| typed.iter().map(|name| name.trim().to_owned()).collect();
        Ok(Search {
            sites: stream.map_or_else(|| names(&self.site), |stream| vec![stream.site.clone()]),
            cameras: stream.map_or_else(|| names(&self.cameras), |stream| vec![stream.camera.clone()]),
            kinds: kinds("--kind", self.kinds())?,
            not_kinds: kinds("--not-kind", self.not_kind.iter().map(String::as_str).collect())?,
            source: self.source.clone(),
            text: self.text.clone(),
            area: self.area,
            visits: self.visits,
            conditions: self.conditions.clone(),
        })
    }
}

impl Listing<'_> {
    fn find(&self, search: &Search) -> anyhow::Result<Found> {
        let (from, to) = self.range;
        // A daemon whose clock is ahead has events after our present.
        let to = (!self.args.follow && to != self.clock.now).then_some(to);
        search
            .run(&self.daemon, Extent { from, to, limit: self.args.limit.unwrap_or(LIMIT_DEFAULT) as usize })
    }

    /// Whether nothing is missing but what `--limit` was given to leave out.
    fn is_complete(&self, more: bool, elsewhere: Option<&String>) -> bool {
        elsewhere.is_none() && (!more || self.args.limit.is_some())
    }

    fn print(&self, stream: Option<&SelectedStream>, text: &str) -> anyhow::Result<()> {
        let subject = stream.map_or_else(String::new, |stream| format!("{stream}   "));
        print(&format!("{subject}{}\n\n{text}", self.clock.heading(self.range.0, self.range.1)))
    }

    fn search(&self, stream: Option<&SelectedStream>) -> anyhow::Result<bool> {
        let search = self.args.search(stream)?;
        let found = self.find(&search)?;
        let ok = self.is_complete(found.more, found.elsewhere.as_ref());
        match (self.args.follow, self.args.json, stream) {
            (true, json, _) => return follow::run(&self.daemon, &search, found, json),
            (false, true, _) if search.visits => print_result(ok, &found.as_visits()?)?,
            (false, true, Some(stream)) => stream.print_result(ok, &found)?,
            (false, true, None) => print_result(ok, &found)?,
            (false, false, _) => self.print(stream, &found.describe(&self.clock, colours()))?,
        }
        Ok(ok)
    }

    fn entries(&self, stream: &SelectedStream, kind: &str) -> anyhow::Result<bool> {
        let events = entries::fetch(&self.daemon, stream, self.range, kind)?;
        let ok = self.is_complete(events.more, events.elsewhere.as_ref());
        match self.args.json {
            true => stream.print_result(ok, &events)?,
            false => self.print(Some(stream), &self.describe(&events))?,
        }
        Ok(ok)
    }

    fn describe(&self, events: &Events) -> String {
        entries::table(events, &self.clock).render(colours()) + &entries::rest(events, &self.clock)
    }

    fn everything_of(&self, stream: &SelectedStream) -> anyhow::Result<bool> {
        let all = entries::fetch(&self.daemon, stream, self.range, "")?;
        let found = self.find(&self.args.search(Some(stream))?)?;
        let ok =
            self.is_complete(found.more || all.more, found.elsewhere.as_ref().or(all.elsewhere.as_ref()));
        if self.args.json {
            let typed_events = &found.events;
            return stream.print_result(ok, &OfCamera { entries: &all, typed_events }).map(|()| ok);
        }
        let (mut text, mut notes) = (found.describe(&self.clock, colours()), all.typed.clone());
        notes.events.retain(|event| event.kind != ENTRY_KIND && event.kind != entries::METADATA);
        if !notes.events.is_empty() {
            text += &format!(
                "\nNotes of the recorder:\n{}",
                entries::table(&notes, &self.clock).render(colours())
            );
        }
        if let Some(last) = all.events.last().filter(|_| all.more) {
            text += &format!(
                "\nthere may be later notes of the recorder: --from '{}'\n",
                self.clock.full(last.at_us)
            );
        }
        if all.events.iter().any(|event| event.kind == entries::METADATA) {
            text += "\n`--kind onvif` lists the camera's own messages\n";
        }
        if let Some(place) = all.elsewhere.as_ref().filter(|_| found.elsewhere.is_none()) {
            text += &format!("\nNOT complete: there may be more {}\n", clean(place));
        }
        self.print(Some(stream), &text).map(|()| ok)
    }
}
