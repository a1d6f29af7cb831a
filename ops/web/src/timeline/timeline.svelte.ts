import { DAY, HOUR, SECOND } from '../lib/time';
import { clamp, TimeRange } from './range';

const VIEW_MIN = 20 * SECOND;
export const VIEW_MAX = 30 * DAY;
/** The length of a selection of which only one end was set. */
const SELECTION = 10 * SECOND;
/** The playhead waits this long for a picture that is loading; then the other cameras go on without it. */
const WAIT_MAX = 5 * SECOND;

export interface Focus {
  camera: string;
  area: string;
}

/** Where the user is in time: playhead, visible range and selection. */
export class Timeline {
  at = $state(0);
  view: TimeRange;
  /** The day around the view. */
  overview: TimeRange;
  selection = $state.raw<TimeRange>();
  playing = $state(false);
  speed = $state(1);
  direction = $state<1 | -1>(1);
  /** Only what moves in this part of a camera's picture counts as an event. */
  focus = $state.raw<Focus>();
  skipsQuiet = $state(false);
  /** How often the playhead was moved other than by playing. */
  seeks = 0;
  #waited = 0;

  constructor(
    private readonly now: () => number,
    at: number,
    length = HOUR,
  ) {
    this.at = clamp(at, VIEW_MAX, now());
    this.view = $state.raw(TimeRange.around(this.at, clamp(length, VIEW_MIN, VIEW_MAX)).endingBy(now()));
    this.overview = $state.raw(TimeRange.around(this.at, DAY).endingBy(now()));
  }

  seek(at: number) {
    this.seeks++;
    this.#move(at);
  }

  /** Plays in a direction, or pauses if it does so already. */
  toggle(direction: 1 | -1) {
    [this.playing, this.direction] = [!this.playing || direction !== this.direction, direction];
  }

  #move(at: number) {
    this.at = clamp(Math.round(at), VIEW_MAX, this.now());
    if (this.at < this.view.from || this.at > this.view.to) this.show(this.view.length);
  }

  look(view: TimeRange) {
    this.view = view.endingBy(this.now());
    if (!this.overview.covers(this.view))
      this.overview = TimeRange.around(this.view.timeAt(0.5), DAY).endingBy(this.now());
  }

  /** Shows this much time around the playhead. */
  show(length: number) {
    this.look(TimeRange.around(this.at, length));
  }

  zoom(factor: number, anchor = clamp(this.at, this.view.from, this.view.to)) {
    this.look(this.view.resized(clamp(this.view.length * factor, VIEW_MIN, VIEW_MAX), anchor));
  }

  selectFromHere() {
    const to = this.selection?.to ?? 0;
    this.selection = new TimeRange(this.at, to > this.at ? to : this.at + SELECTION);
  }

  selectToHere() {
    const from = this.selection?.from ?? Infinity;
    this.selection = new TimeRange(from < this.at ? from : this.at - SELECTION, this.at);
  }

  /** Lets time pass. Returns the speed at which the pictures have to run. */
  advance(elapsed: number, isLoading: boolean): number {
    this.#waited = isLoading && this.playing ? this.#waited + elapsed : 0;
    if (!this.playing || (isLoading && this.#waited < WAIT_MAX)) return 0;
    const next = this.at + elapsed * this.speed * this.direction;
    if (next >= this.now()) this.playing = false;
    // The view follows the playhead, unless the user is looking elsewhere.
    if (this.view.includes(this.at)) this.#move(next);
    else this.at = Math.min(Math.round(next), this.now());
    return this.speed * this.direction;
  }
}
