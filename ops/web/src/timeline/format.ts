import { formatClock, formatDay, formatOffset, formatTime } from '../lib/time';
import type { TimeRange } from './range';

/** `02:10:00 – 02:20:00 UTC+01:00`, with both days or offsets if they differ. */
export function formatRange({ from, to }: TimeRange, zone: string): string {
  const withDay = formatDay(from, zone) !== formatDay(to, zone);
  const formatStart = formatOffset(from, zone) === formatOffset(to, zone) ? formatTime : formatClock;
  return `${formatMoment(from, zone, withDay, formatStart)} – ${formatMoment(to, zone, withDay)}`;
}

export function formatMoment(at: number, zone: string, withDay: boolean, format = formatClock): string {
  return withDay ? `${formatDay(at, zone)}, ${format(at, zone)}` : format(at, zone);
}
