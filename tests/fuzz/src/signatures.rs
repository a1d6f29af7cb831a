//! Fuzz targets for signatures, for the authority's file, and for the exports that contain both.

use std::sync::LazyLock;

use bytes::Bytes;
use input::pem::Pem;
use media::proof::{Trust, verify_export_with};
use prost::Message;
use wire::chain::ChainHead;
use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::proto::{Gap, GapCause, Receipt};
use wire::signing::testing::Installation;
use wire::signing::{Authority, EntryPlace, Fingerprint, RecorderPublicKey, verify_entry, verify_receipt};
use wire::{LedgerId, Seq, SiteId, UnixMicros};

use crate::sample::{ledger, site};

static NAMES: LazyLock<(SiteId, LedgerId)> = LazyLock::new(|| (site(), ledger()));
static AUTHORITY: LazyLock<Authority> = LazyLock::new(|| Installation::new().authority());

fn first_place() -> EntryPlace<'static> {
    let (site, ledger) = &*NAMES;
    EntryPlace { site, ledger, seq: Seq(0), head_before: ChainHead::genesis(ledger) }
}

fn gap() -> Entry {
    let gap = Gap { start_us: 1, end_us: 2, cause: GapCause::CameraDown.into(), detail: String::new() };
    Entry::new(UnixMicros(2), Kind::Gap(gap))
}

/// The input is a signed entry, or the receipt for an unsigned one.
pub(crate) fn signatures(input: &[u8]) -> bool {
    let entry = Entry::decode(Bytes::copy_from_slice(input)).ok();
    let writer = entry.and_then(|entry| verify_entry(first_place(), &entry).ok()?);
    let node =
        Receipt::decode(input).ok().and_then(|receipt| verify_receipt(first_place(), &gap(), &receipt).ok());
    let signatory = writer.or(node);
    assert!(
        !signatory.as_ref().is_some_and(|one| AUTHORITY.vouches_for(one)),
        "no seed is of this installation"
    );
    signatory.is_some()
}

pub(crate) fn signature_seeds() -> Vec<(String, Vec<u8>)> {
    let installation = Installation::new();
    let entry = installation.site(site().as_str()).signer.sign_entry(first_place(), gap());
    let receipt = installation.node("hub-1").forge_receipt(first_place(), &gap(), UnixMicros(3));
    vec![("entry".to_owned(), entry.bytes().to_vec()), ("receipt".to_owned(), receipt.encode_to_vec())]
}

/// What `holdfast verify` is given to trust, and the choice of a recorder.
pub(crate) fn authorities(input: &[u8]) -> bool {
    let text = String::from_utf8_lossy(input);
    let _ = text.parse::<playback::export::RecorderChoice>();
    let authority = Authority::from_pem(&Pem::parse(input));
    if let Ok(authority) = &authority {
        let again = Authority::from_pem(&Pem::parse(authority.to_pem().as_bytes()));
        assert_eq!(again.ok().as_ref(), Some(authority));
    }
    authority.is_ok() | text.parse::<Fingerprint>().is_ok() | text.parse::<RecorderPublicKey>().is_ok()
}

pub(crate) fn authority_seeds() -> Vec<(String, Vec<u8>)> {
    let installation = Installation::new();
    let (recorder, node, mut authority) =
        (installation.site("shop-1"), installation.node("hub-1"), installation.authority());
    for revoked in [recorder.revocation(), node.revocation(), installation.issuer_revocation(&[&node])] {
        authority.revocations.add(&revoked);
    }
    let fingerprint = format!("sha256 Fingerprint={}", Fingerprint::of(&[]));
    vec![("file".to_owned(), authority.to_pem().into()), ("fingerprint".to_owned(), fingerprint.into())]
}

/// An export whose proof has the right hash. Its signatures are all checked, even after one has failed.
pub(crate) fn signed_exports(input: &[u8]) -> bool {
    let file = crate::media::with_right_proof(input);
    let trust = Trust { authority: Some(AUTHORITY.clone()), ..Trust::default() };
    let doubted = verify_export_with(file.as_slice(), &trust);
    assert!(!doubted.ok || doubted.exported.is_none(), "no seed is of this installation");
    verify_export_with(file.as_slice(), &Trust::default()).ok
}
