//! Asks the recorder to sign a voter's nonce.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use tokio::net::UdpSocket;
use wire::gateway::{CHALLENGE_BYTES, Nonce};
use wire::proto::challenge_answer::Kind;
use wire::proto::{ChallengeAnswer, LivenessProof};

use crate::network::LocalNetwork;
use crate::shared::NodeLink;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

/// Only the recorder's signature is passed back, so a node can't read what another program on that port sends.
pub(crate) async fn relay(link: &NodeLink, nonce: Nonce) -> Option<ChallengeAnswer> {
    let (address, key) = {
        let state = link.gateway.state.borrow();
        state.authorize(&link.node).ok()?;
        (state.list.challenge_address?, state.pinned_key)
    };
    let allowed = LocalNetwork::read().and_then(|network| network.check_host(address));
    allowed.inspect_err(|refusal| link.report("", refusal)).ok()?;
    let kind = match tokio::time::timeout(ANSWER_TIMEOUT, ask(address, nonce)).await.ok()? {
        Ok(Some(proof)) if proof.verify(&link.gateway.site, &key) == Ok(nonce) => Kind::Proof(proof),
        Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => Kind::MachineAnswers(true),
        _ => return None,
    };
    Some(ChallengeAnswer { kind: Some(kind) })
}

async fn ask(recorder: SocketAddr, nonce: Nonce) -> io::Result<Option<LivenessProof>> {
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).await?;
    socket.connect(recorder).await?;
    socket.send(&nonce.to_datagram()).await?;
    let mut answer = [0; CHALLENGE_BYTES];
    let length = socket.recv(&mut answer).await?;
    Ok(LivenessProof::from_datagram(&answer[..length]))
}
