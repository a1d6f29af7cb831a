//! Which senders this node understands.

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

/// Rejects the footage of a sender that doesn't understand `Received`. It would send everything again that waits for the object
/// store. Only the hello of a session has that flag, so heartbeats go on and no standby takes over.
pub fn footage_refusal(hello: &proto::Hello) -> Option<proto::Refuse> {
    let detail = "the site's agent is too old to send footage to this hub: run `apt install` with the current package at the \
                  site. Its recordings stay, and are sent afterwards"
        .to_owned();
    let refuse = proto::Refuse { code: proto::RefuseCode::Protocol.into(), detail, ledger: None };
    (!hello.knows_received).then_some(refuse)
}
