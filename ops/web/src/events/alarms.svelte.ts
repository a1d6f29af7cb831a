import { sentence } from '../lib/api';
import { clock } from '../lib/clock.svelte';
import { Resource } from '../lib/resource.svelte';
import { MINUTE } from '../lib/time';
import { listEvents, MOTION, type TypedEvent } from './events';

const EVERY_MS = 2000;
const LISTED_FOR = 15 * MINUTE;
const ON_PICTURE_FOR = MINUTE;
/** A site's clock may be ahead. */
const AHEAD = 5 * MINUTE;
const ALARMS_MAX = 50;

/** The latest events other than motion, the newest first: of one site, or of all if `site` is empty. */
export class Alarms {
  readonly #page;

  constructor(site: () => string) {
    const load = () => {
      const range = { fromUs: clock.nowUs() - LISTED_FOR, toUs: clock.nowUs() + AHEAD };
      return listEvents({ ...range, sites: [site()], notKind: MOTION, limit: ALARMS_MAX });
    };
    this.#page = new Resource(load, { everyMs: EVERY_MS });
  }

  get all(): TypedEvent[] {
    return this.#page.value?.events ?? [];
  }

  /** Why there may be others, as a sentence. */
  get unseen(): string {
    return this.#page.error?.message ?? (this.#page.value?.elsewhere ?? []).slice(0, 3).map(sentence).join(' ');
  }

  /** What a camera's picture is marked with. */
  of(site: string, camera: string): TypedEvent | undefined {
    const isFresh = (alarm: TypedEvent) => alarm.ongoing || alarm.end_us > clock.tickUs - ON_PICTURE_FOR;
    return this.all.find((alarm) => alarm.site === site && alarm.camera === camera && isFresh(alarm));
  }
}
