import type { Page } from '@playwright/test';

/** Times are in microseconds; `tdur` is the thread's CPU time. */
interface TraceEvent {
  name: string;
  pid: number;
  tid: number;
  ts: number;
  dur?: number;
  tdur?: number;
}

const CATEGORIES = [
  'blink.user_timing',
  'disabled-by-default-devtools.timeline',
  'disabled-by-default-devtools.timeline.frame',
];

/** What Chromium did for a page, as in its performance panel. Pages add events with `performance.mark`. */
export class Trace {
  private constructor(private readonly events: TraceEvent[]) {}

  static async of(page: Page, act: () => Promise<unknown>): Promise<Trace> {
    const browser = page.context().browser()!;
    await browser.startTracing(page, { categories: CATEGORIES });
    await act();
    const events: TraceEvent[] = JSON.parse(String(await browser.stopTracing())).traceEvents;
    return new Trace(events.sort((a, b) => a.ts - b.ts));
  }

  /** The first event with this name, or the next one in the same process as `after`. */
  find(name: string, after?: TraceEvent): TraceEvent {
    const follows = ({ pid, ts }: TraceEvent) => !after || (pid === after.pid && ts >= after.ts);
    const event = this.events.find((event) => event.name === name && follows(event));
    if (!event) throw new Error(`the trace has no ${name}`);
    return event;
  }

  between(name: string, from: TraceEvent, to: TraceEvent): TraceEvent[] {
    return this.events.filter(
      (one) => one.name === name && one.pid === from.pid && from.ts <= one.ts && one.ts <= to.ts,
    );
  }

  /** The frame that first shows the page as it was at an event. */
  frameAfter(event: TraceEvent): TraceEvent {
    return ['Commit', 'ActivateLayerTree', 'DrawFrame'].reduce((last, name) => this.find(name, last), event);
  }
}
