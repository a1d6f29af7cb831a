//! The network interface that the log needs.

use std::future::Future;
use std::pin::Pin;

use bytes::Bytes;
use decide::NodeId;

/// The future answer of a node.
pub type PeerResponseFuture<'a> = Pin<Box<dyn Future<Output = Result<Bytes, PeerError>> + Send + 'a>>;

/// Sends requests to other nodes. The receiver must pass them to
/// [`ControlLog::handle`](crate::ControlLog::handle) with the authenticated id of the sender.
pub trait PeerTransport: Send + Sync + 'static {
    /// Sends a request once. It needs no timeout: the caller drops the future.
    fn call(&self, node: NodeId, request: Bytes) -> PeerResponseFuture<'_>;
}

/// Why a request has no answer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PeerError {
    /// Nothing was sent.
    #[error("{node} can't be reached: {why}")]
    NotSent { node: NodeId, why: String },
    /// The request may have arrived and had an effect.
    #[error("{node} didn't respond: {why}")]
    Lost { node: NodeId, why: String },
}
