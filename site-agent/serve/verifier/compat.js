// Exports of format 1, which release 2be55a4 wrote. Their fragments are only `moof` and `mdat`, so just the coded slices
// and the sound of each can be compared with the entries. The report says what that leaves open.

const UNPROVEN_IN_FORMAT_1 = [
  "the times of the frames, the order of the segments, and that all that is missing is listed (format 2 proves these)",
  "the parameters with which video and audio are decoded (format 2 proves these)",
  "the names of site and camera (format 2 proves these for newer recordings)",
];

const FORMAT_1 = {
  number: 1,
  shape: record({ ...IN_EVERY_PROOF, segments: list(record(IN_EVERY_SEGMENT)), index_hash: string }),
};

const rfc3339 = (micros) =>
  new Date(Math.floor(micros / 1000)).toISOString().replace("Z", `${String(micros % 1000).padStart(3, "0")}Z`);

function readFormat1Fragment(codec, sequence, moof, mdat) {
  const data = new Cursor(mdat.body);
  const tracks = boxesOfKind(moof.body, "traf").map((traf, index) => readSamples(traf, index + 1, data, EMPTY));
  const [video = [], audio = []] = tracks.map((samples) => samples.map((one) => ({ ...one, size: one.data.length })));
  const isValid = data.rest.length === 0 && equal(moof.whole, writeMoof(sequence, video, audio));
  ensure(isValid, `the sample table of fragment ${sequence} is invalid`);
  return { frames: video.length, framesHash: hashFrames(codec, video, audio) };
}

class Format1Check extends EntryCheck {
  #recordedTimes = [];
  /** Segments that were recorded by a version that exports format 2. */
  #newerSegments = 0;

  static async verify(header, file, report) {
    const { codec } = readHeader(header);
    const hasher = new Blake3().update(header);
    const fragments = [];
    while (await file.continuesWith("moof")) {
      const boxes = [await file.next("moof"), await file.next("mdat")];
      boxes.forEach((box) => hasher.update(box.whole));
      fragments.push(readFormat1Fragment(codec, fragments.length + 1, ...boxes));
    }
    const [proof, mfra] = [proofIn(await file.next("uuid")), await file.end()];
    const document = { ...readProof(proof, FORMAT_1), conflicts: [] };
    new Format1Check(document, report).#run(fragments, hasher.hex(), hashOf([mfra.whole]));
  }

  #run(fragments, fileHash, indexHash) {
    this.eachSegment(fragments, (...found) => this.#segment(...found));
    this.expect(fileHash === this.proof.file_hash, "the file was changed after it was exported");
    this.expect(indexHash === this.proof.index_hash, "the index of keyframes at its end was changed after it was exported");
    this.chains();
    this.#unproven();
  }

  #segment(segment, entry, fragments) {
    if (entry.fragments.some((listed) => listed.hash)) this.#newerSegments++;
    fragments.forEach((found, index) => {
      const expected = entry.fragments[segment.fragments[0] - 1 + index];
      this.#recordedTimes.push(expected.from, expected.to);
      this.attempt(`the footage from ${utc(expected.from)} to ${utc(expected.to)}`, () => {
        ensure(found.framesHash === expected.framesHash && found.frames === expected.shape[0], "it differs from the recording");
        this.proven(found, expected);
      });
    });
  }

  #unproven() {
    const { unproven, segments, from_us, to_us } = this.report;
    const [from = from_us, to = to_us] = [this.#recordedTimes[0], this.#recordedTimes.at(-1)];
    unproven.push(...UNPROVEN_IN_FORMAT_1);
    // No problem: format 1 states the times that were planned, even if damaged fragments were left out.
    if (from !== from_us || to !== to_us) {
      unproven.push(`the times that the file states: its entries say ${rfc3339(from)} to ${rfc3339(to)}`);
    }
    // No problem either: a hub of 2be55a4 exports the footage of newer sites.
    if (this.#newerSegments > 0) {
      const recorded = `${this.#newerSegments} of ${segments} segments were recorded by a version that exports format 2`;
      unproven.push(
        `that this file wasn't converted from format 2 to escape its checks: ${recorded}, so ask for such an export`,
      );
    }
  }
}
