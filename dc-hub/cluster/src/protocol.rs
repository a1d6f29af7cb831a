//! The protocol version of this node.

use wire::proto;

/// Rejects sites with an incompatible protocol version.
pub fn protocol_refusal(hello: &proto::Hello) -> Option<proto::Refuse> {
    let (low, high) = (hello.protocol_min, hello.protocol_max);
    let detail = format!(
        "this hub supports protocol version {}, the site {low} to {high}: update the older one",
        wire::PROTOCOL,
    );
    let refuse = proto::Refuse { code: proto::RefuseCode::Protocol.into(), detail, ledger: None };
    (!(low..=high).contains(&wire::PROTOCOL)).then_some(refuse)
}
