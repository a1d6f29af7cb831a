//! What can happen outside the nodes.

use std::ops::Range;

use bytes::Bytes;
use hub_decide::control::expiry::Marks;
use hub_decide::control::{HoldId, HoldSpec};
use store::{Listed, StoreError};
use tokio::sync::{mpsc, oneshot};
use wire::entry::Entry;
use wire::{LedgerId, SegmentNumber, Seq, proto};

/// What a node sends to the world. It is collected after each of the node's steps.
pub(super) type Outbox = std::sync::mpsc::Sender<Event>;

pub(super) enum Event {
    /// The sites, the operator and the faults have their turn.
    Tick(u64),
    Up {
        to: mpsc::UnboundedSender<Up>,
        message: Up,
    },
    Down {
        site: usize,
        connection: u64,
        message: Box<proto::HubMessage>,
    },
    /// It arrives even if its sender has died meanwhile.
    Request {
        from: usize,
        request: Request,
        reply: oneshot::Sender<Result<Answer, StoreError>>,
    },
    /// The operator has been answered.
    Promised {
        site: usize,
        id: HoldId,
        hold: Box<PromisedHold>,
    },
    /// A line of a node's own log.
    Said(String),
}

/// From a site to a node.
pub(super) enum Up {
    Control(Box<proto::SiteMessage>),
    Entries { ledger: LedgerId, first: Seq, entries: Vec<Entry> },
    Part { ledger: LedgerId, number: SegmentNumber, part: u32, data: Bytes },
}

pub(super) enum Request {
    Put(String, Bytes),
    Get(String, Option<Range<u64>>),
    Delete(String),
    List(String),
}

#[derive(Default)]
pub(super) struct Answer {
    pub(super) bytes: Bytes,
    pub(super) listed: Vec<Listed>,
}

/// A hold, as its operator was answered.
pub(super) struct PromisedHold {
    pub(super) spec: HoldSpec,
    pub(super) certain_from: Marks,
}
