// Says which times are wrong. A finding is a kind and a period until it enters the report.

/** In the report's order. Each text continues a time. */
const FINDINGS = {
  altered: "altered: it differs from the recording",
  removed: "removed: it is missing, and no gap accounts for it",
  moved: "moved: it is not in the order of the recording",
  inserted: "inserted: there is footage next to it that doesn't belong there",
  forged: "forged: a signature or the chain of entries doesn't match",
  foreign: "signed by a machine that the authority doesn't know",
  revoked: "signed by a revoked key, and no hub confirms that it came before the revocation",
  other_key: "not signed by the recorder's key",
  unsigned: "unsigned",
  left_out: "was recorded, but is not in the file",
  repeated: "is in the file twice",
};

function failsCheck(kind, trust) {
  if (["foreign", "revoked", "other_key"].includes(kind)) return trust.isGiven;
  return !["unsigned", "left_out", "repeated"].includes(kind);
}

/** The entries that can be read, each with its place in the ledger and what `read` makes of it. */
function placedEntries(all, read) {
  const place = (listed) => {
    const [bytes, headBefore] = [unhex(listed.entry), unhex(listed.head_before)];
    ensure(listed.seq !== null && headBefore.length === 32, "its position in the hash chain is missing");
    return { listed, bytes, headBefore, ...read(bytes, listed) };
  };
  return all.flatMap((listed) => ifReadable(() => place(listed)) ?? []);
}

/** Consecutive fragments of one segment in the file. */
function readPiece(bytes, { fragments: [first, last] }) {
  const entry = readEntry(bytes);
  ensure(first >= 1 && first <= last && last <= entry.fragments.length, "its entry has other fragments");
  const own = entry.fragments.slice(first - 1, last);
  return { entry, own, period: [own[0].from, own.at(-1).to] };
}

/** The pieces whose entries the next one in the ledger doesn't continue. */
function unlinked(pieces) {
  const heads = new Map(pieces.map(({ listed, headBefore }) => [`${listed.origin} ${listed.seq}`, hex(headBefore)]));
  return pieces.flatMap(({ listed, headBefore, bytes, period }) => {
    const next = heads.get(`${listed.origin} ${listed.seq + 1}`);
    return next && next !== chainHash(headBefore, bytes) ? [["forged", period]] : [];
  });
}

async function checkSigned({ proof, contents, trust }, pieces, report) {
  const records = placedEntries(proof.gap_entries, readGapEntry);
  const check = new SignatureCheck(proof);
  const verify = async (all) => {
    const verified = [];
    for (const placed of all)
      verified.push({ ...placed, signer: await check.entry(placed), receipt: await check.receipt(placed) });
    return verified;
  };
  try {
    const verified = [await verify(pieces), await verify(records)];
    const signers = new SignerCheck(proof, await trust.authorityFor(proof), trust);
    Object.assign(report, await signers.run(await check.document(contents.proof), ...verified));
    return [...checkAsRecorded(proof, ...verified), ...signers.findings];
  } catch (error) {
    if (!(error instanceof NoCryptography)) throw error;
    Object.assign(report, { signatures_not_checked: error.message, authority_checked: false, keys_checked: false });
    return checkAsRecorded(proof, pieces, records);
  }
}

/** Returns the report's findings, and enters the signers in it. */
async function findTimes(exported, report) {
  const { proof, contents } = exported;
  const pieces = placedEntries(proof.segments, readPiece);
  const findings = [
    ...unlinked(pieces),
    ...(pieces.length === proof.segments.length ? locateFragments(pieces, contents) : []),
    ...checkAsDeclared(proof, pieces),
    ...(proof.signature === null ? [] : await checkSigned(exported, pieces, report)),
  ];
  return Object.keys(FINDINGS).flatMap((kind) => {
    const periods = findings.filter((finding) => finding[0] === kind).map(([, period]) => period);
    return mergePeriods(periods).map(([from_us, to_us]) => ({ kind, from_us, to_us }));
  });
}
