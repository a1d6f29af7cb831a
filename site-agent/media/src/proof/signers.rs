//! Checks who has signed an export and its entries, and whether those signatures count.

use std::collections::{BTreeMap, BTreeSet};

use input::pem::Pem;
use prost::Message;
use wire::proto::Signature;
use wire::signing::{self, Authority, Fingerprint, RecorderPublicKey, verify_document};
use wire::transport::CertificateSubject;

use super::periods::{Period, Periods};
use super::pieces::{GapRecord, Piece, PlacedEntry};
use super::report::{
    Finding, FindingKind, FootageRole, Received, Report, Signatory, SignatoryKind, SignedExport,
    SignedFootage,
};
use super::{DeclaredGap, ProofDocument};

/// The most roots that a document may state. They are limited because each root is tried for each signature.
const ROOTS_MAX: usize = 16;
/// An entry that a hub node receives within this time after its end was sent while it was recorded. A receipt further from the end
/// is reported as `late` or `early`.
const PROMPT_US: i64 = 120_000_000;
/// The longest segment that `archive.segment_s` allows. The signer chooses an entry's end, so an end beyond this length must not
/// excuse a late arrival.
const SEGMENT_US_MAX: i64 = 600_000_000;

/// What a verifier trusts, and knows from elsewhere than the file. The default is empty.
#[derive(Clone, Debug, Default)]
pub struct Trust {
    /// The trusted roots and known revocations, as in a file for `--ca`.
    pub authority: Option<Authority>,
    /// The fingerprints of roots in the file that are to be trusted as well.
    pub fingerprints: Vec<Fingerprint>,
    /// The keys of trusted recorders. If there are any, all footage must be signed by one of them. What they have signed needs
    /// no receipt, unless they are revoked.
    pub recorder_keys: Vec<RecorderPublicKey>,
    /// The caller knows that none of those recorders was stolen, so they need no receipt even if they are revoked. A replaced
    /// machine is revoked like a stolen one, and nothing in a file tells them apart, since a thief can write any date.
    pub is_never_stolen: bool,
    /// The file comes straight from a daemon on the verifier's own machine, so the roots that it states are trusted.
    pub is_own_file: bool,
}

impl Trust {
    /// Returns whether the verifier was given anything to trust: roots, fingerprints or recorders' keys.
    pub fn is_given(&self) -> bool {
        self.names_authority() || !self.recorder_keys.is_empty()
    }

    pub(super) fn names_authority(&self) -> bool {
        self.is_own_file || self.restricts_roots()
    }

    fn restricts_roots(&self) -> bool {
        self.authority.is_some() || !self.fingerprints.is_empty()
    }

    fn names_key_of(&self, signer: &Signatory) -> bool {
        self.recorder_keys.iter().any(|key| signer.key == Some(key.to_string()))
    }

    /// Returns whether the signer is revoked, and the caller hasn't vouched for it.
    fn refuses_as_revoked(&self, signer: &Signatory) -> bool {
        signer.revoked && !(self.is_never_stolen && self.names_key_of(signer))
    }

    /// Returns each reason why a valid signature doesn't count.
    pub(super) fn doubts(
        &self,
        signer: &Signatory,
        has_receipt: bool,
    ) -> impl Iterator<Item = FindingKind> + use<> {
        let doubts = [
            (signer.authority.is_none(), FindingKind::Foreign),
            (self.refuses_as_revoked(signer) && !has_receipt, FindingKind::Revoked),
            (!self.recorder_keys.is_empty() && !self.names_key_of(signer), FindingKind::OtherKey),
        ];
        doubts.into_iter().filter_map(|(applies, kind)| applies.then_some(kind))
    }

    /// Returns the trusted roots and all revocations, for a document that states the authority `stated` in PEM.
    ///
    /// If roots or fingerprints were given, a stated root is trusted only if its fingerprint was given. Otherwise all stated roots
    /// are.
    pub(super) fn authority_for(&self, stated: Option<&str>) -> Authority {
        let stated = stated_authority(stated);
        let stated = if self.restricts_roots() { stated.pinned_to(&self.fingerprints) } else { stated };
        let mut authority = self.authority.clone().unwrap_or_default();
        authority.roots.extend(stated.roots);
        authority.revocations.add(&stated.revocations);
        authority
    }
}

/// Parses the authority that a document states. It counts as empty if it can't be read, or has more than [`ROOTS_MAX`] roots.
fn stated_authority(pem: Option<&str>) -> Authority {
    let stated = pem.and_then(|pem| Authority::from_pem(&Pem::parse(pem.as_bytes())).ok());
    stated.filter(|stated| stated.roots.len() <= ROOTS_MAX).unwrap_or_default()
}

/// A document that has a signature.
pub(super) struct SignedProof<'a> {
    /// The content of the proof box.
    pub(super) payload: &'a [u8],
    pub(super) document: &'a ProofDocument,
    pub(super) pieces: &'a [Piece<'a>],
    pub(super) records: &'a [GapRecord<'a>],
}

/// Returns who has signed the document in `payload`, or `None` if the signature is missing or invalid. The signature must be the
/// document's last field, and covers everything in front of it.
pub(super) fn document_signer(payload: &[u8], signature: Option<&str>) -> Option<signing::Signatory> {
    let signature = signature?;
    let line_end = payload.iter().rposition(|byte| *byte == b'\n')?;
    let line = &payload[..line_end];
    let signed = line.strip_suffix(format!(",\"signature\":\"{signature}\"}}").as_bytes())?;
    verify_document(signed, &Signature::decode(hex::decode(signature).ok()?.as_slice()).ok()?).ok()
}

/// Returns the fingerprints of a document's roots that aren't `trusted`.
pub(super) fn untrusted(stated: Option<&str>, trusted: &Authority) -> Vec<String> {
    let mut untrusted = stated_authority(stated);
    untrusted.roots.retain(|root| !trusted.roots.contains(root));
    untrusted.fingerprints().map(|root| root.to_string()).collect()
}

/// Checks the signatures of the document and its entries, enters the signers in the report, and returns the findings.
pub(super) fn check(proof: &SignedProof<'_>, trust: &Trust, report: &mut Report) -> Vec<Finding> {
    let document = proof.document;
    let authority = trust.authority_for(document.authority.as_deref());
    let exporter = document_signer(proof.payload, document.signature.as_deref())
        .map(|exporter| describe(&authority, &exporter));
    let node_vouches =
        exporter.as_ref().is_some_and(|signer| signer.kind == SignatoryKind::Node && is_trusted(signer));
    let mut check = SignerCheck { authority, trust, node_vouches, findings: Vec::new() };

    let whole = (document.from_us, document.to_us);
    if exporter.is_none() || proof.records.len() < document.gap_entries.len() {
        check.findings.push(FindingKind::Forged.at(whole));
    }
    if exporter.as_ref().is_some_and(|exporter| exporter.authority.is_none()) {
        check.findings.push(FindingKind::Foreign.at(whole));
    }
    for piece in proof.pieces {
        if let Some(footage) = check.footage(piece, document) {
            add_footage(&mut report.footage, footage);
        }
    }
    report.gap_signers = check.gap_signers(&document.gaps, proof.records);
    if exporter.as_ref().is_some_and(|exporter| trust.refuses_as_revoked(exporter)) {
        let unsigned = document.gaps.iter().zip(&report.gap_signers).filter(|(_, signer)| signer.is_none());
        check.findings.extend(unsigned.map(|(gap, _)| FindingKind::Revoked.at(gap.period())));
    }

    let recorders = report.footage.iter().filter_map(|footage| footage.signer.as_ref());
    let nodes = report.footage.iter().filter_map(|footage| Some(&footage.received.as_ref()?.by));
    let signers = recorders.chain(nodes).chain(report.gap_signers.iter().flatten()).chain(&exporter);
    let roots: BTreeSet<_> = signers.filter_map(|signer| signer.authority.clone()).collect();
    report.authorities = roots.into_iter().collect();
    if check.findings.iter().any(|finding| finding.kind == FindingKind::Foreign) {
        report.untrusted_authorities = untrusted(document.authority.as_deref(), &check.authority);
    }
    let declared = document.exported.as_ref();
    report.exported = exporter.map(|signer| SignedExport {
        at_us: declared.map(|declared| declared.at_us),
        user: declared.and_then(|declared| declared.user.clone()),
        case: declared.and_then(|declared| declared.case.clone()),
        signer,
    });
    check.findings
}

/// Checks the signatures of one document's entries, and collects the findings.
struct SignerCheck<'a> {
    authority: Authority,
    trust: &'a Trust,
    /// The exporter is a trusted node. Such a node accepts nothing from a revoked node, so the receipts that it has of that node
    /// came before the revocation.
    node_vouches: bool,
    findings: Vec<Finding>,
}

/// The valid signatures of an entry.
struct Signatures {
    signer: Option<Signatory>,
    /// The hub node's receipt, if there is one that counts.
    received: Option<Received>,
}

impl Signatures {
    /// Returns each reason why the entry's signature doesn't count.
    fn doubts(&self, trust: &Trust) -> Vec<FindingKind> {
        match &self.signer {
            None => vec![FindingKind::Unsigned],
            Some(signer) => trust.doubts(signer, self.received.is_some()).collect(),
        }
    }
}

impl SignerCheck<'_> {
    /// Verifies an entry's signature and its receipt, and adds a finding if either is forged. Returns `None` if the entry's own
    /// signature is forged.
    fn signatures(&mut self, placed: &PlacedEntry<'_>, period: Period) -> Option<Signatures> {
        let signer = placed.signer();
        let receipt = placed.receipt();
        if signer.is_err() || receipt.is_err() {
            self.findings.push(FindingKind::Forged.at(period));
        }
        let end_us = placed.entry.segment().map_or(period.1, |segment| segment.end_us);
        let end_us = end_us.min(period.0.saturating_add(SEGMENT_US_MAX));
        let received = receipt.ok().flatten().map(|(node, at)| Received {
            by: describe(&self.authority, &node),
            first_us: at,
            last_us: at,
            late: at.saturating_sub(end_us) > PROMPT_US,
            early: period.1.saturating_sub(at) > PROMPT_US,
        });
        let counts = |by: &Signatory| by.authority.is_some() && (!by.revoked || self.node_vouches);
        Some(Signatures {
            signer: signer.ok()?.map(|signer| describe(&self.authority, signer)),
            received: received.filter(|received| counts(&received.by)),
        })
    }

    /// Returns who has signed and received a piece, and adds the findings about it. Returns `None` if its signature is forged.
    fn footage(&mut self, piece: &Piece<'_>, document: &ProofDocument) -> Option<SignedFootage> {
        let signatures = self.signatures(&piece.placed, piece.period)?;
        self.findings.extend(signatures.doubts(self.trust).into_iter().map(|kind| kind.at(piece.period)));
        let signer = piece.placed.signer().ok()?;
        let role = match signer.map(|signer| &signer.chain.holder) {
            None => FootageRole::Unsigned,
            Some(CertificateSubject::Site(site)) if *site == document.site => FootageRole::Recorder,
            Some(CertificateSubject::Hub(_)) if piece.is_salvage() => FootageRole::Salvage,
            Some(CertificateSubject::Hub(_)) => FootageRole::Standby,
            Some(_) => FootageRole::OtherSite,
        };
        let Signatures { signer, received } = signatures;
        let (from_us, to_us) = piece.period;
        let recovered = piece.segment.recovered_from.is_some();
        Some(SignedFootage { from_us, to_us, role, recovered, signer, received })
    }

    /// Returns the signer of each gap. A gap has one only if records with its cause, whose signatures count, cover all of it. The
    /// first such record that overlaps the gap names the signer.
    fn gap_signers(&mut self, gaps: &[DeclaredGap], records: &[GapRecord<'_>]) -> Vec<Option<Signatory>> {
        let mut by_cause: BTreeMap<&str, Vec<(Period, Signatory)>> = BTreeMap::new();
        for record in records {
            let signatures = self.signatures(&record.placed, record.period);
            let counting = signatures.filter(|found| found.doubts(self.trust).is_empty());
            if let Some(signer) = counting.and_then(|found| found.signer) {
                by_cause.entry(&record.cause).or_default().push((record.period, signer));
            }
        }
        let covered = by_cause
            .iter()
            .map(|(cause, signed)| (*cause, signed.iter().map(|(period, _)| *period).collect()));
        let covered: BTreeMap<&str, Periods> = covered.collect();
        let signer = |gap: &DeclaredGap| {
            let cause = gap.cause.as_deref()?;
            covered.get(cause).filter(|covered| covered.covers(gap.period()))?;
            let mut signed = by_cause.get(cause)?.iter();
            signed
                .find(|((from, to), _)| *from < gap.to_us && gap.from_us < *to)
                .map(|(_, signer)| signer.clone())
        };
        gaps.iter().map(signer).collect()
    }
}

/// Describes a signer for the report, with the root of `authority` that vouches for it, and whether it is revoked.
pub(super) fn describe(authority: &Authority, signer: &signing::Signatory) -> Signatory {
    let root = authority.root_of(signer);
    let (kind, name) = match &signer.chain.holder {
        CertificateSubject::Hub(node) => (SignatoryKind::Node, node.clone()),
        CertificateSubject::Site(site) => (SignatoryKind::Site, site.to_string()),
        // A gateway's signatures are never valid.
        CertificateSubject::Gateway(gateway) => (SignatoryKind::Site, gateway.to_string()),
    };
    Signatory {
        kind,
        name,
        key: signer.recorder_key.map(|key| key.to_string()),
        authority: root.map(|root| root.to_string()),
        revoked: root.is_some() && authority.has_revoked(signer),
    }
}

fn is_trusted(signer: &Signatory) -> bool {
    signer.authority.is_some() && !signer.revoked
}

/// Appends `next`, or extends the last period if `next` continues it with the same source and the same kind of receipt.
fn add_footage(all: &mut Vec<SignedFootage>, next: SignedFootage) {
    let continued = all.last_mut().filter(|last| {
        let same_arrival = last.received.as_ref().map(|receipt| (&receipt.by, receipt.late, receipt.early))
            == next.received.as_ref().map(|receipt| (&receipt.by, receipt.late, receipt.early));
        let same_source =
            (last.role, last.recovered, &last.signer) == (next.role, next.recovered, &next.signer);
        next.from_us <= last.to_us && same_source && same_arrival
    });
    let Some(last) = continued else {
        all.push(next);
        return;
    };
    last.from_us = last.from_us.min(next.from_us);
    last.to_us = last.to_us.max(next.to_us);
    if let Some((last, next)) = last.received.as_mut().zip(next.received) {
        last.first_us = last.first_us.min(next.first_us);
        last.last_us = last.last_us.max(next.last_us);
    }
}
