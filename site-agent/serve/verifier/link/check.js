// Checks the originals of all cameras, one after the other, and sums up the results.

const [checkForm, typedField, summary] = ["check", "fingerprint", "summary"].map((id) => document.getElementById(id));
/** The check whose result is wanted. An earlier one may still be running. */
let latestCheck;

function showResult({ file, wording }) {
  if (file.failure) return [notice("unknown", "Not checked", `The original can't be loaded: ${file.failure.message}.`)];
  const details = element("details", element("summary", "Details of the check"), wording.sections(file).map(showSection));
  details.open = !wording.report.ok;
  return [showVerdict(wording, "h3"), details];
}

function notice(verdict, heading, ...sentences) {
  const paragraphs = sentences.filter(Boolean).map((sentence) => element("p", sentence));
  const created = element("div", element("h3", heading), paragraphs);
  created.dataset.verdict = verdict;
  return created;
}

/** The worst result comes first. */
function summarize(results) {
  if (!results.length) return notice("unknown", "There is no original to check", "Download a cut copy, and give it to verify.html.");
  const checked = results.filter(({ file }) => !file.failure).map(({ wording }) => wording);
  const count = (verdict) => checked.filter(({ report }) => report.verdict === verdict).length;
  const some = (number) => (results.length === 1 ? "The original" : `${number} of ${results.length} originals`);
  const all = ["The original is", "Both originals are"][results.length - 1] ?? `All ${results.length} originals are`;
  const hasRemarks = checked.some((wording) => wording.hasCaveats);
  const remarks = hasRemarks && "Read the remarks below each video.";
  const differing = checked.find((wording) => wording.fingerprintDiffers);
  if (differing) return showVerdict(differing, "h3");
  if (count("failed") > 0) {
    return notice("failed", `✕ ${some(count("failed"))} failed the check`, "What is wrong is listed below its video.");
  }
  if (checked.length < results.length) {
    return notice("unknown", `${some(results.length - checked.length)} could not be checked`, "The reason is given below its video.");
  }
  if (count("masked") > 0) return showVerdict(checked.find(({ report }) => report.masked), "h3");
  if (count("unsigned") > 0) {
    return notice("unsigned", `${all} intact, but not all footage is signed`, "Nothing proves who recorded the unsigned footage.", remarks);
  }
  if (count("unchecked") > 0) {
    const cannot = checked.find(({ report }) => report.signatures_not_checked)?.report.signatures_not_checked;
    const next = cannot ? `No signature was checked: ${cannot}.` : "To prove who signed, enter the sender's fingerprint and check again.";
    return notice("unchecked", `${all} intact; the signer is not checked`, next, remarks);
  }
  if (count("unconfirmed") > 0) {
    return notice("unconfirmed", `${all} intact, but not all footage is confirmed by a hub`, "Read the result below each video.");
  }
  const proven = "The footage is unchanged since a machine of the sender signed it, and the sender's hub received it.";
  return notice("verified", `✓ ${all} verified`, proven, remarks);
}

function forgetResults() {
  latestCheck = undefined;
  [summary, ...document.querySelectorAll(".result")].forEach((place) => place.replaceChildren());
}

async function checkAll() {
  forgetResults();
  const [run, results, progress] = [(latestCheck = {}), [], element("progress")];
  let trust;
  try {
    trust = new Trust({ fingerprints: readFingerprints(typedField.value) });
  } catch (error) {
    return summary.replaceChildren(notice("failed", "Nothing was checked", error.message));
  }
  summary.replaceChildren(element("label", "Checking… ", progress));
  for (const camera of cameras) {
    const { original, bytes } = camera.querySelector("figure").dataset;
    const file = new RemoteFile(original, Number(bytes));
    const advance = (share) => {
      if (run === latestCheck) progress.value = (results.length + share) / cameras.length;
      else file.failure = new Error("another check has begun");
    };
    const result = { file, wording: new Wording(await verifyExport(file.asBlob(), trust, advance), trust, caseTime) };
    if (run !== latestCheck) return;
    results.push(result);
    camera.querySelector(".result").replaceChildren(...showResult(result));
  }
  summary.replaceChildren(summarize(results));
}

// A verdict must never stand below a fingerprint that is typed but wasn't checked.
typedField.addEventListener("input", forgetResults);
checkForm.addEventListener("submit", (event) => {
  event.preventDefault();
  checkAll();
});
