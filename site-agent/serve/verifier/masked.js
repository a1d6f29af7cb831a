// A masked copy has none of the camera's bytes. Its maker has signed its hash, its masks and what its original is.

const MASKED_COPY_MARK = writeBox("free", utf8("Holdfast masked copy"));
const HASHED_BYTES = 4 << 20;

const MASK_STATEMENT = {
  number: 1,
  shape: record({
    masked: record({ masking: object, original_check: string }),
    stream: string,
    ...TIMES,
    frames: natural,
    heads: list(record({ origin: identifier, seq: natural, head: string })),
    gaps: IN_EVERY_PROOF.gaps,
    exported: record(EXPORTED),
    file_hash: string,
    authority: string,
    signature: string,
  }),
};

/** `end` is the part of `blob` after its pictures. */
async function verifyMaskedCopy({ blob, end, trust }, report, onProgress) {
  ensure(end.size <= BOX_BYTES_MAX, "its index is too long");
  const boxes = readBoxes(await readBlob(end));
  ensure(boxes.map(({ kind }) => kind).join() === "moov,free", "the masked copy doesn't end with its statement");
  const statement = readProof(boxes[1].body, MASK_STATEMENT);
  const [hasher, signed] = [new Blake3(), blob.slice(0, blob.size - boxes[1].whole.length)];
  for (let at = 0; at < signed.size; at += HASHED_BYTES) {
    hasher.update(await readBlob(signed.slice(at, at + HASHED_BYTES)));
    onProgress(at / signed.size);
  }
  ensure(hasher.hex() === statement.file_hash, "the masked copy was changed after it was made");
  const { masked, stream, from_us, to_us, frames, heads, gaps } = statement;
  Object.assign(report, { masked, stream, from_us, to_us, frames, heads, gaps, conflicts: [], format: null, segments: 0, fragments: 0 });
  report.intact = true;
  try {
    await checkMaker(statement, await new SignatureCheck(statement).document(boxes[1].body), trust, report);
  } catch (error) {
    if (!(error instanceof NoCryptography)) throw error;
    Object.assign(report, { signatures_not_checked: error.message, authority_checked: false, keys_checked: false });
  }
}

async function checkMaker(statement, maker, trust, report) {
  ensure(maker !== FORGED, "the signature of the masked copy doesn't match");
  const authority = await trust.authorityFor(statement);
  const signer = await authority.describe(maker);
  for (const kind of trust.doubts(signer, false)) {
    report.findings.push({ kind, from_us: statement.from_us, to_us: statement.to_us });
    if (failsCheck(kind, trust)) report.problems.push(FINDINGS[kind]);
  }
  report.exported = { ...statement.exported, signer };
  if (authority.untrusted.length > 0) report.untrusted_authorities = authority.untrusted;
  if (signer.authority !== null) report.authorities = [signer.authority];
}
