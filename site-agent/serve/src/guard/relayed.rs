//! Requests that one hub node passes to another. The first checks who sends it, the second writes the audit record.

use access::Caller;

/// On a request: the sender, as the node that passed it on has authenticated him. No client can set it.
#[derive(Clone)]
pub(crate) struct RelayedCaller(pub(crate) Caller);

/// On a response: another node has made it, and has written its audit record.
#[derive(Clone, Copy)]
pub struct AuditedByOtherNode;
