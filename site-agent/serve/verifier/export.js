// Exports the restored fragments again. The result must equal the file, so that the file can contain nothing that a
// player would show but the hashes don't cover.

const [SYNC, NON_SYNC, VERSION_1] = [0x02000000, 0x01010000, 0x01000000];
const BOX_BYTES_MAX = 256 << 20;

/** Rounds down. The product can exceed the precision of a Number. */
function rescale(time, from, to) {
  const product = BigInt(time) * BigInt(to);
  return Number(product / BigInt(from)) - (product % BigInt(from) < 0n ? 1 : 0);
}

function withDuration(box, path, duration) {
  const copy = box.slice();
  findBox(copy, ...path).body.set(u64(duration), 24);
  return copy;
}

const exportedTrack = (track, duration = 0) =>
  withDuration(track.trak, ["trak", "mdia", "mdhd"], rescale(duration, VIDEO_TIMESCALE, track.timescale));

function exportedHeader(recorded, { audio, duration }) {
  const mvhd = withDuration(findBox(recorded.bytes, "moov", "mvhd").whole, ["mvhd"], duration ?? 0);
  const mehd = duration === undefined ? EMPTY : writeBox("mehd", u32(VERSION_1), u64(duration));
  const mvex = writeBox("mvex", mehd, recorded.video.trex, audio?.trex ?? EMPTY);
  const moov = writeBox("moov", mvhd, exportedTrack(recorded.video, duration), audio?.trak ?? EMPTY, mvex);
  return concat([findBox(recorded.bytes, "ftyp").whole, moov]);
}

function writeTraf(track, samples, dataOffset) {
  if (samples.length === 0) return EMPTY;
  const isVideo = track === VIDEO_TRACK;
  const rows = samples.flatMap(({ duration, size, key, offset }) =>
    isVideo ? [u32(duration), u32(size), u32(key ? SYNC : NON_SYNC), offset] : [u32(duration), u32(size)],
  );
  return writeBox(
    "traf",
    writeBox("tfhd", u32(0x020020), u32(track), u32(isVideo ? NON_SYNC : SYNC)),
    writeBox("tfdt", u32(VERSION_1), u64(samples[0].dts)),
    writeBox("trun", u32(VERSION_1 | (isVideo ? 0xf01 : 0x301)), u32(samples.length), u32(dataOffset), concat(rows)),
  );
}

function writeMoof(sequence, video, audio) {
  const mfhd = writeBox("mfhd", u32(0), u32(sequence));
  const videoBytes = sum(video.map((sample) => sample.size));
  const write = (start) =>
    writeBox("moof", mfhd, writeTraf(VIDEO_TRACK, video, start), writeTraf(AUDIO_TRACK, audio, start + videoBytes));
  return write(write(0).length + 8);
}

class ExportCheck {
  #recordedHeader;
  #audioIsRecorded = false;
  #anyInvalid = false;
  #afterInvalid = false;
  /** The current run of fragments without a gap. */
  #run;
  #sequence = 0;
  #end = 0;
  #nextAudio = 0;
  #keyframes = [];

  constructor(header) {
    this.header = readHeader(header);
  }

  /** Returns what has to be compared with the fragment's ledger entry, or a `problem` and perhaps its `hash`. */
  fragment(uuid, moof, mdat) {
    let checked;
    try {
      checked = this.#check(uuid, moof, mdat);
    } catch (error) {
      checked = { problem: error.message, hash: ifReadable(() => recordedHash(uuid, mdat)) };
    }
    this.#afterInvalid = "problem" in checked;
    this.#anyInvalid ||= this.#afterInvalid;
    return checked;
  }

  #check(uuid, moof, mdat) {
    const source = messageIn(uuid, SOURCE_BOX);
    if (source.bytes(1).length > 0) this.#changeHeader(readHeader(source.bytes(1)));
    ensure(this.#recordedHeader, "the header of its recording is missing");
    const fragment = restoreFragment(this.#recordedHeader, source.bytes(2), mdat);
    const fields = [1, 2].map((field) => writeBytesField(field, source.bytes(field)));
    ensure(equal(uuid.body, concat([SOURCE_BOX, ...fields])), "the data about its recording is invalid");
    if (this.#afterInvalid) this.#resume(moof, fragment);
    ensure(equal(moof.whole, this.#export(fragment)), "it differs from an export of its recording");
    if (fragment.video[0].key) {
      this.#keyframes.push(concat([u64(fragment.video[0].dts + this.#run.shift), u64(moof.position), [1, 1, 1]]));
    }
    return fragment.summary;
  }

  /** After an invalid fragment, the position of the next one is unknown and taken from the file. */
  #resume(moof, { ledger, video }) {
    const starts = boxesOfKind(moof.body, "traf").map((traf) => new Cursor(findBox(traf.body, "tfdt").body, 4).uint(8));
    this.#sequence = new Cursor(findBox(moof.body, "mfhd").body, 4).uint(4) - 1;
    this.#end = starts[0] ?? this.#end;
    this.#run = { ledger, next: video[0].dts, shift: this.#end - video[0].dts };
    this.#nextAudio = starts[1] ?? this.#nextAudio;
  }

  /** Checks the index at the file's end, and returns the real duration, unless a fragment was invalid. */
  finish(mfra) {
    if (this.#anyInvalid) return undefined;
    ensure(this.#run, "the file contains no fragment");
    ensure(!this.header.audio || this.#audioIsRecorded, "the file has an audio track, but none of the recordings does");
    const head = [VERSION_1, VIDEO_TRACK, 0, this.#keyframes.length].map(u32);
    const tfra = writeBox("tfra", ...head, concat(this.#keyframes));
    const expected = writeBox("mfra", tfra, writeBox("mfro", u32(0), u32(tfra.length + 24)));
    ensure(equal(mfra.whole, expected), "the index of keyframes at its end doesn't match its fragments");
    return rescale(rescale(this.#end, VIDEO_TIMESCALE, 1e6), 1e6, VIDEO_TIMESCALE);
  }

  #changeHeader(recorded) {
    const isFirst = !this.#recordedHeader;
    ensure(this.#afterInvalid || recorded.hash !== this.#recordedHeader?.hash, "the header of its recording is repeated");
    const { bytes, codec, audio, duration } = this.header;
    this.#recordedHeader = recorded;
    ensure(!isFirst || equal(bytes, exportedHeader(recorded, this.header)), "the header doesn't match the recordings");
    ensure(recorded.codec === codec, "the video codec changes");
    if (!recorded.audio) return;
    const same = audio && equal(audio.trak, exportedTrack(recorded.audio, duration)) && equal(audio.trex, recorded.audio.trex);
    ensure(same, "the audio track differs from that of the recordings");
    this.#audioIsRecorded = true;
  }

  #export({ ledger, video, audio, duration }) {
    const start = video[0].dts;
    const follows = this.#run?.ledger === ledger && this.#run.next === start;
    ensure(follows || video[0].key, "it follows a gap, but doesn't begin with a keyframe");
    const shift = follows ? this.#run.shift : this.#end - start;
    this.#run = { ledger, shift, next: start + duration };
    this.#end = Math.max(this.#end, start + shift + duration);
    const size = (sample) => sample.data.length + (sample.key ? this.#recordedHeader.sets.length : 0);
    const shifted = video.map((sample) => ({ ...sample, dts: sample.dts + shift, size: size(sample) }));
    return writeMoof(++this.#sequence, shifted, this.#shiftAudio(audio, shift));
  }

  /** Samples that would overlap where a gap was removed are shortened. */
  #shiftAudio(samples, videoShift) {
    if (samples.length === 0) return [];
    ensure(this.#recordedHeader.audio, "it has audio, but its recording has no audio track");
    const shift = rescale(videoShift, VIDEO_TIMESCALE, this.#recordedHeader.audio.timescale);
    const starts = samples.map((sample) => {
      const dts = Math.max(sample.dts + shift, this.#nextAudio);
      this.#nextAudio = dts + 1;
      return dts;
    });
    return samples.map((sample, index) => {
      const duration = index + 1 < starts.length ? starts[index + 1] - starts[index] : sample.duration;
      return { dts: starts[index], duration, size: sample.data.length };
    });
  }
}

/** Reads a file box by box, and shows each to `observe`. */
class FileBoxes {
  position = 0;

  constructor(file, observe) {
    this.file = file;
    this.observe = observe;
  }

  async #peek(length) {
    ensure(this.position + length <= this.file.size, "the file is incomplete");
    return readBlob(this.file.slice(this.position, this.position + length));
  }

  async continuesWith(kind) {
    return this.position + 8 <= this.file.size && asBox(await this.#peek(8)).kind === kind;
  }

  /** Passes the box even if it isn't of the expected kind, so that the proof can be searched for behind it. */
  async next(kind) {
    const { position } = this;
    const damaged = `the file is damaged or not a Holdfast export: expected the box \`${kind}\` at byte ${position}`;
    const length = new Cursor(await this.#peek(8)).uint(4);
    const isValid = length >= 8 && length <= BOX_BYTES_MAX;
    const box = { ...asBox(await this.#peek(isValid ? length : 8)), position };
    this.position += box.whole.length;
    ensure(isValid && box.kind === (kind ?? box.kind), damaged);
    this.observe(box);
    return box;
  }

  /** The proof in the rest of the file, as far as that can be read. */
  async searchProof() {
    for (let box; (box = await this.next().catch(() => undefined)); ) {
      if (proofIn(box)) return proofIn(box);
    }
    return undefined;
  }

  /** Reads the `mfra` box, with which the file has to end. */
  async end() {
    const mfra = await this.next("mfra");
    ensure(this.position === this.file.size, "something was appended to the file");
    return mfra;
  }
}

function proofIn(box) {
  const isProof = hasType(box, PROOF_BOX) && equal(box.body.subarray(16).subarray(-4), u32(box.whole.length));
  return isProof ? box.body.subarray(16, -4) : undefined;
}

/**
 * Reads an exported file in one pass, with one fragment in memory at a time. `header` is a promise. After a `problem`, the
 * proof is still searched for: it tells from which time on the file is damaged.
 */
async function readExport(header, file) {
  const contents = { fragments: [], hasAllFragments: false };
  try {
    const check = new ExportCheck(await header);
    const hasher = new Blake3().update(check.header.bytes);
    let uuid = await file.next("uuid");
    for (; !proofIn(uuid); uuid = await file.next("uuid")) {
      const boxes = [uuid, await file.next("moof"), await file.next("mdat")];
      boxes.forEach((box) => hasher.update(box.whole));
      contents.fragments.push(check.fragment(...boxes));
    }
    Object.assign(contents, { hasAllFragments: true, proof: proofIn(uuid), hash: hasher.hex() });
    return { ...contents, duration: check.finish(await file.end()), announcedDuration: check.header.duration };
  } catch (error) {
    return { ...contents, problem: error.message, proof: contents.proof ?? (await file.searchProof()) };
  }
}
