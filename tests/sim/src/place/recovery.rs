//! Crashes and startup recovery.
//!
//! Every start draws a new origin. Files that were left open or have no entry are truncated to their intact parts and
//! added to the new run's ledgers. Only then are the previous run's ledgers ended.

use bytes::Bytes;
use wire::proto::entry::Kind;
use wire::recovery::{RecoveryPlan, RecoveryStep};
use wire::{LedgerId, OriginId, SegmentNumber, StreamId, proto};

use crate::content;
use crate::event::Event;
use crate::indices::PlaceIx;
use crate::model::disk::Name;
use crate::mutant::Mutant;
use crate::place::recorder::true_us;
use crate::reach::State;
use crate::state::archive::{self, Change, MEDIA, OPEN};
use crate::state::conn::End;
use crate::state::place::{Run, StreamRun};
use crate::streams::{camera_of, stream_name};
use crate::time::ms;
use crate::world::World;

impl World {
    /// Recovers the archive and starts recording `cameras`.
    pub fn start_run(&mut self, ix: PlaceIx, cameras: &[usize]) {
        let place = &mut self.places[ix.index()];
        let incarnation = self.stage.node(place.node).incarnation;
        let mut ledgers: Vec<_> = place.archive.open_ledgers().cloned().collect();
        let last =
            ledgers.first().map(|id| id.origin).filter(|_| self.stage.mutant == Some(Mutant::OriginReuse));
        ledgers.retain(|id| Some(id.origin) != last);
        let files = self.left_files(ix);
        let streams = cameras.iter().map(|camera| stream_name(*camera));
        let drawn = &mut self.stage.chance.record;
        let draw = || last.map_or_else(|| drawn.id(), |last| last.0);
        let RecoveryPlan { origin, steps, .. } = RecoveryPlan::plan(draw, streams, files, ledgers);
        self.places[ix.index()].run = Some(Run {
            incarnation,
            origin,
            ready: false,
            recovering: 0,
            streams: Vec::new(),
            changes: std::collections::VecDeque::new(),
            group: None,
            beats: 0,
            epoch: decide::Epoch::default(),
            holds: true,
            uplink: None,
        });
        let (host, site) = (self.name_of(ix), self.places[ix.index()].site);
        self.stage.log(|| format!("{host} records for {site} as origin {}", short(origin)));
        for step in steps {
            match step {
                RecoveryStep::OpenLedger(ledger) => {
                    let camera = camera_of(&ledger.stream);
                    let stream = self.open_stream(ix, camera);
                    if let Some(run) = &mut self.places[ix.index()].run {
                        run.streams[stream].is_wanted = cameras.contains(&camera);
                    }
                }
                RecoveryStep::AddFile { file, .. } => self.recover_file(ix, file),
                RecoveryStep::EndLedger(ledger) => self.submit(ix, Change::End { ledger }),
            }
        }
        self.submit(ix, Change::Ready);
        self.stage.after(ms(100), Event::Dial { place: ix, incarnation });
        let first = self.stage.chance.record.span(ms(100), ms(1_000));
        self.stage.after(first, Event::Beat { place: ix, incarnation });
        if site.node() == self.places[ix.index()].node {
            self.stage.after(first, Event::Effect { node: site.node(), incarnation, site });
        }
    }

    /// Returns the index of a camera's stream, creating it if necessary.
    pub fn open_stream(&mut self, ix: PlaceIx, camera: usize) -> usize {
        let now = self.stage.now;
        let place = &mut self.places[ix.index()];
        let Some(run) = &mut place.run else { return 0 };
        if let Some(index) = run
            .streams
            .iter()
            .position(|stream| stream.camera == camera && stream.ledger.origin == run.origin)
        {
            return index;
        }
        let ledger = LedgerId { origin: run.origin, stream: stream_name(camera) };
        let next = place.archive.rows.get(&ledger).and_then(|row| row.numbers.last_key_value());
        let next = SegmentNumber(next.map_or(0, |(number, _)| number.0 + 1));
        run.streams.push(StreamRun::new(camera, ledger.clone(), next, now));
        let index = run.streams.len() - 1;
        let known = self.stage.oracle.ledger(&ledger, place.site);
        self.submit(ix, Change::Open { ledger, known });
        index
    }

    /// Finds the files that earlier runs left without an entry, and truncates them to their intact parts.
    fn left_files(&mut self, ix: PlaceIx) -> Vec<(StreamId, Name)> {
        let place = &mut self.places[ix.index()];
        let open_rows: Vec<_> = place.archive.rows.iter().filter(|(_, row)| !row.ended).collect();
        let mut left: Vec<Name> = place.archive.disk.list(OPEN).collect();
        let nameless = |name: &Name| {
            let row = open_rows.iter().find(|(_, row)| row.known == name.file.0);
            row.is_some_and(|(_, row)| !row.numbers.contains_key(&SegmentNumber(name.file.1)))
        };
        left.extend(place.archive.disk.list(MEDIA).filter(nameless));
        let disk = &mut place.archive.disk;
        left.retain(|name| {
            let whole = disk.read(*name).map_or(0, content::intact_part_count);
            match whole {
                0 | 1 => disk.remove(*name), // the real archive moves it to `discarded/`
                _ => disk.truncate(*name, whole),
            }
            whole >= 2
        });
        left.into_iter().map(|name| (self.stage.oracle.id_of(name.file.0).stream.clone(), name)).collect()
    }

    fn recover_file(&mut self, ix: PlaceIx, name: Name) {
        let state = if name.folder == OPEN { State::TailRecovered } else { State::FileWithoutEntry };
        self.stage.reach.note(state);
        let before = self.stage.oracle.id_of(name.file.0);
        let index = self.open_stream(ix, camera_of(&before.stream));
        let place = &mut self.places[ix.index()];
        let at = self.stage.node(place.node).clock.wall(self.stage.now);
        let Some(run) = &mut place.run else { return };
        run.recovering += 1;
        let stream = &mut run.streams[index];
        let number = stream.next;
        stream.next = SegmentNumber(number.0 + 1);
        let ledger = stream.ledger.clone();
        let known = self.stage.oracle.ledger(&ledger, place.site);
        let Some(parts) = place.archive.disk.read(name) else { return };
        let body = archive::segment(number, parts, filmed(parts), Some(name_of(&before, name.file.1)));
        let to = Name { folder: MEDIA, file: (known, number.0) };
        let kind = Box::new(Kind::Segment(body));
        self.submit(ix, Change::Append { ledger, at, kind, file: Some((name, to)) });
    }

    /// Crashes the place's process. If `power` is set, unsynced data may be lost too.
    pub fn crash_run(&mut self, ix: PlaceIx, power: bool) {
        let place = &mut self.places[ix.index()];
        if let Some(run) = place.run.take() {
            self.stage.reach.note_if(!run.ready && run.recovering > 0, State::RecoveryInterrupted);
            for stream in &run.streams {
                if let Some(on) = stream.on {
                    self.sites[place.site.index()].cameras[stream.camera].close_session(on.resets);
                }
            }
            if let Some(uplink) = run.uplink {
                self.stage.close(uplink.conn, End::Site);
            }
        }
        let archive = &mut self.places[ix.index()].archive;
        let survives = !power || self.stage.chance.disk.coin();
        if power {
            let lost = archive.disk.power_cut(&mut self.stage.chance.disk);
            self.stage.reach.note_if(lost.writes > 0 || !survives, State::UnsyncedWriteLost);
            self.stage.reach.note_if(lost.torn > 0, State::TornWrite);
            self.stage.reach.note_if(lost.names > 0, State::NameLost);
        }
        if survives {
            self.batch_durable(ix);
        } else {
            archive.batch = None;
        }
    }
}

fn name_of(ledger: &LedgerId, number: u64) -> proto::SegmentName {
    proto::SegmentName {
        origin: Bytes::copy_from_slice(&ledger.origin.0),
        stream: ledger.stream.as_str().to_owned(),
        number,
    }
}

/// The time span of a file's fragments.
fn filmed(parts: &[Bytes]) -> (i64, i64) {
    let spans: Vec<_> = parts.iter().skip(1).filter_map(|part| content::fragment_span(part)).collect();
    let start = spans.first().map_or(0, |span| true_us(span.0));
    (start, spans.last().map_or(start, |span| true_us(span.1)))
}

/// Abbreviates an origin for the trace.
pub fn short(origin: OriginId) -> String {
    origin.to_string()[..6].to_owned()
}
