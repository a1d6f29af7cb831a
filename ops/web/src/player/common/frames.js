// @ts-check
// When the frames of a video begin, which no browser tells. It reads only MP4 as Holdfast writes it: video is the first track.

const TICKS_PER_S = 90_000;
/** A day at 60 frames a second. */
const INDEXED_FRAMES_MAX = 5_200_000;
const FRAME_MARGIN_S = 0.015;
const NEAR_FRAMES = 30;
/** A video that plays on makes up for this much without a seek, at any speed. */
const SHIFT_MAX_S = 0.2;

/**
 * The contents of the boxes of a kind.
 * @param {DataView | undefined} within
 * @param {string} kind
 * @returns {DataView[]}
 */
function childBoxes(within, kind) {
  const found = [];
  for (let at = 0, size; within && at + 8 <= within.byteLength; at += size) {
    size = within.getUint32(at);
    if (size < 8 || at + size > within.byteLength) break;
    const name = String.fromCharCode(...new Uint8Array(within.buffer, within.byteOffset + at + 4, 4));
    if (name === kind) found.push(new DataView(within.buffer, within.byteOffset + at + 8, size - 8));
  }
  return found;
}

/** @type {(within: DataView | undefined, path: string) => DataView | undefined} */
const firstBoxAt = (within, path) => path.split('/').reduce((box, kind) => childBoxes(box, kind)[0], within);
/** @type {(bytes: Uint8Array) => DataView} */
const asBoxes = (bytes) => new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);

/**
 * In seconds, in the order in which they are shown.
 * @param {Uint8Array} bytes Whole fragments.
 * @returns {number[]}
 */
export function framesOfFragments(bytes) {
  const starts = [];
  for (const fragment of childBoxes(asBoxes(bytes), 'moof')) {
    const [time, run] = ['traf/tfdt', 'traf/trun'].map((path) => firstBoxAt(fragment, path));
    if (!time || !run) continue;
    // Each frame has its duration, size, flags and offset.
    for (let at = 12, ticks = Number(time.getBigUint64(4)); at + 16 <= run.byteLength; at += 16) {
      starts.push((ticks + run.getInt32(at + 12)) / TICKS_PER_S);
      ticks += run.getUint32(at);
    }
  }
  return starts.sort((one, other) => one - other);
}

/**
 * Likewise.
 * @param {Uint8Array} bytes The `moov` box of a seekable file.
 * @returns {{ frames: number[], keyframes: number[] }}
 */
export function framesOfIndex(bytes) {
  const track = firstBoxAt(asBoxes(bytes), 'moov/trak');
  const [durations, offsets, keys] = ['stts', 'ctts', 'stss'].map((kind) =>
    firstBoxAt(track, `mdia/minf/stbl/${kind}`),
  );
  /** @type {(table?: DataView) => number[]} */
  const expand = (table) => {
    const values = [];
    for (let at = 8; table && at + 8 <= table.byteLength; at += 8) {
      const end = Math.min(values.length + table.getUint32(at), INDEXED_FRAMES_MAX);
      while (values.length < end) values.push(table.getInt32(at + 4));
    }
    return values;
  };
  const shifts = expand(offsets);
  let ticks = Number(firstBoxAt(track, 'edts/elst')?.getBigUint64(8) ?? 0);
  const frames = expand(durations).map(
    (length, index) => ((ticks += length) - length + (shifts[index] ?? 0)) / TICKS_PER_S,
  );
  const keyframes = [];
  for (let at = 8; keys && at + 4 <= keys.byteLength; at += 4) keyframes.push(frames[keys.getUint32(at) - 1]);
  return { frames: frames.sort((one, other) => one - other), keyframes };
}

/**
 * A position that shows the frame before or after that of `positionS`. It lies well inside that frame, since browsers round.
 * @param {number[]} frames
 * @param {number} positionS
 * @param {number} direction 1 or -1.
 * @returns {number | undefined}
 */
export function neighbourFrame(frames, positionS, direction) {
  const index =
    Math.max(
      0,
      frames.findLastIndex((start) => start <= positionS),
    ) + direction;
  if (frames[index] === undefined) return undefined;
  return index === frames.length - 1 ? frames[index] + FRAME_MARGIN_S : shownBetween(frames, index)[0];
}

/**
 * Where a video stands still, so that every browser shows the frame of `positionS`.
 * @param {number[]} frames
 * @param {number} positionS
 * @returns {number}
 */
export function insideFrame(frames, positionS) {
  const index = frames.findLastIndex((start) => start <= positionS);
  if (index < 0 || frames.length < 2) return positionS;
  const [from, to] = shownBetween(frames, index);
  const inside = Math.max(from, Math.min(positionS, to));
  return Math.abs(inside - positionS) <= SHIFT_MAX_S ? inside : positionS;
}

/**
 * The first and the last position at which every browser shows a frame. WebKitGTK gives every frame the length of the stream's
 * frame rate, so a frame that came early is hidden at first, and one that came late is shown too soon.
 * @param {number[]} frames At least two.
 * @param {number} index
 * @returns {[number, number]}
 */
function shownBetween(frames, index) {
  const [before = -Infinity, start, end = Infinity] = [frames[index - 1], frames[index], frames[index + 1]];
  const usual = usualFrameLength(frames, index);
  const margin = Math.min((end - start) / 2, FRAME_MARGIN_S);
  const from = Math.min(Math.max(start, before + usual) + margin, end - margin);
  return [from, Math.max(from, Math.min(end, start + usual) - margin)];
}

/**
 * The median around a frame.
 * @param {number[]} frames At least two.
 * @param {number} index
 * @returns {number}
 */
function usualFrameLength(frames, index) {
  const near = frames.slice(Math.max(0, index - NEAR_FRAMES), index + NEAR_FRAMES);
  const lengths = near.slice(1).map((start, before) => start - near[before]);
  return lengths.sort((one, other) => one - other)[Math.floor(lengths.length / 2)];
}
