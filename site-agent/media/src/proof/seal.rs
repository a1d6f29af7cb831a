//! Signs the document of an export.

use prost::Message;
use wire::signing::{Authority, Signatory, Signer, verify_document};

use super::ProofDocument;
use super::completeness::{denies_recording, recorded_but_absent};
use super::pieces::{GapRecord, Piece};

impl ProofDocument {
    /// Adds what a verifier needs to know of the authority, and signs. A signer without a key changes nothing.
    pub fn seal(&mut self, signer: &Signer) {
        let Some(own) = own(signer) else { return };
        let (pieces, records) = (Piece::all(self), GapRecord::all(self));
        let absent = recorded_but_absent(&pieces, &records);
        let mut signers = vec![own];
        for placed in
            pieces.iter().map(|piece| &piece.placed).chain(records.iter().map(|record| &record.placed))
        {
            let node = placed.receipt().ok().flatten().map(|(node, _)| node);
            for other in placed.signer().ok().flatten().cloned().into_iter().chain(node) {
                if !signers.contains(&other) {
                    signers.push(other);
                }
            }
        }
        drop((pieces, records));
        // The entries that would show the cause may be pruned, or on a node that is down. Stating it without them would
        // look like a removal.
        for gap in &mut self.gaps {
            if denies_recording(gap) && absent.within(gap.period()).next().is_some() {
                let cause = gap.cause.take().unwrap_or_default();
                gap.detail = format!("{cause}, which no signed entry confirms; {}", gap.detail);
            }
        }
        self.authority = Some(concerning(signer.authority(), &signers).to_pem());
        self.sign(signer);
    }

    /// Replaces the signature by one over the document as it is.
    pub fn sign(&mut self, signer: &Signer) {
        self.signature = None;
        self.signature = signature_of(self, signer);
    }
}

/// An export leaves the company, so it says nothing about other machines.
pub(super) fn concerning(mut authority: Authority, signers: &[Signatory]) -> Authority {
    authority.revocations = authority.revocations.concerning(signers.iter().map(|signer| &signer.chain));
    let roots: Vec<_> = signers.iter().filter_map(|signer| authority.root_of(signer)).collect();
    authority.pinned_to(&roots)
}

pub(super) fn own(signer: &Signer) -> Option<Signatory> {
    verify_document(&[], &signer.sign_document(&[])?).ok()
}

/// To be added as the document's last field.
pub(super) fn signature_of(document: &impl serde::Serialize, signer: &Signer) -> Option<String> {
    let line = serde_json::to_vec(document).ok()?;
    Some(hex::encode(signer.sign_document(line.strip_suffix(b"}")?)?.encode_to_vec()))
}
