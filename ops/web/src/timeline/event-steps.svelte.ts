import { LEAD, type TypedEvent } from '../events/events';
import { Task } from '../lib/resource.svelte';
import { sight } from '../lib/sight.svelte';
import { DAY } from '../lib/time';
import { t } from '../texts';
import type { Activity, Found } from './activity.svelte';
import { stretchOf } from './marks';
import type { TimeRange } from './range';
import type { Timeline } from './timeline.svelte';

/** Moves the playhead from event to event: when asked to, and while playing skips quiet time. */
export class EventSteps {
  readonly task = new Task();
  /** The event that was last gone to. */
  event = $state.raw<TypedEvent>();
  /** Why the playhead has stayed at `at`. */
  notice = $state.raw<{ at: number; text: string }>();
  /** Known not to be quiet. */
  #busy?: TimeRange;

  constructor(
    private readonly timeline: Timeline,
    private readonly activity: Activity,
    private readonly onarrive: (event: TypedEvent) => void,
  ) {}

  step(direction: 1 | -1) {
    return this.task.run(async () => {
      const found = await this.activity.findNeighbour(this.timeline.at, direction);
      if (found.event) this.goTo(found.event);
      else this.#explain(found, direction);
    });
  }

  /** Call this several times a second. */
  follow() {
    const { timeline } = this;
    if (!timeline.playing || timeline.direction < 0 || !timeline.skipsQuiet || this.#busy?.includes(timeline.at))
      return;
    void this.task.run(() =>
      this.#skip().catch((error: unknown) => {
        // Otherwise the refused request would be repeated at every call.
        timeline.playing = false;
        throw error;
      }),
    );
  }

  async #skip() {
    const { timeline } = this;
    const { seeks } = timeline;
    const found = await this.activity.findCurrent(timeline.at);
    // What the user has done meanwhile wins.
    if (timeline.seeks !== seeks || !timeline.playing || !timeline.skipsQuiet) return;
    if (!found.event) {
      timeline.playing = false;
      return this.#explain(found, 1);
    }
    this.#busy = stretchOf(found.event);
    if (this.#busy.from > timeline.at) this.goTo(found.event);
  }

  goTo(event: TypedEvent) {
    const at = event.start_us - LEAD;
    this.timeline.seek(at);
    // The playhead can't pass the present, which a site's clock may be ahead of.
    if (this.timeline.at < at) this.timeline.playing = false;
    this.event = event;
    this.onarrive(event);
  }

  #explain({ elsewhere }: Found, direction: 1 | -1) {
    const { site, cameras } = this.activity;
    const ends = [this.timeline.at, this.timeline.at + direction * 31 * DAY];
    const isLimited = sight.limitOn({ site, cameras, from: Math.min(...ends), to: Math.max(...ends) });
    const none = isLimited ? t.sight.noOtherEvent : direction > 0 ? t.events.noLater : t.events.noEarlier;
    const text = elsewhere.length ? `${t.events.noneSeen} ${t.events.unseen(elsewhere.join('; '))}` : none;
    this.notice = { at: this.timeline.at, text };
  }
}
