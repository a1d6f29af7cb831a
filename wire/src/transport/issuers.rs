//! Revoked issuing authorities. Their thief can write any name and date into a certificate, so a revocation lists the machines
//! that stay trusted, and refuses everything else that the issuer has signed.

use std::collections::{BTreeMap, BTreeSet};

use rustls::{CertificateError, Error};
use rustls_pki_types::CertificateDer;
use serde::{Deserialize, Serialize};
use x509_parser::prelude::{FromDer, X509Certificate};

use super::names::{CertificateSubject, CertificateSubjectError, issued, subject_of};
use crate::id::{IssuerId, MachineFingerprint};
use crate::proto;
use crate::time::UnixMicros;

/// Issuers that a hub can have had, revoked ones included.
pub const ISSUERS_MAX: usize = 64;
/// Honoured hub nodes for each revoked issuer: more than a hub can have.
const NODES_MAX: usize = 32;
const FINGERPRINT_CONTEXT: &str = "holdfast 2026-12 fingerprint of a machine v1";

/// What the certificates of a machine say. Signatures are checked by the handshake, not here.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertificateChain {
    pub holder: CertificateSubject,
    pub issued: UnixMicros,
    pub fingerprint: MachineFingerprint,
    /// Empty if the root has signed it. A machine can add others, but can't leave out the one that has signed.
    pub issuers: Vec<IssuerId>,
}

impl CertificateChain {
    pub fn parse(chain: &[CertificateDer<'_>]) -> Result<Self, CertificateSubjectError> {
        let (own, issuers) = chain.split_first().ok_or(CertificateSubjectError::Missing)?;
        Self::from_parts(own, issuers)
    }

    /// Of the machine at the other end.
    pub fn of_peer(connection: &quinn::Connection) -> Result<Self, CertificateSubjectError> {
        Self::parse(&super::names::peer_certificates(connection)?)
    }

    fn from_parts(
        own: &CertificateDer<'_>,
        issuers: &[CertificateDer<'_>],
    ) -> Result<Self, CertificateSubjectError> {
        let (holder, issued) = (subject_of(own)?, issued(own)?);
        let mut digest = blake3::Hasher::new_derive_key(FINGERPRINT_CONTEXT);
        digest
            .update(&issued.0.to_be_bytes())
            .update(&key_digest(own)?)
            .update(holder.to_string().as_bytes());
        let fingerprint = MachineFingerprint(shorten(&digest));
        Ok(Self {
            holder,
            issued,
            fingerprint,
            issuers: issuers.iter().map(issuer_id).collect::<Result<_, _>>()?,
        })
    }
}

pub fn issuer_id(certificate: &CertificateDer<'_>) -> Result<IssuerId, CertificateSubjectError> {
    key_digest(certificate).map(IssuerId)
}

fn key_digest(certificate: &CertificateDer<'_>) -> Result<[u8; 16], CertificateSubjectError> {
    let (_, parsed) = X509Certificate::from_der(certificate)
        .map_err(|error| CertificateSubjectError::Unreadable(error.to_string()))?;
    Ok(shorten(blake3::Hasher::new().update(parsed.public_key().raw)))
}

fn shorten(digest: &blake3::Hasher) -> [u8; 16] {
    let mut bytes = [0; 16];
    digest.finalize_xof().fill(&mut bytes);
    bytes
}

/// Each with the machines that stay trusted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RevokedIssuers(pub BTreeMap<IssuerId, BTreeSet<MachineFingerprint>>);

impl RevokedIssuers {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn refuses(&self, chain: &CertificateChain) -> bool {
        let mut honoured = chain.issuers.iter().filter_map(|issuer| self.0.get(issuer));
        honoured.any(|honoured| !honoured.contains(&chain.fingerprint))
    }

    /// Whether the machine needs a certificate of another issuer, even if it is honoured.
    pub fn have_signed(&self, chain: &CertificateChain) -> bool {
        chain.issuers.iter().any(|issuer| self.0.contains_key(issuer))
    }

    /// Never trusts more afterwards, so a thief gains nothing by announcing a revocation before or after the hub.
    pub fn add(&mut self, announced: Self) {
        for (issuer, honoured) in announced.0 {
            if let Some(known) = self.0.get_mut(&issuer) {
                known.retain(|machine| honoured.contains(machine));
            } else if self.0.len() < ISSUERS_MAX {
                self.0.insert(issuer, honoured);
            }
        }
    }

    /// For a handshake.
    pub(super) fn check(
        &self,
        own: &CertificateDer<'_>,
        issuers: &[CertificateDer<'_>],
    ) -> Result<(), Error> {
        if self.is_empty() {
            return Ok(());
        }
        match CertificateChain::from_parts(own, issuers) {
            Ok(chain) if self.refuses(&chain) => Err(CertificateError::Revoked.into()),
            Ok(_) => Ok(()),
            Err(_) => Err(CertificateError::BadEncoding.into()),
        }
    }

    pub fn to_proto(&self) -> Vec<proto::RevokedIssuer> {
        let message = |(issuer, honoured): (&IssuerId, &BTreeSet<MachineFingerprint>)| proto::RevokedIssuer {
            issuer: issuer.0.to_vec().into(),
            honoured: honoured.iter().flat_map(|machine| machine.0).collect(),
        };
        self.0.iter().map(message).collect()
    }

    /// Leaves out what is malformed or beyond the limits.
    pub fn from_proto(messages: &[proto::RevokedIssuer]) -> Self {
        let read = |message: &proto::RevokedIssuer| {
            let honoured =
                message.honoured.chunks(16).take(NODES_MAX).flat_map(MachineFingerprint::from_bytes);
            Some((IssuerId::from_bytes(&message.issuer).ok()?, honoured.collect()))
        };
        Self(messages.iter().take(ISSUERS_MAX).filter_map(read).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chain(machine: u8, issuers: &[u8]) -> CertificateChain {
        CertificateChain {
            holder: CertificateSubject::Hub("hub-2".to_owned()),
            issued: UnixMicros(0),
            fingerprint: MachineFingerprint([machine; 16]),
            issuers: issuers.iter().map(|issuer| IssuerId([*issuer; 16])).collect(),
        }
    }

    fn revoking(issuer: u8, honoured: &[u8]) -> RevokedIssuers {
        let honoured = honoured.iter().map(|machine| MachineFingerprint([*machine; 16])).collect();
        RevokedIssuers([(IssuerId([issuer; 16]), honoured)].into())
    }

    #[test]
    fn a_later_announcement_only_narrows_what_is_honoured() {
        let mut revoked = RevokedIssuers::from_proto(&revoking(1, &[7, 8]).to_proto());
        assert_eq!(revoked, revoking(1, &[7, 8]));
        revoked.add(revoking(1, &[7, 9]));
        revoked.add(RevokedIssuers::default());
        assert_eq!([7, 8, 9].map(|machine| revoked.refuses(&chain(machine, &[1]))), [false, true, true]);
        assert!(revoked.refuses(&chain(9, &[2, 1])), "another issuer in the chain doesn't hide it");
        assert!(!revoked.refuses(&chain(9, &[2])) && !revoked.refuses(&chain(9, &[])));
    }
}
