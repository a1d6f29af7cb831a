// The marks of events on a bar, and which event comes next.

import { LEAD, type TypedEvent } from '../events/events';
import type { Schemas } from '../lib/api';
import { SECOND } from '../lib/time';
import { TimeRange } from './range';

export type Mark = Schemas['EventMark'];
/** How much of the picture has moved in each step of time. */
export interface Amounts {
  from: number;
  step: number;
  percents: number[];
}
type Timed = Pick<TypedEvent, 'start_us' | 'end_us' | 'ongoing'>;

/** Playing that skips quiet time goes on this long after an event. */
const TAIL = 2 * SECOND;
/** An event that goes on is known only up to its last record, and one is written every 10 s. */
export const KNOWN_LATE = 15 * SECOND;
/** While playing, a second press comes a moment after the first, and has to pass the same event. */
const JUST_BEGUN = 1.5 * SECOND;

/** SVG paths in a square of size 1: boxes for motion, lines for alarms. Thousands of elements would be slow. */
export function pathsOf(marks: Mark[], range: TimeRange): { motion: string; alarms: string } {
  const paths = { motion: '', alarms: '' };
  for (const { from_us, to_us, alarm } of marks) {
    const [from, to] = [from_us, to_us].map((us) => Math.max(0, Math.min(1, range.shareOf(us))));
    const [x, width] = [from, Math.max(to - from, 1e-5)].map((share) => share.toFixed(5));
    if (alarm) paths.alarms += `M${x} .5h${width}`;
    else paths.motion += `M${x} .3h${width}v.4h-${width}z`;
  }
  return paths;
}

/** Likewise, as columns. The highest fills the square, and the least can still be seen. */
export function pathOfAmounts({ from, step, percents }: Amounts, range: TimeRange): string {
  const most = Math.max(...percents);
  const heights = percents.map((percent) => percent && Math.ceil(1 + (7 * percent) / most) / 8);
  const edge = (index: number) => range.shareOf(from + index * step).toFixed(5);
  const columns = [...heights, 0].map((height, index) =>
    height === heights[index - 1] ? '' : `H${edge(index)}V${1 - height}`,
  );
  return `M${edge(0)} 1${columns.join('')}z`;
}

/** The mark nearest to `at`, if it is within `reach`: most are narrower than a pointer can hit. */
export function markNear(marks: Mark[], at: number, reach: number): Mark | undefined {
  const distance = ({ from_us, to_us }: Mark) => Math.max(from_us - at, at - to_us, 0);
  return marks.filter((mark) => distance(mark) <= reach).sort((a, b) => distance(a) - distance(b))[0];
}

/** The event to go to from `at`. The one that was just gone to doesn't count. */
export function neighbour<T extends Timed>(events: T[], at: number, direction: 1 | -1): T | undefined {
  const isBeyond = ({ start_us }: T) => (direction > 0 ? start_us - LEAD > at : start_us - LEAD < at - JUST_BEGUN);
  return events.filter(isBeyond).sort((a, b) => direction * (a.start_us - b.start_us))[0];
}

/** The time that is played for an event. */
export function stretchOf({ start_us, end_us, ongoing }: Timed): TimeRange {
  return new TimeRange(start_us - LEAD, end_us + (ongoing ? KNOWN_LATE : TAIL));
}

/** The first event that isn't over at `at`. */
export function firstNotOver<T extends Timed>(events: T[], at: number): T | undefined {
  return events.filter((event) => stretchOf(event).to > at).sort((a, b) => a.start_us - b.start_us)[0];
}
