// Reads the form and shows the report.

const field = (id) => document.getElementById(id);
const result = field("result");
/** The check whose result is wanted. An earlier one may still be running. */
let latest;

function show({ file, trust, report, checkedAt }) {
  const at = field("local").checked ? localTime : utc;
  const wording = new Wording(report, trust, at);
  const verdict = Object.assign(showVerdict(wording, "h2"), { id: "verdict" });
  const footer = element("p", `Checked at ${at(checkedAt)} by this computer's clock.`);
  result.replaceChildren(verdict, ...wording.sections(file).map(showSection), footer);
  verdict.scrollIntoView({ block: "nearest" });
}

async function readAuthorityFile(file) {
  try {
    const authority = readAuthority(await readBlob(file.slice(0, AUTHORITY_BYTES_MAX + 1)));
    const fingerprints = await Promise.all(authority.roots.map((root) => root.fingerprint())).catch(() => []);
    return { ...authority, description: [file.name, ...fingerprints].join("\n") };
  } catch (error) {
    throw new Error(`${file.name} ${error.message}`);
  }
}

async function readTrust() {
  const [file] = field("ca").files;
  const [fingerprints, recorderKeys] = [readFingerprints(field("fingerprints").value), readRecorderKeys(field("keys").value)];
  const isNeverStolen = field("never-stolen").checked;
  return new Trust({ authority: file ? await readAuthorityFile(file) : null, fingerprints, recorderKeys, isNeverStolen });
}

async function check() {
  const run = (latest = { file: field("video").files[0] });
  const progress = element("progress");
  result.replaceChildren(run.file ? element("label", "Checking… ", progress) : "");
  const advance = (share) => {
    ensure(run === latest, "another check has begun");
    progress.value = share;
  };
  try {
    run.trust = await readTrust();
    if (!run.file) return;
    const isZip = equal(await readBlob(run.file.slice(0, 4)), utf8("PK\x03\x04"));
    ensure(!isZip, "This is a ZIP file: unpack it, and check each video.");
    Object.assign(run, { report: await verifyExport(run.file, run.trust, advance), checkedAt: Date.now() * 1000 });
    if (run === latest) show(run);
  } catch (error) {
    const refusal = Object.assign(element("p", `Nothing was checked. ${error.message}`), {
      className: "refusal",
      role: "alert",
    });
    if (run === latest) result.replaceChildren(refusal);
  }
}

const form = document.querySelector("form");
// Not `change`: a verdict must never stand below a key that is typed but wasn't checked.
form.addEventListener("input", ({ target }) => {
  if (target.id !== "local") check();
  else if (latest?.report) show(latest);
});
form.addEventListener("submit", (event) => {
  event.preventDefault();
  check();
});
form.addEventListener("reset", () => {
  latest = undefined;
  result.replaceChildren();
});
