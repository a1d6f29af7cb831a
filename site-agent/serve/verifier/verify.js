// The whole check. The report has the fields of `holdfast verify`, and `signatures_not_checked` with the reason if this
// browser can't check them.

const PROBLEMS_MAX = 50;
/** The first box in a viewing copy. */
const VIEWING_COPY_MARK = writeBox("free", utf8("Holdfast viewing copy, not evidence"));
const VIEWING_COPY = "this is a viewing copy, which is not evidence: check the original beside it";

/**
 * Verifies a Blob. Anything unexpected becomes a problem in the report.
 *
 * The file's layout decides by which rules, and its proof has to name the same format. So no change of the proof gets a
 * file checked by weaker rules.
 */
async function verifyExport(blob, trust = new Trust(), onProgress = () => {}) {
  const report = {
    ...{ gaps: [], proven: 0, frames: 0, clock_offset_us: null, frames_lost: [], findings: [], unproven: [], problems: [] },
    ...{ authority_checked: trust.namesAuthority, keys_checked: trust.recorderKeys.length > 0, authorities: [], exported: null },
    ...{ footage: [], recorders: [], chosen_recorder: null, seekable: false, intact: false },
  };
  try {
    const { fragmented, index } = await unwrap(blob);
    const beginsWith = async (mark) => equal(await readBlob(fragmented.slice(0, mark.length)), mark);
    ensure(!(await beginsWith(VIEWING_COPY_MARK)), VIEWING_COPY);
    report.seekable = Boolean(index);
    if (index && (await beginsWith(MASKED_COPY_MARK))) await verifyMaskedCopy({ blob, end: index, trust }, report, onProgress);
    else await verifyOriginal({ fragmented, index, trust }, report, onProgress);
  } catch (error) {
    report.problems.push(error.message);
    report.intact = false;
  }
  report.gap_signers ??= report.gaps.map(() => null);
  report.problems_more = report.problems.splice(PROBLEMS_MAX).length;
  return { ok: report.problems.length === 0, verdict: verdictOf(report), ...report };
}

async function verifyOriginal({ fragmented, index, trust }, report, onProgress) {
  const indexCheck = index && new IndexCheck();
  const file = new FileBoxes(fragmented, (box) => {
    indexCheck?.see(box);
    onProgress(box.position / fragmented.size);
  });
  await verifyFragmented(file, report, trust);
  report.intact ||= report.problems.length === 0;
  // After another problem, the export may not have been read to its end.
  const problem = report.intact && (await indexCheck?.problem(index));
  ensure(!problem, problem);
}

async function verifyFragmented(file, report, trust) {
  const readFront = async () => concat([(await file.next("ftyp")).whole, (await file.next("moov")).whole]);
  const header = readFront();
  const isFormat1 = await header.then(
    () => file.continuesWith("moof"),
    () => false,
  );
  if (isFormat1) await Format1Check.verify(await header, file, report);
  else await ProofCheck.verify(header, file, report, trust);
}

/**
 * Whether a hub vouches for all of the footage, or the reader does by naming the recorders' keys. A site's certificate isn't
 * enough, since it goes on signing after a theft, and can sign for any other site.
 */
function isConfirmed({ keys_checked, masked, exported, footage }) {
  return keys_checked || (masked ? exported?.signer.kind === "node" : footage.every((part) => part.received));
}

function verdictOf(report) {
  if (report.problems.length > 0) return "failed";
  if (report.masked) return "masked";
  if (report.signatures_not_checked) return "unchecked";
  if (!report.exported || report.findings.some(({ kind }) => kind === "unsigned")) return "unsigned";
  if (!report.authority_checked) return "unchecked";
  return isConfirmed(report) ? "verified" : "unconfirmed";
}
