//! The archive's writer. It commits changes in groups, in the order defined by [`wire::commit`].

use wire::commit::CommitStep;

use crate::event::Event;
use crate::indices::PlaceIx;
use crate::state::archive::{Change, MEDIA, Published};
use crate::state::place::Group;
use crate::violation::Invariant;
use crate::world::World;

/// Maximum changes per group.
const GROUP: usize = 256;

impl World {
    /// Queues a change for the writer.
    pub fn submit(&mut self, ix: PlaceIx, change: Change) {
        let Some(run) = &mut self.places[ix.index()].run else { return };
        run.changes.push_back(change);
        if run.group.is_none() {
            self.begin_group(ix);
        }
    }

    fn begin_group(&mut self, ix: PlaceIx) {
        let Some(run) = &mut self.places[ix.index()].run else { return };
        if run.changes.is_empty() {
            return;
        }
        let changes: Vec<_> = run.changes.drain(..run.changes.len().min(GROUP)).collect();
        let file = |change: &Change| match change {
            Change::Append { file, .. } => *file,
            _ => None,
        };
        let files = changes.iter().filter_map(file).collect();
        run.group = Some(Group { changes, files, done: 0, syncs: Vec::new(), entered: Vec::new() });
        self.begin_step(ix);
    }

    /// Begins the next step that takes time.
    fn begin_step(&mut self, ix: PlaceIx) {
        let order = self.stage.place_commit_order();
        loop {
            let place = &mut self.places[ix.index()];
            let Some(run) = &mut place.run else { return };
            let Some(group) = &mut run.group else { return };
            match order.get(group.done) {
                Some(CommitStep::PlaceFiles) => {
                    let syncs =
                        group.files.iter().filter_map(|(from, _)| place.archive.disk.begin_sync(*from));
                    group.syncs = syncs.collect();
                }
                Some(CommitStep::SyncFolders) => {}
                Some(CommitStep::WriteIndex) => {
                    place.archive.batch = Some(std::mem::take(&mut group.changes))
                }
                Some(CommitStep::Publish) => {
                    group.done += 1;
                    let entered = std::mem::take(&mut group.entered);
                    entered.into_iter().for_each(|change| self.publish(ix, change));
                    self.pump_site(ix);
                    continue;
                }
                None => {
                    run.group = None;
                    return self.begin_group(ix);
                }
            }
            let event = Event::Commit { place: ix, incarnation: run.incarnation };
            let wait = self.stage.sync_time(place.node);
            return self.stage.after(wait, event);
        }
    }

    /// Completes the current step and begins the next.
    pub fn commit_step(&mut self, ix: PlaceIx) {
        let order = self.stage.place_commit_order();
        let place = &mut self.places[ix.index()];
        let Some(group) = place.run.as_mut().and_then(|run| run.group.as_mut()) else { return };
        let step = order.get(group.done);
        group.done += 1;
        match step {
            Some(CommitStep::PlaceFiles) => {
                group.syncs.drain(..).for_each(|sync| place.archive.disk.finish_sync(sync));
                group.files.iter().for_each(|(from, to)| place.archive.disk.rename(*from, *to));
            }
            Some(CommitStep::SyncFolders) => place.archive.disk.sync_folder(MEDIA),
            Some(CommitStep::WriteIndex) => {
                let entered = self.batch_durable(ix);
                if let Some(group) = self.places[ix.index()].run.as_mut().and_then(|run| run.group.as_mut()) {
                    group.entered = entered;
                }
            }
            Some(CommitStep::Publish) | None => {}
        }
        self.begin_step(ix);
    }

    /// Applies the index batch, which is the commit point. Returns the notifications to publish.
    pub fn batch_durable(&mut self, ix: PlaceIx) -> Vec<Published> {
        let published = self.places[ix.index()].archive.apply_batch();
        for change in &published {
            if let Published::Committed { ledger, seq, .. } = change {
                self.note_committed(ix, ledger, *seq);
            }
        }
        published
    }

    fn publish(&mut self, ix: PlaceIx, change: Published) {
        let place = &mut self.places[ix.index()];
        let Some(run) = &mut place.run else { return };
        match change {
            Published::Opened(ledger) => {
                if let (Some(uplink), Some(facts)) = (&mut run.uplink, place.archive.facts(&ledger)) {
                    uplink.session.ledger_opened(facts);
                }
            }
            Published::Committed { ledger, seq, head, segment } => {
                let stream = run.streams.iter_mut().find(|stream| stream.ledger == ledger);
                if let (Some(stream), Some((_, parts))) = (stream, segment) {
                    stream.keyframes += u64::from(parts.saturating_sub(1));
                }
                if let Some(uplink) = &mut run.uplink {
                    uplink.session.committed(&ledger, seq, head, segment);
                }
            }
            Published::Ready => {
                run.ready = true;
                run.recovering = 0;
                let (incarnation, streams) = (run.incarnation, run.streams.len());
                for stream in (0..streams).filter(|stream| run.streams[*stream].is_wanted) {
                    self.stage.after(
                        std::time::Duration::ZERO,
                        Event::Connect { place: ix, incarnation, stream: super::recorder::short(stream) },
                    );
                }
            }
        }
    }

    /// Reports a committed entry to the oracle.
    fn note_committed(&mut self, ix: PlaceIx, ledger: &wire::LedgerId, seq: wire::Seq) {
        let place = &self.places[ix.index()];
        let Some(row) = place.archive.rows.get(ledger) else { return };
        let entry = &row.entries[usize::try_from(seq.0).unwrap_or(usize::MAX)];
        if let Err(what) = self.stage.oracle.committed(row.known, seq, entry.bytes()) {
            self.stage.violate(Invariant::Acked, what);
        }
    }
}
