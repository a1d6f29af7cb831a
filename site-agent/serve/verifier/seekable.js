// A seekable export is an ordinary MP4 around the fragmented one. Its index decides what a player shows, so it is built
// again and has to be the same. docs/design/video.md has the layout.

const SEEKABLE_START = concat([writeBox("ftyp", utf8("isom"), u32(0), utf8("isomiso4mp41")), u32(1), utf8("mdat")]);
const EXPORT_OFFSET = SEEKABLE_START.length + 8;
const SAMPLE_DURATION_MAX = 2 ** 31 - 1;

/** The export in a file, and the index behind it if the file is seekable. */
async function unwrap(blob) {
  const start = await readBlob(blob.slice(0, EXPORT_OFFSET));
  if (!equal(start.subarray(0, SEEKABLE_START.length), SEEKABLE_START)) return { fragmented: blob };
  const end = Math.min(SEEKABLE_START.length - 8 + new Cursor(start, SEEKABLE_START.length).uint(8), blob.size);
  return { fragmented: blob.slice(EXPORT_OFFSET, end), index: blob.slice(end) };
}

/** A box with a count and rows of 32-bit numbers. */
function writeTable(kind, front, numbers, columns = 1) {
  const view = new DataView(new ArrayBuffer(4 * numbers.length));
  numbers.forEach((number, index) => view.setUint32(4 * index, number));
  return writeBox(kind, ...front.map(u32), u32(numbers.length / columns), new Uint8Array(view.buffer));
}

/** Adds a value to pairs of a count and a value. */
function addToRuns(runs, value) {
  if (runs.at(-1) === value) runs[runs.length - 2]++;
  else runs.push(1, value);
}

class TrackIndex {
  #durations = [];
  #compositionOffsets = [];
  #keyframes = [];
  #chunkSizes = [];
  #sizes = [];
  #chunkOffsets = [];
  #start;
  /** When the last sample begins, and its duration in its run. */
  #last;

  constructor(id, track) {
    this.id = id;
    this.track = track;
  }

  get isEmpty() {
    return this.#sizes.length === 0;
  }

  add(traf, moofPosition) {
    let time = new Cursor(findBox(traf.body, "tfdt").body, 4).uint(8);
    const trun = new Cursor(findBox(traf.body, "trun").body, 4);
    const [count, offset] = [trun.uint(4), EXPORT_OFFSET + moofPosition + trun.uint(4)];
    if (count === 0) return;
    this.#chunkOffsets.push(Math.floor(offset / 2 ** 32), offset % 2 ** 32);
    if (this.#chunkSizes.at(-2) !== count) this.#chunkSizes.push(this.#chunkOffsets.length / 2, count, 1);
    for (let sample = 0; sample < count; sample++) {
      const duration = trun.uint(4);
      this.#begin(time, duration);
      time += duration;
      this.#sizes.push(trun.uint(4));
      if (this.id !== VIDEO_TRACK) continue;
      if (!(trun.uint(4) & 0x10000)) this.#keyframes.push(this.#sizes.length);
      addToRuns(this.#compositionOffsets, trun.uint(4));
    }
  }

  #begin(time, duration) {
    this.#start ??= time;
    let begins = time;
    if (this.#last) {
      begins = this.#last.begins + Math.min(Math.max(time - this.#last.begins, 1), SAMPLE_DURATION_MAX);
      addToRuns(this.#durations, begins - this.#last.begins);
    }
    this.#last = { begins, duration };
  }

  /** Its box, and its duration in the movie's time scale. */
  finish() {
    const { trak, timescale } = this.track;
    addToRuns(this.#durations, this.#last.duration);
    const length = this.#last.begins + this.#last.duration - this.#start;
    const [delay, span] = [rescale(this.#start, timescale, VIDEO_TIMESCALE), -rescale(-length, timescale, VIDEO_TIMESCALE)];
    const copy = (...path) => findBox(trak, "trak", ...path).whole;
    const times = [new Uint8Array(16), u32(this.id), u32(0), u64(delay + span)];
    const tkhd = writeBox("tkhd", u32(VERSION_1 | 3), ...times, copy("tkhd").subarray(-60));
    const edits = [u64(delay), u32(-1), u32(-1), u32(0x10000), u64(span), u64(0), u32(0x10000)];
    const edts = delay === 0 ? EMPTY : writeBox("edts", writeBox("elst", u32(VERSION_1), u32(2), ...edits));
    const kind = copy("mdia", "minf", this.id === VIDEO_TRACK ? "vmhd" : "smhd");
    const stbl = writeBox("stbl", copy("mdia", "minf", "stbl", "stsd"), ...this.#tables());
    const minf = writeBox("minf", kind, copy("mdia", "minf", "dinf"), stbl);
    const mdia = writeBox("mdia", withDuration(copy("mdia", "mdhd"), ["mdhd"], length), copy("mdia", "hdlr"), minf);
    return { box: writeBox("trak", tkhd, edts, mdia), duration: delay + span };
  }

  #tables() {
    const isReordered = this.#compositionOffsets.some((value, index) => index % 2 === 1 && value !== 0);
    return [
      writeTable("stts", [0], this.#durations, 2),
      isReordered ? writeTable("ctts", [VERSION_1], this.#compositionOffsets, 2) : EMPTY,
      this.id === VIDEO_TRACK ? writeTable("stss", [0], this.#keyframes) : EMPTY,
      writeTable("stsc", [0], this.#chunkSizes, 3),
      writeTable("stsz", [0, 0], this.#sizes),
      writeTable("co64", [0], this.#chunkOffsets, 2),
    ];
  }
}

/** Is shown the boxes of the fragmented export while that is checked. */
class IndexCheck {
  #mvhd;
  #tracks;
  #isIndexable = true;

  see(box) {
    try {
      if (box.kind === "moov") this.#begin(box);
      if (box.kind !== "moof") return;
      for (const traf of boxesOfKind(box.body, "traf")) {
        this.#tracks[new Cursor(findBox(traf.body, "tfhd").body, 4).uint(4) - 1].add(traf, box.position);
      }
    } catch {
      this.#isIndexable = false;
    }
  }

  #begin(moov) {
    const { video, audio } = readHeader(moov.whole);
    this.#mvhd = findBox(moov.body, "mvhd").whole;
    this.#tracks = [new TrackIndex(VIDEO_TRACK, video), ...(audio ? [new TrackIndex(AUDIO_TRACK, audio)] : [])];
  }

  #expected() {
    const tracks = this.#tracks.filter((track) => !track.isEmpty).map((track) => track.finish());
    const duration = Math.max(0, ...tracks.map((track) => track.duration));
    return writeBox("moov", withDuration(this.#mvhd, ["mvhd"], duration), ...tracks.map((track) => track.box));
  }

  /** What is wrong with the file's index, if anything. */
  async problem(index) {
    if (index.size === 0) return "the file ends before its index";
    const expected = this.#isIndexable && ifReadable(() => this.#expected());
    const isSame = expected && expected.length === index.size && equal(expected, await readBlob(index));
    return isSame ? undefined : "its index does not match its fragments, so a player may show something else";
  }
}
