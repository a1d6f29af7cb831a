import { SECOND } from '../lib/time';
import { LiveEdge, RESERVE_S } from './live-edge';

/** iPhones only have the managed kind. */
const Source: typeof MediaSource | undefined = globalThis.MediaSource ?? Reflect.get(globalThis, 'ManagedMediaSource');
/** More than any keyframe interval: removing a keyframe also removes the frames that depend on it. */
const KEPT_S = 30;
const QUEUED_MAX = 200;

const mimeType = (codec: string) => `video/mp4; codecs="${codec}"`;
export const canDecode = (codec: string) => Source?.isTypeSupported(mimeType(codec)) ?? false;
export const H265 = 'hvc1.1.6.L120.90';

/** A busy browser that appended pieces one by one would fall further and further behind. */
function concat(pieces: Uint8Array[]): Uint8Array<ArrayBuffer> {
  const all = new Uint8Array(pieces.reduce((bytes, piece) => bytes + piece.length, 0));
  let offset = 0;
  for (const piece of pieces) {
    all.set(piece, offset);
    offset += piece.length;
  }
  return all;
}

/** Plays one MP4 stream as it arrives. The codec must have passed `canDecode`. */
export class LivePlayer {
  readonly #edge = new LiveEdge();
  readonly #queue: Uint8Array<ArrayBuffer>[] = [];
  readonly #closed = new AbortController();
  #buffer?: SourceBuffer;
  #epochUs = 0;

  constructor(
    private readonly video: HTMLVideoElement,
    codec: string,
    private readonly onFailure: () => void,
  ) {
    const source = new Source!();
    const { signal } = this.#closed;
    const open = () => {
      this.#buffer = source.addSourceBuffer(mimeType(codec));
      this.#buffer.addEventListener('updateend', () => this.#feed(), { signal });
      this.#feed();
    };
    source.addEventListener('sourceopen', open, { signal, once: true });
    video.addEventListener('error', onFailure, { signal });
    video.disableRemotePlayback = true;
    video.src = URL.createObjectURL(source);
  }

  /** When the picture on the screen was recorded. */
  get shownUs(): number | undefined {
    return this.#epochUs && this.video.buffered.length ? this.#epochUs + this.video.currentTime * SECOND : undefined;
  }

  push(mp4: Uint8Array<ArrayBuffer>, epochUs: number) {
    this.#epochUs = epochUs;
    if (this.#queue.push(mp4) > QUEUED_MAX) return this.onFailure();
    this.#keepUp();
    this.#feed();
  }

  close() {
    this.#closed.abort();
    URL.revokeObjectURL(this.video.src);
    this.video.removeAttribute('src');
    this.video.load();
  }

  #feed() {
    const { buffered, currentTime, paused } = this.video;
    if (!this.#buffer || this.#buffer.updating) return;
    if (paused && buffered.length) this.#start(buffered);
    try {
      if (buffered.length && currentTime - buffered.start(0) > 2 * KEPT_S) this.#buffer.remove(0, currentTime - KEPT_S);
      else if (this.#queue.length) this.#buffer.appendBuffer(concat(this.#queue.splice(0)));
    } catch {
      this.onFailure();
    }
  }

  #start(buffered: TimeRanges) {
    this.video.currentTime = Math.max(0, buffered.end(buffered.length - 1) - RESERVE_S);
    // If the browser refuses, the next piece tries again.
    this.video.play().catch(() => {});
  }

  #keepUp() {
    const { buffered, currentTime } = this.video;
    if (!buffered.length) return;
    const { rate, skipS } = this.#edge.advise(buffered.end(buffered.length - 1) - currentTime, performance.now());
    if (this.video.playbackRate !== rate) this.video.playbackRate = rate;
    if (skipS) this.video.currentTime += skipS;
  }
}
