import { ApiError } from '../lib/api';
import { DAY } from '../lib/time';
import { TimeRange } from './range';

/** The API's limit. */
export const RANGE_MAX = 31 * DAY;
const REFRESH_MS = 4000;
/** A month's view has almost no margin, so panning it would otherwise ask without a pause. */
const INTERVAL_MS_MIN = 250;
/** An expensive answer is refreshed less often: after this many times what it took. */
const REFRESH_FACTOR = 10;

/** Loads data for a view that keeps moving: more than is visible, one request at a time, and again when it is old. */
export class RangeLoader<T> {
  loaded = $state.raw<{ range: TimeRange; value: T }>();
  error = $state.raw<ApiError>();
  #asked?: TimeRange;
  #busy = false;
  #dueMs = 0;
  #earliestMs = 0;

  constructor(private readonly load: (range: TimeRange) => Promise<T>) {}

  async follow(view: TimeRange, nowUs: number) {
    const suits = this.#asked?.covers(view) && this.#asked.length <= 4 * view.length;
    const startMs = performance.now();
    if (this.#busy || startMs < this.#earliestMs || ((suits || this.error) && startMs < this.#dueMs)) return;
    const margin = Math.floor(Math.min(view.length, RANGE_MAX - view.length) / 2);
    const range = (this.#asked = new TimeRange(
      view.from - margin,
      Math.min(view.to + margin, Math.max(nowUs, view.to)),
    ));
    this.#busy = true;
    this.#earliestMs = startMs + INTERVAL_MS_MIN;
    try {
      this.loaded = { range, value: await this.load(range) };
      this.error = undefined;
    } catch (error) {
      this.error = ApiError.from(error);
    }
    this.#busy = false;
    this.#dueMs = performance.now() + Math.max(REFRESH_MS, REFRESH_FACTOR * (performance.now() - startMs));
  }
}
