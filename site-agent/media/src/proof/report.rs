//! The result of a verification. `docs/design/export-proof.md` defines it for both verifiers.

use std::fmt;

use serde::{Deserialize, Serialize};
use wire::time::rfc3339;
use wire::{OriginId, Seq, UnixMicros};

use super::{
    DeclaredCase, DeclaredClock, DeclaredConflict, DeclaredGap, DeclaredRecorder, OtherDevicePart,
    SourcedPeriod,
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Report {
    /// There are no problems. That alone doesn't say who recorded it: see `verdict`.
    pub ok: bool,
    /// The file matches its proof, and no signature is forged. It may still fail because of who signed it.
    pub intact: bool,
    pub verdict: Verdict,
    /// Of a masked copy, whose stream, times, gaps and heads are what its maker states of the original.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub masked: Option<Masked>,
    /// The format by whose rules it was checked. `None` without a readable proof.
    pub format: Option<u32>,
    /// `site/camera/stream`.
    pub stream: String,
    pub from_us: i64,
    pub to_us: i64,
    /// The number of segments that the fragments come from.
    pub segments: usize,
    /// The number of fragments in the file.
    pub fragments: usize,
    /// The number of fragments that match their entry.
    pub proven: usize,
    /// The number of video frames in the file.
    pub frames: usize,
    /// Parts of the requested range that are not in the file.
    pub gaps: Vec<DeclaredGap>,
    /// Times with two recordings, according to the export.
    pub conflicts: Vec<DeclaredConflict>,
    /// The largest deviation of the recording machine's clock from the times in the file. `None` if the
    /// clock was never compared with another.
    pub clock_offset_us: Option<i64>,
    /// Footage whose times are wrong or may be, according to the export.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub clock: Vec<DeclaredClock>,
    /// The last entry of each ledger and the chain's head after it, to be compared with the ledger.
    pub heads: Vec<LedgerHead>,
    /// Times at which frames of the camera were lost. The picture may be damaged until the next keyframe.
    pub frames_lost: Vec<(UnixMicros, UnixMicros)>,
    /// Footage from the camera's card or from a partner.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub sources: Vec<SourcedPeriod>,
    /// Footage from another device than the one that was known as the camera.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub other_devices: Vec<OtherDevicePart>,
    pub findings: Vec<Finding>,
    /// Roots or their fingerprints were given. Otherwise the names of signers are only what the file says.
    pub authority_checked: bool,
    /// Recorders' keys were given, so the file fails unless they have signed all of it.
    pub keys_checked: bool,
    /// The fingerprints of the trusted roots of all signers in the report.
    pub authorities: Vec<String>,
    /// If a signer is foreign: the fingerprints of the document's roots that aren't trusted.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub untrusted_authorities: Vec<String>,
    /// `None` unless the document has a valid signature.
    pub exported: Option<SignedExport>,
    /// Empty for an unsigned document.
    pub footage: Vec<SignedFootage>,
    /// For each of `gaps`, the recorder that has signed it. The others are the exporter's word.
    pub gap_signers: Vec<Option<Signatory>>,
    pub recorders: Vec<DeclaredRecorder>,
    pub chosen_recorder: Option<String>,
    /// The file has an ordinary index.
    pub seekable: bool,
    /// What can't be proven with the entries or the format of early versions.
    pub unproven: Vec<String>,
    pub problems: Vec<String>,
    /// The number of problems that are not listed.
    pub problems_more: usize,
}

impl Report {
    /// Returns whether a hub vouches for all of the footage, or the caller does by naming the recorders' keys. A site's
    /// certificate isn't enough, since it goes on signing after a theft, and can sign for any other site.
    pub(super) fn is_confirmed(&self) -> bool {
        let is_by_hub = match (&self.masked, &self.exported) {
            (Some(_), Some(exported)) => exported.signer.kind == SignatoryKind::Node,
            _ => self.footage.iter().all(|part| part.received.is_some()),
        };
        self.keys_checked || is_by_hub
    }

    /// Returns whether this is a masked copy whose maker is proven as firmly as the recorder of a verified original.
    pub fn is_proven_copy(&self) -> bool {
        self.verdict == Verdict::Masked && self.authority_checked && self.is_confirmed()
    }

    pub(super) fn has(&self, kind: FindingKind) -> bool {
        self.findings.iter().any(|finding| finding.kind == kind)
    }

    /// Returns the first verdict that applies.
    pub(super) fn weakest_verdict(&self) -> Verdict {
        if !self.ok {
            Verdict::Failed
        } else if self.masked.is_some() {
            Verdict::Masked
        } else if self.exported.is_none() || self.has(FindingKind::Unsigned) {
            Verdict::Unsigned
        } else if !self.authority_checked {
            Verdict::Unchecked
        } else if !self.is_confirmed() {
            Verdict::Unconfirmed
        } else {
            Verdict::Verified
        }
    }
}

/// What a masked copy says beyond what an export does.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Masked {
    /// As the API takes it.
    pub masking: serde_json::Value,
    /// What its maker found when it checked the original.
    pub original_check: String,
}

/// A position in a ledger.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LedgerHead {
    pub origin: OriginId,
    pub seq: Seq,
    /// The hash chain's head after the entry, in hex.
    pub head: String,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    #[default]
    Failed,
    /// Intact, but the document or some of the footage has no signature.
    Unsigned,
    /// Intact and signed, but no authority was given.
    Unchecked,
    /// Intact and signed under the authority, but a part has no hub's receipt, and no recorder's key was given.
    Unconfirmed,
    /// Intact and signed under the authority, and each part has a hub's receipt or one of the given recorders' keys.
    Verified,
    /// A masked copy, as its maker signed it.
    Masked,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Finding {
    pub kind: FindingKind,
    pub from_us: i64,
    pub to_us: i64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum FindingKind {
    Altered,
    Removed,
    Moved,
    Inserted,
    /// A signature or the chain is wrong.
    Forged,
    /// Signed under none of the trusted roots.
    Foreign,
    /// Signed by a revoked key, and neither a node nor the caller vouches for it.
    Revoked,
    /// Signed by none of the given recorders' keys.
    OtherKey,
    Unsigned,
    /// Recorded, but not in the file. A gap admits it.
    LeftOut,
    Repeated,
}

impl FindingKind {
    pub(super) fn at(self, (from_us, to_us): (i64, i64)) -> Finding {
        Finding { kind: self, from_us, to_us }
    }

    /// It continues a time.
    pub fn text(self) -> &'static str {
        match self {
            Self::Altered => "altered: it differs from the recording",
            Self::Removed => "removed: it is missing, and no gap accounts for it",
            Self::Moved => "moved: it is not in the order of the recording",
            Self::Inserted => "inserted: there is footage next to it that doesn't belong there",
            Self::Forged => "forged: a signature or the chain of entries doesn't match",
            Self::Foreign => "signed by a machine that the authority doesn't know",
            Self::Revoked => {
                "signed by a revoked key, and no hub confirms that it came before the revocation"
            }
            Self::OtherKey => "not signed by the recorder's key",
            Self::Unsigned => "unsigned",
            Self::LeftOut => "was recorded, but is not in the file",
            Self::Repeated => "is in the file twice",
        }
    }

    /// Whether it makes the verdict [`Verdict::Failed`].
    pub fn fails(self, trust_is_given: bool) -> bool {
        match self {
            Self::Altered | Self::Removed | Self::Moved | Self::Inserted | Self::Forged => true,
            Self::Foreign | Self::Revoked | Self::OtherKey => trust_is_given,
            Self::Unsigned | Self::LeftOut | Self::Repeated => false,
        }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [from, to] = [self.from_us, self.to_us].map(|at| rfc3339(UnixMicros(at)));
        write!(f, "{from} to {to} {}", self.kind.text())
    }
}

/// Sorts findings, and merges those of one kind that touch.
pub(super) fn merged(mut findings: Vec<Finding>) -> Vec<Finding> {
    findings.sort_unstable();
    findings.dedup_by(|next, last| {
        let touches = next.kind == last.kind && next.from_us <= last.to_us;
        if touches {
            last.to_us = last.to_us.max(next.to_us);
        }
        touches
    });
    findings
}

/// A machine whose signature is valid.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Signatory {
    pub kind: SignatoryKind,
    pub name: String,
    /// The recorder's key that gateways pin, if it has signed too.
    pub key: Option<String>,
    /// The fingerprint of the trusted root that vouches for it. Without one, its name proves nothing.
    pub authority: Option<String>,
    pub revoked: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum SignatoryKind {
    Site,
    Node,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SignedExport {
    pub at_us: Option<i64>,
    pub user: Option<String>,
    pub case: Option<DeclaredCase>,
    pub signer: Signatory,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SignedFootage {
    pub from_us: i64,
    pub to_us: i64,
    pub role: FootageRole,
    /// The signer found the file on its disk later, as after a crash.
    pub recovered: bool,
    pub signer: Option<Signatory>,
    /// `None` if no hub confirms it.
    pub received: Option<Received>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum FootageRole {
    /// The site itself.
    Recorder,
    /// A hub node that recorded it.
    Standby,
    /// A hub node that received it from a recorder which never finished the segment.
    Salvage,
    /// A partner or a host.
    OtherSite,
    Unsigned,
}

/// When a hub node received the first and the last of the entries.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Received {
    pub by: Signatory,
    pub first_us: i64,
    pub last_us: i64,
    /// More than two minutes after the entry's end. That is normal after an outage, but it is also how footage arrives
    /// that was made up afterwards.
    pub late: bool,
    /// More than two minutes before it says it was recorded: a clock was wrong, or it was made beforehand.
    pub early: bool,
}
