import { formatDay, formatTime } from '../lib/time';
import type { TimeRange } from './range';

/** `02:10:00 – 02:20:00`, with the days if they differ. */
export function formatRange({ from, to }: TimeRange, zone: string): string {
  const withDay = formatDay(from, zone) !== formatDay(to, zone);
  return [from, to].map((at) => formatMoment(at, zone, withDay)).join(' – ');
}

export function formatMoment(at: number, zone: string, withDay: boolean): string {
  return withDay ? `${formatDay(at, zone)}, ${formatTime(at, zone)}` : formatTime(at, zone);
}
