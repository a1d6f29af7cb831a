// Compares a file's fragments with the ledger entries in its proof. The report has the fields of `holdfast verify`.

const PROOF_FORMAT = 2;
const PROBLEMS_MAX = 50;

const chainHash = (...parts) => hashOf(parts, Blake3.deriveKey("holdfast 2026-11 ledger chain v1"));
const utc = (micros) => new Date(micros / 1000).toISOString().replace("T", " ").replace("Z", " UTC");

function readProof(payload) {
  const json = payload.subarray(0, -65);
  ensure(text(payload.subarray(-65)) === `\n${hashOf([json])}`, "the proof is damaged");
  const proof = { conflicts: [], ...JSON.parse(text(json)) };
  ensure(proof.format === PROOF_FORMAT, `the proof has format ${proof.format}: use the page that came with this export`);
  // Comparisons with anything but numbers would be false, and so find no problem.
  const numbers = [
    [proof.requested_from_us, proof.requested_to_us],
    ...[proof, ...proof.gaps, ...proof.conflicts].map((range) => [range.from_us, range.to_us]),
    ...proof.segments.flatMap((segment) => [segment.fragments, segment.shown_us, [segment.segment, segment.seq ?? 0]]),
  ];
  const isPair = (pair) => Array.isArray(pair) && pair.length === 2 && pair.every(Number.isSafeInteger);
  const matches = (pattern, value) => typeof value === "string" && pattern.test(value);
  const hasNames = matches(/^[a-z0-9-]+$/, proof.site) && matches(/^[a-z0-9-]+\/[a-z0-9-]+$/, proof.stream);
  const hasOrigins = proof.segments.every((segment) => matches(/^[0-9a-f]{32}$/, segment.origin));
  ensure(numbers.every(isPair) && hasNames && hasOrigins, "the proof is invalid");
  return proof;
}

class ProofCheck {
  /** Each entry's place in its ledger, with the hash chain's heads before and after it. */
  #links = [];
  #recordedTimes = [];
  #fragmentsWithoutHash = 0;
  #segmentsWithoutSite = 0;

  constructor(proof, report) {
    this.proof = proof;
    this.report = report;
  }

  run(contents) {
    let taken = 0;
    for (const segment of this.proof.segments) {
      const count = Math.max(1, segment.fragments[1] - segment.fragments[0] + 1);
      const fragments = contents.fragments.slice(taken, (taken += count));
      this.#attempt(`segment ${segment.segment} of ${segment.origin}`, () => this.#segment(segment, fragments));
    }
    this.#expect(taken >= contents.fragments.length, "the file has fragments that are not in the proof");
    if (this.report.problems.length === 0) this.#wholeFile(contents);
    this.#range();
    this.#chains();
    this.#unproven();
  }

  #expect(condition, problem) {
    if (!condition) this.report.problems.push(problem);
  }

  #attempt(subject, check) {
    try {
      check();
    } catch (error) {
      this.report.problems.push(`${subject}: ${error.message}`);
    }
  }

  #segment(segment, fragments) {
    const { proof, report } = this;
    const [first, last] = segment.fragments;
    ensure(first >= 1 && first <= last && fragments.length > last - first, "its fragments are not all in the file");
    ensure(segment.entry && segment.seq != null, "it was exported before it was in the ledger, so it can't be proven");
    const entry = readEntry(unhex(segment.entry));
    const [origin, stream, number] = entry.original || [segment.origin, proof.stream, entry.number];
    ensure(entry.number === segment.segment && stream === proof.stream, "its entry belongs to another segment");
    ensure(!entry.site || entry.site === proof.site, `it was recorded at site ${entry.site}`);
    ensure(last <= entry.fragments.length, "its entry has fewer fragments than the proof");
    if (!entry.site) this.#segmentsWithoutSite++;
    if (entry.clockOffset !== null && Math.abs(entry.clockOffset) >= Math.abs(report.clock_offset_us ?? 0)) {
      report.clock_offset_us = entry.clockOffset;
    }
    this.#link(segment);
    const listed = entry.fragments.slice(first - 1, last);
    const common = { segment: segmentName(origin, stream, number), headerHash: entry.headerHash };
    listed.forEach((expected, index) =>
      this.#attempt(`the footage from ${utc(expected.from)} to ${utc(expected.to)}`, () =>
        this.#fragment(fragments[index], { ...expected, ...common, number: first + index }),
      ),
    );
    const [from, to] = segment.shown_us;
    const isWithin = listed[0].from <= from && from <= to && to <= listed.at(-1).to;
    ensure(isWithin, "it was recorded at a different time than the proof says");
    this.#recordedTimes.push(listed[0].from, listed.at(-1).to);
  }

  #link({ origin, seq, head_before: before, entry }) {
    ensure(before?.length === 64, "its position in the hash chain is missing");
    const genesis = chainHash(unhex(origin), utf8(this.proof.stream));
    ensure(seq > 0 || before === genesis, "the hash chain doesn't begin with this ledger's name");
    this.#links.push({ origin, seq, before, head: chainHash(unhex(before), unhex(entry)) });
  }

  #fragment(found, expected) {
    const same = (key) => found[key] === expected[key];
    ensure(!("problem" in found), found.problem);
    ensure(same("headerHash"), "it has other video or audio parameters than the recording");
    ensure(same("segment") && same("number"), "it belongs to another position or ledger");
    ensure(same(expected.hash ? "hash" : "framesHash"), "it differs from the recording");
    if (!expected.hash) {
      ensure(equal(found.shape, expected.shape), "it has a different time or duration than the recording");
      this.#fragmentsWithoutHash++;
    }
    this.report.proven++;
    this.report.frames += found.frames;
    if (!expected.framesLost) return;
    const previous = this.report.frames_lost.at(-1);
    if (previous?.[1] >= expected.from) previous[1] = expected.to;
    else this.report.frames_lost.push([expected.from, expected.to]);
  }

  #wholeFile({ hash, duration, announcedDuration = duration }) {
    const { file_hash, from_us, to_us, gaps } = this.proof;
    this.#expect(hash === file_hash, "the file was changed after it was exported");
    const sameTimes = from_us === this.#recordedTimes[0] && to_us === this.#recordedTimes.at(-1);
    this.#expect(sameTimes, "the times in the proof differ from those in the entries");
    // The header is written before damaged fragments are found and left out.
    const wasShortened = announcedDuration > duration && gaps.some((gap) => gap.state === "damaged");
    this.#expect(announcedDuration === duration || wasShortened, "the duration in the file's header is wrong");
  }

  /** Everything that was requested must be in the file, in order, or be listed as a gap. */
  #range() {
    const { segments, gaps, requested_from_us: start, requested_to_us: end } = this.proof;
    const shown = segments.map((segment) => segment.shown_us);
    const isOrdered = shown.every(([from], index) => index === 0 || from >= shown[index - 1][1]);
    this.#expect(isOrdered, "the file's fragments are not in chronological order");
    const covered = [...shown, ...gaps.map((gap) => [gap.from_us, gap.to_us])].sort((a, b) => a[0] - b[0]);
    let reached = start;
    for (const [from, to] of [...covered, [end, end]]) {
      const next = Math.min(from, end);
      this.#expect(next <= reached, `${utc(reached)} to ${utc(next)} is missing in the file, and not listed as a gap`);
      reached = Math.max(reached, to);
    }
  }

  #chains() {
    const last = new Map();
    for (const link of this.#links.sort((a, b) => a.seq - b.seq)) {
      const previous = last.get(link.origin);
      const name = `entry ${link.seq} of ${link.origin}`;
      if (previous?.seq === link.seq) this.#expect(previous.head === link.head, `${name} occurs in two versions`);
      if (previous?.seq === link.seq - 1) this.#expect(previous.head === link.before, `${name} breaks the hash chain`);
      last.set(link.origin, link);
    }
    const links = [...last.keys()].sort().map((origin) => last.get(origin));
    this.report.heads = links.map(({ origin, seq, head }) => ({ origin, seq, head }));
  }

  #unproven() {
    const { unproven, fragments, segments } = this.report;
    if (this.#fragmentsWithoutHash > 0) {
      const proven = "video, audio, start and duration of each fragment are proven";
      unproven.push(`the times of single frames within ${this.#fragmentsWithoutHash} of ${fragments} fragments (${proven})`);
    }
    if (this.#segmentsWithoutSite > 0) {
      unproven.push(`the names of site and camera for ${this.#segmentsWithoutSite} of ${segments} segments`);
    }
  }
}

/** Verifies a Blob. Anything unexpected becomes a problem in the report. */
async function verifyExport(file, onProgress = () => {}) {
  const report = { proven: 0, frames: 0, clock_offset_us: null, frames_lost: [], unproven: [], problems: [] };
  try {
    const contents = await readExport(file, onProgress);
    const proof = readProof(contents.proof);
    const { site, stream, from_us, to_us, gaps, conflicts, segments } = proof;
    const counts = { segments: segments.length, fragments: contents.fragments.length };
    Object.assign(report, { stream: `${site}/${stream}`, from_us, to_us, gaps, conflicts, ...counts });
    new ProofCheck(proof, report).run(contents);
  } catch (error) {
    report.problems.push(error.message);
  }
  report.problems_more = report.problems.splice(PROBLEMS_MAX).length;
  return { ok: report.problems.length === 0, ...report };
}
