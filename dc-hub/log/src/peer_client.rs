//! Requests to other nodes, and checks of the disks that they come from and go to.
//!
//! A node that has lost its disk has forgotten its votes and acknowledgements. Under its old id it could
//! elect a second leader in one term, or complete a majority that lacks a committed entry. So every log gets
//! a random [`DiskId`] when it is created. The membership contains it, every message carries the ids of both
//! ends, and both sides reject messages with a wrong id.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use bytes::Bytes;
use decide::NodeId;
use decide::control::LogFormat;
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use crate::compat;
use crate::disk::Disk;
use crate::disk_id::DiskId;
use crate::message::{Request, Response};
use crate::peers::{PeerError, PeerTransport};
use crate::rollback::{Note, Rollbacks};

/// The row with what each member has last said that it reads.
pub(crate) const MEMBER_FORMATS: &str = "member formats";
const ASK_FORMAT_TIMEOUT: Duration = Duration::from_secs(1);

/// A message with the disk ids of both ends.
#[derive(Serialize, Deserialize)]
pub(crate) struct Envelope<T> {
    pub(crate) from: DiskId,
    pub(crate) from_node: NodeId,
    /// The receiver's disk id in the sender's membership, if it has one.
    pub(crate) to: Option<DiskId>,
    /// Whom the sender takes the receiver for.
    pub(crate) to_node: NodeId,
    /// The newest [`LogFormat`] that the sender reads.
    pub(crate) reads: u32,
    pub(crate) note: Note,
    pub(crate) message: T,
}

/// What can be read of the [`Envelope`] of any version.
#[derive(Deserialize)]
struct EnvelopeHead {
    #[serde(default)]
    reads: u32,
}

/// Why a request has no valid answer.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CallError {
    /// The request can't be encoded.
    #[error("encode a request: {0}")]
    Encode(String),
    /// The node can't be reached, or its answer was lost.
    #[error(transparent)]
    Peer(#[from] PeerError),
    /// The answer is invalid.
    #[error("{0}")]
    Answer(String),
}

/// Sends requests to other nodes.
#[derive(Clone)]
pub(crate) struct PeerClient {
    peers: Arc<dyn PeerTransport>,
    disk: Arc<Disk>,
    own: DiskId,
    rollbacks: Arc<Rollbacks>,
    formats: watch::Sender<BTreeMap<NodeId, LogFormat>>,
    /// Nodes that are refused for their disk or their version. Each is logged once, not at every heartbeat.
    reported: Arc<Mutex<BTreeSet<NodeId>>>,
}

impl PeerClient {
    pub(crate) fn new(
        peers: Arc<dyn PeerTransport>,
        disk: Arc<Disk>,
        rollbacks: Arc<Rollbacks>,
    ) -> io::Result<Self> {
        // A later version may have written it.
        let stored: BTreeMap<NodeId, u32> = disk.get(MEMBER_FORMATS)?.unwrap_or_default();
        let formats = stored.into_iter().map(|(node, reads)| (node, LogFormat::shared_with(reads)));
        let formats = watch::Sender::new(formats.collect());
        Ok(Self { peers, own: disk.id()?, disk, rollbacks, formats, reported: Arc::default() })
    }

    pub(crate) fn rollbacks(&self) -> &Rollbacks {
        &self.rollbacks
    }

    pub(crate) fn disk(&self) -> &Disk {
        &self.disk
    }

    /// The disk id of this node's log.
    pub(crate) fn own_disk(&self) -> DiskId {
        self.own
    }

    /// Sends a request to a node. `named` is its disk id, if known. Returns the answer and the disk id that
    /// it came from.
    pub(crate) async fn ask(
        &self,
        node: NodeId,
        named: Option<DiskId>,
        request: &Request,
    ) -> Result<(DiskId, Response), CallError> {
        let request = self.encode_envelope(node, named, request).map_err(CallError::Encode)?;
        let answer = self.peers.call(node, request).await?;
        let answer: Envelope<Response> = self.open(node, &answer).map_err(CallError::Answer)?;
        self.check(node, named, answer.from).map_err(CallError::Answer)?;
        self.take_envelope(node, &answer).map_err(CallError::Answer)?;
        if let Response::Introduced { progress, .. } = &answer.message {
            self.rollbacks.take_progress(node, *progress);
        }
        Ok((answer.from, answer.message))
    }

    /// Decodes a message. A node that doesn't read the baseline is refused, so it neither votes nor gets entries.
    pub(crate) fn open<T: DeserializeOwned>(
        &self,
        node: NodeId,
        message: &[u8],
    ) -> Result<Envelope<T>, String> {
        let undecodable =
            |error| format!("can't decode a message: {error} (do both nodes run the same version?)");
        let EnvelopeHead { reads } = serde_json::from_slice(message).map_err(undecodable)?;
        if LogFormat::shared_with(reads) < LogFormat::BASELINE {
            self.note_format(node, reads);
            return Err(
                self.refuse(node, format!("{node} runs a version that is too old for this hub: update it"))
            );
        }
        serde_json::from_slice(message).map_err(undecodable)
    }

    /// Takes in what a node says beside its message. It must come before the message is used.
    pub(crate) fn take_envelope<T>(&self, node: NodeId, envelope: &Envelope<T>) -> Result<(), String> {
        self.note_format(node, envelope.reads);
        self.rollbacks.take_note((node, envelope.from), &envelope.note).map_err(|error| error.to_string())
    }

    fn note_format(&self, node: NodeId, reads: u32) {
        let format = LogFormat::shared_with(reads);
        self.formats.send_if_modified(|formats| formats.insert(node, format) != Some(format));
    }

    pub(crate) fn member_formats(&self) -> watch::Receiver<BTreeMap<NodeId, LogFormat>> {
        self.formats.subscribe()
    }

    /// What a node has last said that it reads; the first format if it never has.
    pub(crate) fn format_of(&self, node: NodeId) -> LogFormat {
        self.formats.borrow().get(&node).copied().unwrap_or_default()
    }

    /// Like [`Self::format_of`], after trying to ask the node.
    pub(crate) async fn ask_format(&self, node: NodeId, named: Option<DiskId>) -> LogFormat {
        let _ = tokio::time::timeout(ASK_FORMAT_TIMEOUT, self.ask(node, named, &Request::Introduce)).await;
        self.format_of(node)
    }

    /// Whether a node reads everything that is in this node's log. It is asked if its last word was no.
    pub(crate) async fn reads_this_log(&self, node: NodeId, named: Option<DiskId>) -> bool {
        let format = self.disk.format().unwrap_or(LogFormat::NEWEST);
        self.format_of(node) >= format || self.ask_format(node, named).await >= format
    }

    pub(crate) fn encode_envelope(
        &self,
        node: NodeId,
        to: Option<DiskId>,
        message: impl Serialize,
    ) -> Result<Bytes, String> {
        let envelope = Envelope {
            from: self.own,
            from_node: self.rollbacks.me(),
            to,
            to_node: node,
            reads: LogFormat::NEWEST.into(),
            note: self.rollbacks.note_for(node),
            message,
        };
        serde_json::to_vec(&envelope).map(Bytes::from).map_err(|error| error.to_string())
    }

    /// Fails if the node's disk is not the `named` one.
    pub(crate) fn check(&self, node: NodeId, named: Option<DiskId>, shown: DiskId) -> Result<(), String> {
        let named = match named {
            None => compat::noted_disk_id(&self.disk, node).map_err(|error| error.to_string())?,
            named => named,
        };
        if named.is_none_or(|named| named == shown) {
            return Ok(());
        }
        Err(self.refuse(node, DiskReplaced(node).to_string()))
    }

    fn refuse(&self, node: NodeId, why: String) -> String {
        if self.reported.lock().insert(node) {
            tracing::error!("{why}");
        }
        why
    }
}

/// The error message for a node that has lost its control log.
pub(crate) struct DiskReplaced(pub(crate) NodeId);

impl fmt::Display for DiskReplaced {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} has lost its control log and is excluded, since it may have forgotten votes and entries. Remove it (holdfast node remove NAME --lost), give it a control.node that was never used, and add it again (holdfast node add)",
            self.0
        )
    }
}
