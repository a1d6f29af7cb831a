//! Shared test fixtures.

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use control_log::{
    ControlLog, LogOptions, Member, PeerError, PeerResponseFuture, PeerTransport, RaftTimeouts,
    TwoVoterPolicy,
};
use decide::NodeId;
use decide::control::NodeRole;

struct UnreachablePeers;

impl PeerTransport for UnreachablePeers {
    fn call(&self, node: NodeId, _: Bytes) -> PeerResponseFuture<'_> {
        Box::pin(async move { Err(PeerError::NotSent { node, why: "there is nobody".to_owned() }) })
    }
}

/// A real control log of one node, which leads.
pub(crate) async fn log_of_one_node(dir: &Path) -> ControlLog {
    let options = LogOptions { me: NodeId(1), dir: dir.to_owned(), timing: RaftTimeouts::default() };
    let log = ControlLog::open(options, Arc::new(UnreachablePeers)).await.unwrap();
    let member = Member { role: NodeRole::Full, name: "hub-1".to_owned(), address: "hub-1:7443".to_owned() };
    log.bootstrap([(NodeId(1), member)].into(), TwoVoterPolicy::Refuse).await.unwrap();
    log
}
