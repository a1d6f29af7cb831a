//! What is under way.

use std::collections::{BTreeMap, VecDeque};

use archive::{Pack, PackId};
use bytes::Bytes;
use decide::expiry::ExpiryPlan;
use wire::entry::Entry;
use wire::{LedgerId, SegmentNumber, Seq, proto};

use super::bucket::IndexObject;

/// One run of a node's process. What is meant for an earlier one is dropped.
#[derive(Clone, Copy, Debug)]
pub(super) struct Process {
    pub(super) node: usize,
    pub(super) run: u64,
}

#[derive(Debug)]
pub(super) enum Event {
    Tick(u64),
    Node {
        to: Process,
        event: NodeEvent,
    },
    Down {
        site: usize,
        connection: u64,
        message: Box<proto::HubMessage>,
    },
    /// Reaches the store, also if its sender is dead by now.
    Request {
        from: Process,
        job: Job,
        request: Request,
    },
    /// Reaches the control log, likewise.
    Proposal {
        from: Process,
        job: Job,
        plan: Box<Plan>,
    },
}

#[derive(Debug)]
pub(super) enum NodeEvent {
    Up { site: usize, connection: u64, message: Box<Up> },
    Assembled(Assembly),
    Continue(Job),
}

#[derive(Debug)]
#[allow(clippy::large_enum_variant)] // it is boxed
pub(super) enum Up {
    Control(proto::SiteMessage),
    Entries { ledger: LedgerId, first: Seq, entries: Vec<Entry> },
    Part { ledger: LedgerId, number: SegmentNumber, part: u32, data: Bytes },
}

#[derive(Debug)]
pub(super) struct Assembly {
    pub(super) site: usize,
    pub(super) connection: u64,
    pub(super) ledger: LedgerId,
    pub(super) number: SegmentNumber,
    pub(super) seq: Seq,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum JobKind {
    Upload,
    Expiry,
}

/// Work of a node for one site. It ends at the first step that fails.
#[derive(Debug)]
pub(super) struct Job {
    pub(super) site: usize,
    pub(super) kind: JobKind,
    pub(super) steps: VecDeque<Step>,
}

pub(super) type Plan = ExpiryPlan<(LedgerId, Pack)>;

#[derive(Debug)]
pub(super) enum Step {
    Request(Request),
    Apply(IndexObject),
    Propose(Box<Plan>),
    /// These may be deleted.
    Approved(Vec<(LedgerId, Pack)>),
}

#[derive(Debug)]
pub(super) enum Request {
    PutPack { id: PackId, files: BTreeMap<u64, Bytes> },
    PutIndex(IndexObject),
    DeletePack { ledger: LedgerId, id: PackId },
}
