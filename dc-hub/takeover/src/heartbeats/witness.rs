//! Challenges a site's recorder through a gateway, and verifies what the gateway relays. The rules are in
//! [`decide::witness`].
//!
//! However much a gateway sends, only a few messages a second reach the deciding core.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster::boot;
use decide::witness::LivenessChallenger;
use decide::{BootInstant, PathId};
use parking_lot::Mutex;
use tokio::sync::watch;
use wire::gateway::Nonce;
use wire::proto::challenge_answer::Kind;
use wire::{SiteId, UnixMicros, proto};

use super::{InboundMessageSender, SiteMessage};
use crate::camera_lists::CameraLists;

/// A gateway's heartbeats that follow each other more closely are dropped.
const HEARTBEAT_GAP_MIN: Duration = Duration::from_millis(100);
/// A recorder whose last heartbeat is no older than this ought to answer a challenge.
const HEARTBEAT_RECENT: Duration = Duration::from_millis(600);
/// About a minute of challenges.
const MISSED_PROOFS_MAX: u32 = 12;

/// What a gateway has contributed to the judgement of its site's recorder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GatewayEvidence {
    /// The gateway's own heartbeat.
    Heartbeat,
    /// The recorder, whose certificate was `issued` then, has signed the nonce that was sent at `challenged`.
    Proof { challenged: BootInstant, issued: UnixMicros },
    /// The recorder's machine answers, but the recorder doesn't. For display only.
    MachineAnswers,
}

/// When each recorder whose site has a connected gateway was last heard directly.
#[derive(Debug, Default)]
pub(super) struct WitnessedRecorders(Mutex<BTreeMap<SiteId, watch::Sender<Option<BootInstant>>>>);

impl WitnessedRecorders {
    pub(super) fn handle_heartbeat(&self, site: &SiteId) {
        if let Some(witnesses) = self.0.lock().get(site) {
            witnesses.send_replace(Some(boot()));
        }
    }

    pub(super) fn has_gateway(&self, site: &SiteId) -> bool {
        self.0.lock().get(site).is_some_and(|witnesses| !witnesses.is_closed())
    }

    fn subscribe(&self, site: &SiteId) -> watch::Receiver<Option<BootInstant>> {
        self.0.lock().entry(site.clone()).or_default().subscribe()
    }
}

/// One connection of a gateway, as a witness.
pub struct GatewayWitness {
    site: SiteId,
    gateway: Arc<str>,
    line: PathId,
    queue: InboundMessageSender,
    camera_lists: Arc<CameraLists>,
    challenger: LivenessChallenger<Nonce>,
    recorder_heard: watch::Receiver<Option<BootInstant>>,
    gateway_heard: BootInstant,
    /// Whether the gateway may still report that the machine has answered the last challenge.
    machine_asked: bool,
    /// Challenges since the last proof that were sent while the recorder was heard directly.
    missed_proofs: u32,
}

impl GatewayWitness {
    pub(super) fn new(
        (site, gateway, line): (&SiteId, &str, &PathId),
        queue: InboundMessageSender,
        camera_lists: Arc<CameraLists>,
        recorders: &WitnessedRecorders,
    ) -> Self {
        Self {
            site: site.clone(),
            gateway: gateway.into(),
            line: line.clone(),
            queue,
            camera_lists,
            challenger: LivenessChallenger::default(),
            recorder_heard: recorders.subscribe(site),
            gateway_heard: BootInstant(0),
            machine_asked: false,
            missed_proofs: 0,
        }
    }

    /// Waits until a challenge is due. Cancel safe.
    pub async fn next_challenge(&mut self) -> proto::Challenge {
        loop {
            let (now, heard) = (boot(), *self.recorder_heard.borrow());
            if let Some(nonce) = self.poll_challenge(now, heard) {
                return proto::Challenge { nonce: nonce.to_bytes() };
            }
            tokio::time::sleep(self.challenger.poll_timeout(heard).since(now)).await;
        }
    }

    fn poll_challenge(&mut self, now: BootInstant, heard: Option<BootInstant>) -> Option<Nonce> {
        let nonce = self.challenger.poll_challenge(now, heard, Nonce::random)?;
        self.machine_asked = true;
        if heard.is_some_and(|at| now.since(at) <= HEARTBEAT_RECENT) {
            self.missed_proofs = self.missed_proofs.saturating_add(1);
        }
        Some(nonce)
    }

    /// Whether the gateway relays no proofs although the recorder is running.
    pub fn lacks_proofs(&self) -> bool {
        self.missed_proofs > MISSED_PROOFS_MAX
    }

    pub fn handle_heartbeat(&mut self) {
        let now = boot();
        if now.since(self.gateway_heard) >= HEARTBEAT_GAP_MIN {
            self.gateway_heard = now;
            self.report(GatewayEvidence::Heartbeat);
        }
    }

    pub fn handle_answer(&mut self, answer: &proto::ChallengeAnswer) {
        let evidence = match &answer.kind {
            Some(Kind::Proof(proof)) => self.verify(proof),
            Some(Kind::MachineAnswers(true)) => {
                std::mem::take(&mut self.machine_asked).then_some(GatewayEvidence::MachineAnswers)
            }
            Some(Kind::MachineAnswers(false)) | None => None,
        };
        if let Some(evidence) = evidence {
            self.report(evidence);
        }
    }

    /// The nonce is checked first, so that each challenge costs at most one verification.
    fn verify(&mut self, proof: &proto::LivenessProof) -> Option<GatewayEvidence> {
        let challenged = self.challenger.handle_answer(boot(), Nonce::from_bytes(&proof.nonce)?)?;
        let recorder = self.camera_lists.get(&self.site)?;
        proof.verify(&self.site, &recorder.key).ok()?;
        self.missed_proofs = 0;
        Some(GatewayEvidence::Proof { challenged, issued: recorder.issued })
    }

    fn report(&self, evidence: GatewayEvidence) {
        let (site, gateway, line) = (self.site.clone(), self.gateway.clone(), self.line.clone());
        self.queue.put(SiteMessage::Gateway { site, gateway, line, evidence });
    }
}

#[cfg(test)]
mod tests {
    use wire::gateway::{CameraList, RecorderKey};

    use super::*;

    #[tokio::test]
    async fn only_the_recorders_signature_of_a_fresh_nonce_reaches_the_core() {
        let (site, line) = (SiteId::new("shop-1").unwrap(), PathId::new("lte").unwrap());
        let [recorder, forger] = [1, 2].map(|seed| RecorderKey::from_seed(&[seed; 32]));
        let (lists, recorders) = (Arc::<CameraLists>::default(), WitnessedRecorders::default());
        lists.accept(&site, UnixMicros(1), CameraList::default().sign(&site, &recorder, &[])).unwrap();
        let (queue, mut core) = crate::heartbeats::queue(8);
        let mut witness = GatewayWitness::new((&site, "nas-1", &line), queue, lists, &recorders);
        let challenges = [witness.next_challenge().await, witness.next_challenge().await];
        let [first, second] = challenges.map(|challenge| Nonce::from_bytes(&challenge.nonce).unwrap());

        let mut counts = |key, nonce| {
            let kind = Some(Kind::Proof(proto::LivenessProof::sign(&site, key, nonce)));
            witness.handle_answer(&proto::ChallengeAnswer { kind });
            core.try_recv().is_some()
        };
        assert!(!counts(&forger, first));
        assert!(!counts(&recorder, Nonce([0; 16])), "a nonce of the gateway's own");
        assert!(counts(&recorder, second));
        assert!(!counts(&recorder, second), "a replay");

        let mut now = boot();
        for is_running in [false, true] {
            for _ in 0..=MISSED_PROOFS_MAX {
                now = now + Duration::from_secs(5);
                witness.poll_challenge(now, is_running.then_some(now)).unwrap();
            }
            assert_eq!(witness.lacks_proofs(), is_running);
        }

        assert!(recorders.has_gateway(&site));
        drop(witness);
        assert!(!recorders.has_gateway(&site), "the gateway has gone");
    }
}
