//! The signed statement at the end of a masked copy. `site-agent/serve/verifier/masked.js` checks it in the same way.

use std::io::{self, Read};

use serde::{Deserialize, Serialize};
use wire::signing::Signer;

use super::{
    DeclaredExport, DeclaredGap, FileBoxes, LedgerHead, Masked, Report, SignedExport, Trust, decode_document,
    encode_document, seal, signers, verdict_line,
};
use crate::boxes::Writer;

/// The first box in the `mdat` of a masked copy.
pub(crate) const MASKED_COPY_MARK: &[u8; 28] = b"\0\0\0\x1cfreeHoldfast masked copy";
/// Up to the end of the mark. The length of `mdat` stands just before the mark.
pub(super) const FRONT_BYTES: usize = 44 + MASKED_COPY_MARK.len();
const FORMAT: u32 = 1;

/// All but `masked` and `file_hash` describes the original.
#[derive(Serialize, Deserialize)]
struct MaskStatement {
    format: u32,
    masked: Masked,
    stream: String,
    from_us: i64,
    to_us: i64,
    frames: usize,
    heads: Vec<LedgerHead>,
    gaps: Vec<DeclaredGap>,
    exported: DeclaredExport,
    /// BLAKE3 of the copy before this statement.
    file_hash: String,
    authority: String,
    /// It covers everything in front of it.
    #[serde(skip_serializing_if = "Option::is_none")]
    signature: Option<String>,
}

/// The box that completes `copy`, which was made from the export that `original` reports on.
pub fn mask_statement(
    copy: impl Read,
    original: &Report,
    masking: serde_json::Value,
    signer: &Signer,
) -> io::Result<Vec<u8>> {
    let (Some(own), Some(SignedExport { at_us: Some(at_us), user, case, .. })) =
        (seal::own(signer), original.exported.clone())
    else {
        return Err(io::Error::other("this machine has no certificate with which to sign it"));
    };
    let mut statement = MaskStatement {
        format: FORMAT,
        masked: Masked { masking, original_check: verdict_line(original).replacen("  ", ": ", 1) },
        stream: original.stream.clone(),
        from_us: original.from_us,
        to_us: original.to_us,
        frames: original.frames,
        heads: original.heads.clone(),
        // The details have cameras' addresses, and a masked copy goes to the public.
        gaps: original.gaps.iter().map(|gap| DeclaredGap { detail: String::new(), ..gap.clone() }).collect(),
        exported: DeclaredExport { at_us, user, case },
        file_hash: blake3::Hasher::new().update_reader(copy)?.finalize().to_hex().to_string(),
        authority: seal::concerning(signer.authority(), &[own]).to_pem(),
        signature: None,
    };
    statement.signature = seal::signature_of(&statement, signer);
    let mut w = Writer::default();
    w.boxed(b"free", |w| w.raw(&encode_document(&statement)));
    Ok(w.as_slice().to_vec())
}

/// The length of `mdat` after `front`, if that is the beginning of a masked copy.
pub(super) fn pictures_bytes(front: &[u8]) -> Option<u64> {
    let length = u64::from_be_bytes(*front.strip_suffix(MASKED_COPY_MARK)?.last_chunk()?);
    length.checked_sub(16 + MASKED_COPY_MARK.len() as u64).filter(|_| front.len() == FRONT_BYTES)
}

pub(super) fn verify(front: &[u8], pictures_bytes: u64, mut rest: impl Read, trust: &Trust) -> Report {
    let mut read = || {
        let mut hasher = blake3::Hasher::new();
        hasher
            .update(front)
            .update_reader(rest.by_ref().take(pictures_bytes))
            .map_err(|error| format!("can't read the file: {error}"))?;
        let mut boxes = FileBoxes::new(&mut rest);
        hasher.update(&boxes.expect(b"moov")?);
        let payload = boxes.expect(b"free")?.split_off(8);
        boxes.expect_end()?;
        let statement: MaskStatement = decode_document(&payload, FORMAT)
            .map_err(|error| format!("can't read its statement: {error}"))?;
        if statement.file_hash != hasher.finalize().to_hex().as_str() {
            return Err("the masked copy was changed after it was made".to_owned());
        }
        judge(statement, &payload, trust)
    };
    let report = read().unwrap_or_else(|problem| Report { problems: vec![problem], ..Report::default() });
    Report { seekable: true, ..report }
}

fn judge(statement: MaskStatement, payload: &[u8], trust: &Trust) -> Result<Report, String> {
    let MaskStatement {
        masked,
        stream,
        from_us,
        to_us,
        frames,
        heads,
        gaps,
        exported,
        authority: stated,
        signature,
        ..
    } = statement;
    let maker = signers::document_signer(payload, signature.as_deref())
        .ok_or("the signature of the masked copy doesn't match")?;
    let authority = trust.authority_for(Some(&stated));
    let signer = signers::describe(&authority, &maker);
    let findings = Vec::from_iter(trust.doubts(&signer, false).map(|kind| kind.at((from_us, to_us))));
    let problems = Vec::from_iter(
        findings.iter().filter(|one| one.kind.fails(trust.is_given())).map(ToString::to_string),
    );
    Ok(Report {
        ok: problems.is_empty(),
        intact: true,
        masked: Some(masked),
        authorities: Vec::from_iter(signer.authority.clone()),
        untrusted_authorities: signers::untrusted(Some(&stated), &authority),
        exported: Some(SignedExport {
            at_us: Some(exported.at_us),
            user: exported.user,
            case: exported.case,
            signer,
        }),
        stream,
        from_us,
        to_us,
        frames,
        heads,
        gaps,
        findings,
        problems,
        ..Report::default()
    })
}
