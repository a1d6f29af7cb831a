// Compares a file's fragments with the ledger entries in its proof.

class ProofCheck extends EntryCheck {
  #recordedTimes = [];
  #fragmentsWithoutHash = 0;
  #segmentsWithoutSite = 0;

  static async verify(header, file, report, trust) {
    const contents = await readExport(header, file);
    if (contents.problem) report.problems.push(contents.problem);
    const proof = readProof(contents.proof, FORMAT_2);
    const check = new ProofCheck(proof, report);
    Object.assign(report, { recorders: proof.recorders, chosen_recorder: proof.chosen_recorder });
    if (proof.clock.length > 0) report.clock = proof.clock;
    if (!contents.problem) check.#run(contents);
    report.findings = await findTimes({ proof, contents, trust }, report);
    if (report.problems.length > 0) return;
    report.intact = !report.findings.some(({ kind }) => failsCheck(kind, new Trust()));
    const failing = report.findings.filter(({ kind }) => failsCheck(kind, trust));
    report.problems = failing.map(({ kind, from_us, to_us }) => `${utc(from_us)} to ${utc(to_us)} ${FINDINGS[kind]}`);
  }

  #run(contents) {
    this.eachSegment(contents.fragments, (...found) => this.#segment(...found));
    if (this.report.problems.length === 0) this.#wholeFile(contents);
    this.#range();
    this.chains();
    this.#unproven();
  }

  #segment(segment, entry, fragments) {
    const [first, last] = segment.fragments;
    const [origin, stream, number] = entry.original || [segment.origin, this.proof.stream, entry.number];
    ensure(stream === this.proof.stream, "its entry belongs to another segment");
    if (!entry.site) this.#segmentsWithoutSite++;
    const listed = entry.fragments.slice(first - 1, last);
    const common = { segment: segmentName(origin, stream, number), headerHash: entry.headerHash };
    listed.forEach((expected, index) =>
      this.attempt(`the footage from ${utc(expected.from)} to ${utc(expected.to)}`, () =>
        this.#fragment(fragments[index], { ...expected, ...common, number: first + index }),
      ),
    );
    const [from, to] = segment.shown_us;
    const isWithin = listed[0].from <= from && from <= to && to <= listed.at(-1).to;
    ensure(isWithin, "it was recorded at a different time than the proof says");
    this.#recordedTimes.push(listed[0].from, listed.at(-1).to);
    this.#noteSource(segment, entry, listed[0].from, listed.at(-1).to);
    if (entry.otherDevice) this.#noteDevice(entry.otherDevice, listed[0].from, listed.at(-1).to);
  }

  #noteDevice([expected, found], from_us, to_us) {
    const parts = (this.report.other_devices ??= []);
    const last = parts.at(-1);
    if (last?.expected === expected && last.found === found && from_us <= last.to_us) {
      last.from_us = Math.min(last.from_us, from_us);
      last.to_us = Math.max(last.to_us, to_us);
    } else parts.push({ from_us, to_us, expected, found });
  }

  #noteSource(segment, entry, from_us, to_us) {
    const has = (mark) => [segment.origin, entry.original?.[0]].some((origin) => origin?.startsWith(mark));
    const source = has(CARD_MARK) ? "card" : has(PARTNER_MARK) ? "partner" : null;
    if (!source) return;
    const sources = (this.report.sources ??= []);
    if (sources.at(-1)?.source !== source || sources.at(-1).to_us < from_us) sources.push({ from_us, to_us, source });
    const last = sources.at(-1);
    last.from_us = Math.min(last.from_us, from_us);
    last.to_us = Math.max(last.to_us, to_us);
    if (source === "card") last.time_error_us = Math.max(last.time_error_us ?? 0, entry.timeError);
  }

  #fragment(found, expected) {
    const same = (key) => found[key] === expected[key];
    ensure(!("problem" in found), found.problem);
    ensure(same("headerHash"), "it has other video or audio parameters than the recording");
    // A salvage may begin in the middle of its segment. The hash covers the number.
    ensure(same("segment") && (expected.hash || same("number")), "it belongs to another position or ledger");
    ensure(same(expected.hash ? "hash" : "framesHash"), "it differs from the recording");
    if (!expected.hash) {
      ensure(equal(found.shape, expected.shape), "it has a different time or duration than the recording");
      this.#fragmentsWithoutHash++;
    }
    this.proven(found, expected);
  }

  #wholeFile({ hash, duration, announcedDuration = duration }) {
    const { file_hash, from_us, to_us, gaps } = this.proof;
    this.expect(hash === file_hash, "the file was changed after it was exported");
    const sameTimes = from_us === this.#recordedTimes[0] && to_us === this.#recordedTimes.at(-1);
    this.expect(sameTimes, "the times in the proof differ from those in the entries");
    // The header is written before damaged fragments are found and left out.
    const wasShortened = announcedDuration > duration && gaps.some((gap) => gap.state === "damaged");
    this.expect(announcedDuration === duration || wasShortened, "the duration in the file's header is wrong");
  }

  /** Everything that was requested must be in the file, in order, or be listed as a gap. */
  #range() {
    const { segments, gaps, requested_from_us: start, requested_to_us: end } = this.proof;
    const shown = segments.map((segment) => segment.shown_us);
    const isOrdered = shown.every(([from], index) => index === 0 || from >= shown[index - 1][1]);
    this.expect(isOrdered, "the file's fragments are not in chronological order");
    for (const [from, to] of uncovered([start, end], [...shown, ...gaps.map(periodOf)])) {
      this.report.problems.push(`${utc(from)} to ${utc(to)} is missing in the file, and not listed as a gap`);
    }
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
