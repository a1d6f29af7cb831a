import type Hls from 'hls.js';
import type { ErrorData, Fragment, LevelDetails } from 'hls.js';
import { isOtherSource, type OtherSource } from '../lib/bar';
import { href } from '../lib/links';
import { inQuery, MINUTE, SECOND } from '../lib/time';
import { framesOfFragments } from './common/frames';
import { steer } from './common/steer';
import { refusalOf } from './refusal';
import { StallWatch } from './stall-watch';
import { beforeDropped, endMs, locate, restingPosition, stepFrame, timeAt } from './sync';

export type PictureState = 'loading' | 'site' | OtherSource | 'absent' | 'failed' | 'undecodable';

/** The range of a playlist around the playhead, in the direction of playing. */
const BEFORE = 2 * MINUTE;
const AFTER = 15 * MINUTE;
/** Scrubbing loads no more playlists than this allows. */
const RELOAD_MIN_MS = 300;
const RETRY_MS = 10_000;
/** Another hub node may answer by then. */
const RETRY_FAILED_MS = 3000;
/** Fetched footage arrives segment by segment. */
const RETRY_FILLING_MS = 2000;
/** A growing playlist lists footage this much later at most. */
const LISTED_WITHIN = 15 * SECOND;

/** Plays the recordings of one stream. It has no clock of its own, so any number of players stay in step. */
export class RecordedPlayer {
  /** Why the hub can't deliver or convert footage that it knows of, until some arrives again. */
  refusal?: string;
  /** Footage is arriving late, so the playlist may soon be out of date. */
  isFilling = false;
  #hls?: Hls;
  #playlist?: LevelDetails;
  #request?: { from: number; to: number; atMs: number };
  #problem?: 'absent' | 'failed' | 'undecodable';
  #stalls = new StallWatch();
  #retryMs = RETRY_FAILED_MS;
  /** Where the frames of each loaded segment begin, by its number. */
  #frames = new Map<number | string, number[]>();
  #framesOf = ({ sn }: Fragment): number[] | undefined => this.#frames.get(sn);
  #isBackwards = false;

  constructor(
    private readonly video: HTMLVideoElement,
    private readonly url: string,
    private readonly query: { stream?: string; mute?: number; h264?: number; keyframes?: number },
  ) {}

  /** Call this several times a second. If footage `isExpected` but not in the playlist, it is asked for again. */
  follow(atUs: number, speed: number, isExpected: boolean): PictureState {
    if (speed) this.#isBackwards = speed < 0;
    const state = this.#show(atUs, speed, isExpected);
    if (state !== 'site' && !isOtherSource(state)) this.video.pause();
    const ageMs = performance.now() - (this.#request?.atMs ?? -Infinity);
    const isStale =
      state === 'failed' ? ageMs > this.#retryMs : state === 'absent' && isExpected && ageMs > this.#absentMs;
    const isStalled = this.#stalls.update(state === 'loading', performance.now());
    if (isStalled || (this.#covers(atUs) ? isStale : ageMs > RELOAD_MIN_MS)) {
      this.#load(Math.round(atUs)).catch(() => (this.#problem = 'failed'));
    }
    return state;
  }

  /** The time of the next frame in a direction, if the playlist has one. */
  step(atUs: number, direction: 1 | -1): number | undefined {
    return this.#playlist && stepFrame(this.#playlist.fragments, this.#framesOf, atUs, direction);
  }

  /** When the picture on the screen was recorded. While playing, that is a little off the playhead. */
  get shownUs(): number | undefined {
    const { readyState, currentTime, seeking, HAVE_CURRENT_DATA } = this.video;
    return this.#playlist && !seeking && readyState >= HAVE_CURRENT_DATA
      ? timeAt(this.#playlist.fragments, currentTime)
      : undefined;
  }

  /** Doesn't wait any longer before it asks again for what was refused. */
  hurry() {
    this.#retryMs = 0;
  }

  close() {
    this.#hls?.destroy();
    this.#frames.clear();
    this.#hls = this.#playlist = this.#request = this.#problem = undefined;
  }

  get #absentMs(): number {
    return this.isFilling ? RETRY_FILLING_MS : RETRY_MS;
  }

  #covers(atUs: number): boolean {
    return !!this.#request && this.#request.from <= atUs && atUs < this.#request.to;
  }

  #show(atUs: number, speed: number, isExpected: boolean): PictureState {
    if (!this.#covers(atUs)) return 'loading';
    if (this.#problem || !this.#playlist) return this.#problem ?? 'loading';
    if (this.video.error) return 'failed';
    const place = locate(this.#playlist.fragments, atUs);
    if (!place) {
      const beyond = atUs - endMs(this.#playlist.fragments.at(-1)) * 1000;
      return isExpected && this.#playlist.live && beyond >= 0 && beyond < LISTED_WITHIN ? 'loading' : 'absent';
    }
    if (!this.#hls?.loadingEnabled) this.#hls?.startLoad(place.positionS);
    const heldS = beforeDropped(this.#playlist.fragments, this.video.buffered, place.positionS);
    const positionS = speed
      ? place.positionS
      : restingPosition(this.#playlist.fragments, this.#framesOf, place.positionS);
    if (heldS !== undefined) steer(this.video, heldS, 0);
    else if (!steer(this.video, positionS, speed)) return 'loading';
    return place.source;
  }

  async #load(atUs: number) {
    this.close();
    this.#retryMs = RETRY_FAILED_MS;
    const [before, after] = this.#isBackwards ? [AFTER, BEFORE] : [BEFORE, AFTER];
    // The server adds no late footage to a growing playlist, so a later attempt asks for a slightly different range.
    const shift = Math.floor(performance.now() / this.#absentMs);
    const request = (this.#request = { from: atUs - before - shift, to: atUs + after, atMs: performance.now() });
    const { default: Hls } = await import('hls.js');
    if (this.#request !== request) return;
    if (!Hls.isSupported()) return void (this.#problem = 'undecodable');
    const buffers = { maxBufferLength: 12, maxMaxBufferLength: 12, backBufferLength: 30 };
    // Cues need a track with a `data:` address, which the content security policy forbids.
    const features = { enableWorker: false, lowLatencyMode: false, enableDateRangeMetadataCues: false };
    const hls = (this.#hls = new Hls({ ...buffers, ...features, autoStartLoad: false }));
    hls.on(Hls.Events.LEVEL_LOADED, (_, { details }) => (this.#playlist = details));
    hls.on(Hls.Events.FRAG_LOADED, () => (this.refusal = undefined));
    hls.on(Hls.Events.BUFFER_APPENDING, (_, { frag, data, offset = 0 }) => {
      const frames = framesOfFragments(data).map((start) => start + offset);
      if (frames.length) this.#frames.set(frag.sn, frames);
    });
    hls.on(Hls.Events.ERROR, (_, error) => {
      this.#problem ??= problemOf(error);
      const answer = error.networkDetails as XMLHttpRequest | undefined;
      if (error.response?.code !== 503 && error.response?.code !== 403) return;
      this.refusal = refusalOf(answer?.response);
      // A request that waits for a conversion takes one of the browser's few connections from the other cameras.
      if (this.query.h264 && !this.video.buffered.length) {
        [this.#problem, this.#retryMs] = ['failed', RETRY_MS];
        hls.stopLoad();
      }
    });
    hls.attachMedia(this.video);
    hls.loadSource(href(this.url, { ...this.query, from: inQuery(request.from), to: inQuery(request.to) }));
  }
}

function problemOf({ details, fatal, response }: ErrorData) {
  if (/Codec/.test(details)) return 'undecodable';
  if (details === 'levelEmptyError' || (details === 'manifestLoadError' && response?.code === 404)) return 'absent';
  return fatal ? 'failed' : undefined;
}
