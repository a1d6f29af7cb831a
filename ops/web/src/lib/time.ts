// Instants and lengths are in microseconds, as in the API. Zones are IANA names.

import { t } from '../texts';

export const SECOND = 1_000_000;
export const MINUTE = 60 * SECOND;
export const HOUR = 60 * MINUTE;
export const DAY = 24 * HOUR;
export const LOCAL_ZONE = Intl.DateTimeFormat().resolvedOptions().timeZone;

const offsetFormats = new Map<string, Intl.DateTimeFormat>();
const dayFormat = new Intl.DateTimeFormat(t.locale, { timeZone: 'UTC', day: 'numeric', month: 'short' });
const dateFormat = new Intl.DateTimeFormat(t.locale, { timeZone: 'UTC', dateStyle: 'medium' });

function offsetFormat(timeZone: string): Intl.DateTimeFormat {
  try {
    return new Intl.DateTimeFormat('en', { timeZone, timeZoneName: 'longOffset' });
  } catch {
    // A site may name a zone that this browser doesn't know. The offset shown stays true.
    return offsetFormat('UTC');
  }
}

/** `UTC+01:00` */
export function formatOffset(us: number, zone: string): string {
  const format = offsetFormats.get(zone) ?? offsetFormat(zone);
  offsetFormats.set(zone, format);
  return `UTC${format
    .format(us / 1000)
    .split('GMT')[1]
    .replace('+00:00', '')}`;
}

/** How far the zone is ahead of UTC at an instant. */
export function offsetUs(us: number, zone: string): number {
  const [, sign, hours = 0, minutes = 0] = /([+-])(\d+):(\d+)/.exec(formatOffset(us, zone)) ?? [];
  return (sign === '-' ? -1 : 1) * (Number(hours) * HOUR + Number(minutes) * MINUTE);
}

/** A date whose UTC fields are what clocks in the zone show. */
function wallClock(us: number, zone: string): Date {
  return new Date((us + offsetUs(us, zone)) / 1000);
}

const TIME_LENGTHS = { minutes: 5, seconds: 8, tenths: 10, millis: 12 };

/** `02:14:09`. Only where the zone is named beside it. */
export function formatTime(us: number, zone: string, precision: keyof typeof TIME_LENGTHS = 'seconds'): string {
  return wallClock(us, zone).toISOString().split('T')[1].slice(0, TIME_LENGTHS[precision]);
}

let pageZone = (): string | undefined => undefined;

/** Times in the zone that this gives are shown without their offset. */
export function setPageZone(zone: () => string) {
  pageZone = zone;
}

/** Whether its clocks agree with the browser's, in summer as in winter. */
export function isLocalZone(zone: string, nowUs: number): boolean {
  return [nowUs, nowUs - 182 * DAY].every((us) => formatOffset(us, zone) === formatOffset(us, LOCAL_ZONE));
}

/** ` UTC+01:00` for a time in another zone than the page's, or one that comes twice when the clocks go back. */
export function offsetIfNeeded(us: number, zone: string): string {
  const [named, offset] = [pageZone(), formatOffset(us, zone)];
  const isClear =
    named && formatOffset(us, named) === offset && occurrences(Math.round(us) + offsetUs(us, zone), zone).length < 2;
  return isClear ? '' : ` ${offset}`;
}

/** `02:14:09`, with its offset if that is needed, as all the following have it. */
export function formatClock(us: number, zone: string): string {
  return formatTime(us, zone) + offsetIfNeeded(us, zone);
}

/** `19 Nov` */
export function formatDay(us: number, zone: string): string {
  return dayFormat.format(wallClock(us, zone));
}

/** `19 Nov 2026` */
export function formatDate(us: number, zone: string): string {
  return dateFormat.format(wallClock(us, zone));
}

/** `19 Nov 2026, 02:14:09 UTC+01:00` */
export function formatInstant(us: number, zone: string): string {
  return `${formatDate(us, zone)}, ${formatClock(us, zone)}`;
}

/** `2026-11-19T02:14:09`: the values of fields for a day and a time. */
export function toInput(us: number, zone: string): string {
  return wallClock(us, zone).toISOString().slice(0, 19);
}

/** `2026-11-19`: the value of a field for a day. */
export function toDay(us: number, zone: string): string {
  return toInput(us, zone).slice(0, 10);
}

/** When clocks in the zone show what clocks in UTC show at `wallUs`: twice when they go back, never when they skip it. */
export function occurrences(wallUs: number, zone: string): number[] {
  const candidates = new Set([wallUs - DAY, wallUs + DAY].map((near) => wallUs - offsetUs(near, zone)));
  return [...candidates].filter((us) => us + offsetUs(us, zone) === wallUs);
}

/** When a day such as `2026-11-19` begins, and when the next one does. */
export function dayRange(day: string, zone: string): [number, number] | undefined {
  const wallUs = Date.parse(`${day}T00:00Z`) * 1000;
  // In some zones the clocks skip midnight.
  const start = (wallUs: number) => occurrences(wallUs, zone)[0] ?? wallUs - offsetUs(wallUs - DAY, zone);
  return Number.isNaN(wallUs) ? undefined : [start(wallUs), start(wallUs + DAY)];
}

/** The last second of a day such as `2026-11-19`. */
export function endOfDay(day: string, zone: string): number | undefined {
  const range = dayRange(day, zone);
  return range && range[1] - SECOND;
}

/** The zone that all have whose zone is known; otherwise the viewer's own. */
export function commonZone(zones: (string | null | undefined)[]): string {
  const [zone, other] = new Set(zones.filter(Boolean));
  return zone && !other ? zone : LOCAL_ZONE;
}

/** `0.8 s`, `4 min 10 s`, `1 h 6 min`, `14 days` */
export function formatLength(us: number): string {
  const { units } = t;
  if (us > 0 && us < SECOND / 10) return units.millis(Math.ceil(us / 1000));
  if (us < 10 * SECOND) return units.seconds(Math.max(0, Math.round((us / SECOND) * 10) / 10));
  const seconds = Math.round(us / SECOND);
  const minutes = Math.floor(seconds / 60);
  const hours = Math.floor(minutes / 60);
  if (minutes < 1) return units.seconds(seconds);
  if (hours < 1)
    return units.minutes(minutes) + (minutes < 10 && seconds % 60 ? ` ${units.seconds(seconds % 60)}` : '');
  if (hours < 48) return units.hours(hours) + (minutes % 60 ? ` ${units.minutes(minutes % 60)}` : '');
  return units.days(Math.floor(hours / 24));
}

/** `19 Nov 2026, 02:10:00 – 02:20:00 UTC+01:00` */
export function formatRange(fromUs: number, toUs: number, zone: string): string {
  if (fromUs === toUs) return formatInstant(fromUs, zone);
  const agree = [formatDate, formatOffset].every((format) => format(fromUs, zone) === format(toUs, zone));
  if (!agree) return `${formatInstant(fromUs, zone)} – ${formatInstant(toUs, zone)}`;
  return `${formatDate(fromUs, zone)}, ${formatTime(fromUs, zone)} – ${formatClock(toUs, zone)}`;
}

/** `02:14 UTC+01:00`, after the day unless that is today. */
export function formatRecent(us: number, nowUs: number, zone: string): string {
  const day = formatDate(us, zone) === formatDate(nowUs, zone) ? '' : `${formatDay(us, zone)}, `;
  return `${day}${formatTime(us, zone, 'minutes')}${offsetIfNeeded(us, zone)}`;
}

/** For a query. The API would take microseconds before March 1973 for a larger unit, so those go as seconds. */
export const inQuery = (us: number) => String(us < 1e14 ? us / SECOND : us);
