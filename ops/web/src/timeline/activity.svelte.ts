import { LEAD, listEvents, type TypedEvent } from '../events/events';
import { api, ok } from '../lib/api';
import { DAY } from '../lib/time';
import { t } from '../texts';
import { firstNotOver, KNOWN_LATE, neighbour, type Amounts, type Mark } from './marks';
import { TimeRange } from './range';
import { RANGE_MAX, RangeLoader } from './range-loader.svelte';
import type { Focus } from './timeline.svelte';

/** How many marks a bar's loaded range has at most. */
const STEPS = 2000;
/** The API's limit. */
const AMOUNTS_MAX = 2 * DAY;
const PAGE = 50;
/** Only events that overlap the playhead are passed over, so the first page nearly always has the answer. */
const PAGES_MAX = 10;

export interface Found {
  event?: TypedEvent;
  /** Where there may be events that can't be seen now. */
  elsewhere: string[];
}

/** The events of the cameras on the screen. */
export class Activity {
  readonly marks = new RangeLoader((range) => this.#loadMarks(range));

  constructor(
    readonly site: string,
    readonly cameras: string[],
    private readonly focus?: Focus,
  ) {}

  marksOf(camera: string): Mark[] {
    return this.marks.loaded?.value.cameras.find((one) => one.camera === camera)?.marks ?? [];
  }

  amountsOf(camera: string): Amounts | undefined {
    return this.marks.loaded?.value.amounts.findLast((one) => one.camera === camera)?.amounts;
  }

  /** The previous or next event, up to 31 days away. */
  findNeighbour(at: number, direction: 1 | -1): Promise<Found> {
    const range = new TimeRange(at + LEAD, at + LEAD + direction * RANGE_MAX);
    return this.#find(range, direction, (events) => neighbour(events, at, direction));
  }

  /** The event at this time, or else the next. */
  findCurrent(at: number): Promise<Found> {
    const range = new TimeRange(at - KNOWN_LATE, at - KNOWN_LATE + RANGE_MAX);
    return this.#find(range, 1, (events) => firstNotOver(events, at));
  }

  async #find(range: TimeRange, direction: 1 | -1, pick: (events: TypedEvent[]) => TypedEvent | undefined) {
    const place = this.focus
      ? { cameras: [this.focus.camera], area: this.focus.area, visits: true }
      : { cameras: this.cameras };
    const filter = { fromUs: range.from, toUs: range.to, sites: [this.site], ...place, limit: PAGE };
    let after: string | undefined;
    for (let pages = 1; ; pages++) {
      const { events, next, elsewhere } = await listEvents({ ...filter, oldestFirst: direction > 0, after });
      const event = pick(events);
      if (event || !next) return { event, elsewhere };
      if (pages === PAGES_MAX) throw new Error(t.events.tooMany);
      after = next;
    }
  }

  async #loadMarks(range: TimeRange) {
    const step_ms = Math.max(1000, Math.ceil(range.length / STEPS / 1000));
    const query = { from: String(range.from), to: String(range.to), step_ms, amounts: range.length <= AMOUNTS_MAX };
    const load = (place: Partial<Focus>) =>
      ok(
        api.GET('/sites/{site}/event-marks', { params: { path: { site: this.site }, query: { ...query, ...place } } }),
      );
    const [all, focused] = await Promise.all([load({ camera: this.cameras.join() }), this.focus && load(this.focus)]);
    const amounts = [...all.cameras, ...(focused?.cameras ?? [])].map(({ camera, amounts: percents }) => ({
      camera,
      amounts: percents && { from: range.from, step: step_ms * 1000, percents },
    }));
    return { ...all, amounts };
  }
}
