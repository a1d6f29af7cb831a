// Shows the report. Text from the file is only ever inserted as text.

function element(name, ...children) {
  const created = document.createElement(name);
  created.append(...children);
  return created;
}

function section(title, items, note = "") {
  if (items.length === 0) return "";
  const list = element("ul", ...items.map((item) => element("li", item)));
  return element("section", element("h3", title), list, element("p", note));
}

const period = (from, to) => `${utc(from)} to ${utc(to)}`;

function describeGap({ from_us, to_us, cause, state, detail }) {
  return `${period(from_us, to_us)}: ${String(cause ?? state).replaceAll("_", " ")}${detail ? ` (${detail})` : ""}`;
}

function describeSource({ from_us, to_us, source, time_error_us }) {
  const card = `from the camera's card, times within ${Math.ceil(time_error_us / 1000) / 1000} s`;
  return `${period(from_us, to_us)}: ${source === "card" ? card : "from the partner"}`;
}

function describeFootage(report) {
  const facts = [`Camera ${report.stream}`, period(report.from_us, report.to_us), `${report.frames} frames`];
  const offset = (report.clock_offset_us ?? 0) / 1e6;
  if (offset !== 0) {
    const direction = offset > 0 ? "ahead" : "behind";
    facts.push(`The recorder's clock was ${Math.abs(offset).toFixed(3)} s ${direction}; times are the hub's`);
  }
  const conflicts = report.conflicts.map((conflict) => period(conflict.from_us, conflict.to_us));
  const losses = report.frames_lost.map((range) => period(...range));
  const heads = report.heads.map(({ head, seq, origin }) => element("code", `${head} after entry ${seq} of ${origin}`));
  return [
    section("Footage", facts),
    section("Requested, but not in the file", report.gaps.map(describeGap), "The reasons are stated by the export, not proven."),
    section("From other sources", (report.sources ?? []).map(describeSource)),
    section("Recorded twice", conflicts, "The file contains the recording that was received first."),
    section("Frames lost between camera and recorder", losses, "The picture may be damaged at these times."),
    section("Not proven", report.unproven),
    section(
      "Fingerprints of the recording log",
      heads,
      "To rule out that the whole log was forged, ask the operator to export the same range again, and compare these lines.",
    ),
  ];
}

function describeReport(file, report) {
  const isOlder = report.format < PROOF_FORMAT;
  const passed = isOlder
    ? `✓ Pictures and sound of ${file.name} match its recording log. Its older format ${report.format} proves less: see “Not proven”`
    : `✓ ${file.name} matches its recording log`;
  const isIncomplete = report.ok && report.gaps.some((gap) => gap.state === "elsewhere");
  const caveat = isIncomplete ? ". It is INCOMPLETE: a hub node was down when it was exported" : "";
  const verdict = element("h2", report.ok ? passed + caveat : `✕ ${file.name} failed the check`);
  verdict.id = "verdict";
  verdict.dataset.ok = report.ok;
  const more = report.problems_more > 0 ? `And ${report.problems_more} more.` : "";
  return [verdict, ...(report.ok ? describeFootage(report) : [section("Problems", report.problems, more)])];
}

document.querySelector("input").addEventListener("change", async ({ target: input }) => {
  const [file] = input.files;
  const result = document.querySelector("#result");
  if (!file) return result.replaceChildren();
  const progress = element("progress");
  result.replaceChildren(element("label", "Checking… ", progress));
  input.disabled = true;
  const report = await verifyExport(file, (share) => (progress.value = share));
  input.disabled = false;
  result.replaceChildren(...describeReport(file, report));
});
