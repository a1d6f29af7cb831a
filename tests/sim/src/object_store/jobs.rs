//! What a node does with the store, one step at a time, so that it can fail between any two.

use std::collections::{BTreeMap, VecDeque};

use archive::{LedgerUpdate, Pack, PackId, PackedSegment};
use decide::CameraId;
use decide::expiry::{ExpiryPlan, Planner, StoredFootage, StoredPack};
use wire::{LedgerId, RangeSet, UnixMicros};

use super::bucket::IndexObject;
use super::event::{Event, Job, JobKind, NodeEvent, Process, Request, Step};
use super::world::{Health, LATE_MAX, SITES, StoreWorld, keeper_in, node_id};
use crate::mutant::Mutant;
use crate::reach::State;
use crate::time::secs;

const LIST_TICKS: u64 = 10;
const EXPIRY_TICKS: u64 = 31;
const PACK_SEGMENTS_MAX: usize = 3;

impl StoreWorld {
    pub(super) fn tick_jobs(&mut self, node: usize, count: u64) {
        if !self.nodes[node].is_running() {
            return;
        }
        let is_due = |ticks: u64, offset: usize| (count + offset as u64).is_multiple_of(ticks);
        if is_due(LIST_TICKS, node) && !self.bucket.is_down {
            self.follow(node);
        }
        for site in 0..SITES {
            let is_idle = |world: &Self, kind| !world.nodes[node].jobs.contains(&(site, kind));
            if is_due(self.upload_ticks, 3 * node + site) && is_idle(self, JobKind::Upload) {
                let steps = self.plan_upload(node, site);
                self.begin(node, Job { site, kind: JobKind::Upload, steps });
            }
            let keeps = keeper_in(&self.nodes[node].state, &self.names.sites[site]) == Some(node);
            if is_due(EXPIRY_TICKS, 7 * site) && keeps && !self.is_calm() && is_idle(self, JobKind::Expiry) {
                let steps = self.plan_expiry(node, site);
                self.begin(node, Job { site, kind: JobKind::Expiry, steps });
            }
        }
    }

    fn begin(&mut self, node: usize, job: Job) {
        if !job.steps.is_empty() {
            self.nodes[node].jobs.insert((job.site, job.kind));
            self.tell(self.process(node), NodeEvent::Continue(job));
        }
    }

    /// Applies what a listing finds, in any order. Once faults have ended, in the order of uploading.
    fn follow(&mut self, node: usize) {
        let applied = &self.nodes[node].disks.applied;
        let listed = self
            .bucket
            .index
            .iter()
            .filter(|(object, from)| *from <= self.now && !applied.contains(&object.name));
        let mut new: Vec<_> = listed.map(|(object, _)| object.clone()).collect();
        while !new.is_empty() {
            let at =
                if self.chance.permille(200) && !self.is_calm() { self.chance.below(new.len()) } else { 0 };
            self.apply(node, &new.remove(at));
        }
        self.nodes[node].disks.has_listed = true;
    }

    fn apply(&mut self, node: usize, object: &IndexObject) {
        let (revives, mut is_applied) = (self.mutant == Some(Mutant::ReviveExpired), true);
        for (ledger, update) in &object.updates {
            let disks = &mut self.nodes[node].disks;
            let known = disks.sites[object.site].open(ledger);
            let packed = update.packs.iter().fold(RangeSet::new(), |all, pack| all.union(&pack.seqs()));
            let is_late = !packed.intersection(&known.record.expired()).is_empty();
            let Some(settled) = known.apply(update, revives) else {
                self.reach.note(State::IndexObjectWaited);
                is_applied = false;
                continue;
            };
            self.reach.note_if(is_late, State::PackAfterExpiry);
            let told = disks.told_expired.entry(ledger.clone()).or_default();
            *told = told.union(&RangeSet::from_proto(&update.expired));
            self.check_stays_expired(node, object.site, ledger);
            self.acknowledge(node, object.site, ledger, &settled);
        }
        if is_applied {
            self.nodes[node].disks.applied.insert(object.name);
        }
    }

    /// Packs, then one index object. Now and then only the newest footage is taken.
    fn plan_upload(&mut self, node: usize, site: usize) -> VecDeque<Step> {
        let only_newest = !self.is_calm() && self.chance.permille(150);
        let (mut puts, mut updates) = (VecDeque::new(), Vec::new());
        for (ledger, known) in &self.nodes[node].disks.sites[site].ledgers {
            let record = &known.record;
            let unstored = record.local().difference(&record.stored());
            if unstored.is_empty() && !record.has_unstored() {
                continue;
            }
            let mut update = LedgerUpdate { gone: record.unstored_gone().to_proto(), ..known.update() };
            update.entries =
                known.entries[update.first as usize..].iter().map(|entry| entry.bytes().clone()).collect();
            let segment = |seq: u64| Some((seq, known.entries[seq as usize].segment()?));
            let segments: Vec<_> = unstored.values().filter_map(segment).collect();
            for some in segments.rchunks(PACK_SEGMENTS_MAX).take(if only_newest { 1 } else { usize::MAX }) {
                let id = PackId::of(0, u128::from_be_bytes(self.chance.id()));
                let files =
                    some.iter().filter_map(|(seq, _)| Some((*seq, known.files.get(seq)?.clone()))).collect();
                puts.push_back(Step::Request(Request::PutPack { id, files }));
                update.packs.push(Pack {
                    id,
                    start_us: some[0].1.start_us,
                    end_us: some[some.len() - 1].1.end_us,
                    segments: some.iter().map(|(seq, _)| PackedSegment { seq: *seq, offset: 0 }).collect(),
                    ..Pack::default()
                });
            }
            updates.push((ledger.clone(), update));
        }
        let index = self.publish(site, updates);
        match self.mutant {
            Some(Mutant::IndexBeforePack) => index.into_iter().chain(puts).collect(),
            _ => puts.into_iter().chain(index).collect(),
        }
    }

    /// The steps that upload an index object and apply it, unless it would be empty.
    fn publish(&mut self, site: usize, updates: Vec<(LedgerId, LedgerUpdate)>) -> Vec<Step> {
        if updates.is_empty() {
            return Vec::new();
        }
        let object = IndexObject { name: self.new_id(), site, updates };
        vec![Step::Request(Request::PutIndex(object.clone())), Step::Apply(object)]
    }

    fn plan_expiry(&mut self, node: usize, site: usize) -> VecDeque<Step> {
        let mut packs = Vec::new();
        for (ledger, known) in &self.nodes[node].disks.sites[site].ledgers {
            let Some(camera) = self.camera_of(site, ledger) else { continue };
            packs.extend(known.packs.values().map(|pack| StoredPack {
                id: (ledger.clone(), pack.clone()),
                camera: camera.clone(),
                start: UnixMicros(pack.start_us),
                end: UnixMicros(pack.end_us),
                bytes: pack.segments.len() as u64,
            }));
        }
        let planner = Planner {
            site: self.names.sites[site].clone(),
            keeper: node_id(node),
            now: self.trusted_time(node),
        };
        let footage = StoredFootage { packs, younger_bytes: BTreeMap::new() };
        let plan = ExpiryPlan::new(&self.nodes[node].state, planner, footage);
        match self.mutant {
            _ if plan.packs.is_empty() => VecDeque::new(),
            Some(Mutant::NoApproval) => {
                [Step::Approved(plan.packs.into_iter().map(|pack| pack.id).collect())].into()
            }
            _ => [Step::Propose(Box::new(plan))].into(),
        }
    }

    /// A tombstone for the packs, their deletion, and the note that they are deleted.
    fn deleting(&mut self, node: usize, site: usize, packs: Vec<(LedgerId, Pack)>) -> VecDeque<Step> {
        let (mut tombstones, mut notes, mut deletes) = (Vec::new(), Vec::new(), Vec::new());
        for (ledger, pack) in packs {
            let update = self.nodes[node].disks.sites[site].open(&ledger).update();
            tombstones
                .push((ledger.clone(), LedgerUpdate { expired: pack.seqs().to_proto(), ..update.clone() }));
            notes.push((ledger.clone(), LedgerUpdate { deleted: vec![pack.id], ..update }));
            deletes.push(Step::Request(Request::DeletePack { ledger, id: pack.id }));
        }
        self.publish(site, tombstones).into_iter().chain(deletes).chain(self.publish(site, notes)).collect()
    }

    pub(super) fn continue_job(&mut self, from: Process, mut job: Job) {
        match job.steps.pop_front() {
            None => drop(self.nodes[from.node].jobs.remove(&(job.site, job.kind))),
            Some(Step::Request(request)) => {
                let wait = self.delay(15, LATE_MAX);
                self.after(wait, Event::Request { from, job, request });
            }
            Some(Step::Apply(object)) => {
                self.apply(from.node, &object);
                self.tell(from, NodeEvent::Continue(job));
            }
            Some(Step::Propose(_)) if self.nodes[from.node].health == Health::CutOff => {
                self.reach.note(State::ExpiryRefused);
                self.tell(from, NodeEvent::Continue(job));
            }
            Some(Step::Propose(plan)) => {
                let wait = self.delay(200, secs(20));
                self.after(wait, Event::Proposal { from, job, plan });
            }
            Some(Step::Approved(packs)) => {
                job.steps = self.deleting(from.node, job.site, packs);
                self.tell(from, NodeEvent::Continue(job));
            }
        }
    }

    pub(super) fn serve_request(&mut self, from: Process, mut job: Job, request: Request) {
        let is_answer_lost = !self.is_calm() && self.chance.permille(10);
        if self.bucket.is_down || is_answer_lost {
            job.steps.clear();
        }
        match request {
            _ if self.bucket.is_down => {}
            Request::PutPack { id, files } => {
                let is_twice = self
                    .bucket
                    .packs
                    .values()
                    .any(|other| other.values().any(|file| files.values().any(|new| new == file)));
                self.reach.note_if(is_twice, State::UploadedTwice);
                self.bucket.packs.insert(id, files);
            }
            Request::PutIndex(object) => {
                self.log_line(|| {
                    format!(
                        "h{} puts index object {} of s{} ({:?})",
                        from.node, object.name, object.site, job.kind
                    )
                });
                for (ledger, update) in &object.updates {
                    let expired = RangeSet::from_proto(&update.expired);
                    self.check_not_held(job.site, ledger, &expired);
                    self.check_old_enough(job.site, ledger, &expired);
                }
                let listed_from = self.now + self.delay(60, LATE_MAX);
                self.bucket.index.push((object, listed_from));
            }
            Request::DeletePack { ledger, id } => {
                let files = self.bucket.packs.remove(&id).unwrap_or_default();
                self.log_line(|| format!("h{} deletes {ledger} {:?}", from.node, files.keys()));
                self.check_acked(job.site, &ledger);
            }
        }
        self.tell(from, NodeEvent::Continue(job));
    }

    fn camera_of(&self, site: usize, ledger: &LedgerId) -> Option<CameraId> {
        CameraId::new(format!("{}/{}", self.names.sites[site], ledger.stream.camera())).ok()
    }
}
