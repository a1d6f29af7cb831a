import { DAY, formatDay, formatTime, HOUR, MINUTE, offsetUs, SECOND } from '../lib/time';
import type { TimeRange } from './range';

const STEPS = [
  ...[SECOND, MINUTE].flatMap((unit) => [1, 2, 5, 10, 15, 30].map((n) => n * unit)),
  ...[1, 2, 3, 6, 12, 24, 48, 96].map((n) => n * HOUR),
];
const LABEL_PX = 76;

/** Round times in the site's zone, as many as fit. Midnight is labelled with its day. */
export function ticks(view: TimeRange, widthPx: number, zone: string): { at: number; label: string }[] {
  const step = STEPS.find((step) => (step / view.length) * widthPx >= LABEL_PX) ?? 7 * DAY;
  const found = [];
  // There are two offsets if the clocks change within the view.
  for (const offset of new Set([offsetUs(view.from, zone), offsetUs(view.to, zone)])) {
    for (let at = Math.ceil((view.from + offset) / step) * step - offset; at < view.to; at += step) {
      if (offsetUs(at, zone) !== offset) continue;
      const precision = step < MINUTE ? 'seconds' : 'minutes';
      found.push({ at, label: (at + offset) % DAY ? formatTime(at, zone, precision) : formatDay(at, zone) });
    }
  }
  return found;
}
