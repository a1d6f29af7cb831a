// Reads what people type into fields. What could mean two things is refused with both, never guessed.

import { t } from '../texts';
import { splitList } from './format';
import { DAY, HOUR, MINUTE, SECOND, formatOffset, occurrences, toInput } from './time';

/** `problem` is a sentence for the person who typed it. */
export type Reading<T> = { value: T; problem?: undefined } | { value?: undefined; problem: string };

const TEXT_MAX = 100;
const UNITS: [RegExp, number][] = [
  [/^s(ec(ond)?s?)?$/, SECOND],
  [/^m(in(ute)?s?)?$/, MINUTE],
  [/^h((ou)?rs?)?$/, HOUR],
  [/^d(ays?)?$/, DAY],
  [/^w(eeks?)?$/, 7 * DAY],
  [/^mo(nths?)?$/, 30 * DAY],
  [/^y(ears?)?$/, 365 * DAY],
];
const MONTHS = 'january february march april may june july august september october november december'.split(' ');
const DATE = /^(today|yesterday|\d{4}-\d\d?-\d\d?|\d\d?\.\d\d?\.\d{4}|\d\d? [a-z]{3,9} \d{4})(?:$|,? |t)/;
const TIME = /^(\d\d?)(?:[:.h]?(\d\d)(?:[:.](\d\d(?:[.,]\d{1,6})?))?)?(?!\d)(?: ?([ap])\.?m\.?)?/;
const ZONE = /^ ?(?:z|(utc|gmt)?(?:([+-])(\d\d?)(?::?([0-5]\d))?)?)$/;

/** Pasted text may have a typographic minus, or spaces that don't break. */
const plain = (text: string) =>
  text.length > TEXT_MAX ? '' : text.normalize('NFKC').replace(/[−–]/g, '-').replace(/\s+/g, ' ').trim().toLowerCase();

/** `90s`, `1h30m`, `2 weeks` */
function length(text: string): number | undefined {
  const parts = [...text.matchAll(/(\d+(?:\.\d+)?) ?([a-z]+) ?/gy)];
  if (!text || parts.map(([part]) => part).join('') !== text) return undefined;
  const sizes = parts.map(([, count, unit]) => Number(count) * (UNITS.find(([name]) => name.test(unit))?.[1] ?? NaN));
  const us = Math.round(sizes.reduce((sum, size) => sum + size));
  return Number.isSafeInteger(us) ? us : undefined;
}

/** A number without a unit counts days. */
export function readDays(typed: string): Reading<number> {
  const text = plain(typed);
  if (/^\d+ ?m$/.test(text)) return { problem: t.typed.minutesOrMonths };
  const days = (length(/^\d+$/.test(text) ? `${text}d` : text) ?? 0) / DAY;
  return Number.isInteger(days) && days > 0 ? { value: days } : { problem: t.typed.notDays };
}

export interface TimeContext {
  zone: string;
  nowUs: number;
  /** What the field for the day shows, such as `2026-11-19`. */
  day: string;
  /** Has the user changed that field? */
  isDayChosen: boolean;
  /** For the end of a range: its start. */
  startUs?: number;
}

/**
 * A moment in the past. A time without a day is on the day shown; if it isn't that late yet, it is the last time that it
 * was. At the end of a range it is the first such time after the start.
 */
export function readInstant(typed: string, context: TimeContext): Reading<number> {
  const { zone, nowUs, startUs } = context;
  const text = plain(typed);
  const past = (us: number) => (us > nowUs ? { problem: t.typed.future } : us > 0 ? { value: us } : NOT_A_TIME);
  if (text === 'now') return past(nowUs);
  const before = length(/^- ?(.+)$|^(.+) ago$/.exec(text)?.slice(1).join('') ?? '');
  if (before !== undefined) return past(nowUs - before);
  const after = length(/^\+ ?(.+)$/.exec(text)?.[1] ?? '');
  if (after !== undefined && startUs !== undefined) return past(startUs + after);

  const [dated = '', date] = DATE.exec(text) ?? [];
  const time = timeOfDay(text.slice(dated.length) || (date ? '0:00' : ''), dated.endsWith('t'));
  const today = dayOf(nowUs, zone);
  const day = date ? readDate(date, today) : readDate(context.day, today);
  if (!time) return NOT_A_TIME;
  if (day === undefined) return { problem: t.typed.notADay };

  const on = (day: number) =>
    time.offsetUs === undefined ? occurrences(day + time.us, zone) : [day + time.us - time.offsetUs];
  let found = on(day);
  if (!date && !context.isDayChosen) {
    const next = (start: number) => {
      const days = [0, DAY].map((later) => on(dayOf(start, zone) + later).filter((us) => us > start && us <= nowUs));
      return days.find((times) => times.length);
    };
    const isStillToCome = day === today && found[0] > nowUs;
    found = (startUs === undefined ? undefined : next(startUs)) ?? (isStillToCome ? on(today - DAY) : found);
  }
  if (found.length === 0) return { problem: t.typed.skipped };
  if (found[1] <= nowUs)
    return { problem: t.typed.twice(found.map((us) => `${typed.trim()} ${formatOffset(us, zone)}`)) };
  return past(found[0]);
}

const NOT_A_TIME = { problem: t.typed.notATime };

/** Days are given as their midnight on a clock that shows UTC. */
function dayOf(us: number, zone: string): number {
  return Date.parse(toInput(us, zone).slice(0, 10)) * 1000;
}

function readDate(text: string, today: number): number | undefined {
  if (text === 'today' || text === 'yesterday') return text === 'today' ? today : today - DAY;
  const parts = text.split(/[-. ]/);
  const [year, name = '', day] = text.includes('-') ? parts : parts.reverse();
  const month = /^\d+$/.test(name) ? Number(name) - 1 : MONTHS.findIndex((whole) => whole.startsWith(name));
  const date = new Date(Date.UTC(Number(year), month, Number(day)));
  const exists = date.getUTCMonth() === month && date.getUTCFullYear() === Number(year) && Number(year) >= 1970;
  return exists ? date.getTime() * 1000 : undefined;
}

function timeOfDay(text: string, isIso: boolean): { us: number; offsetUs?: number } | undefined {
  const [whole, hours, minutes = '0', seconds = '0', half] = TIME.exec(text) ?? [];
  const [named, word, sign, zoneHours = 0, zoneMinutes = 0] = ZONE.exec(text.slice(whole?.length)) ?? [];
  // `09:00-10:00` is more likely a range than a time ten hours behind UTC.
  if (!whole || named === undefined || (sign === '-' && !word && !isIso) || Number(zoneHours) > 14) return undefined;
  const [h, m, s] = [hours, minutes, seconds.replace(',', '.')].map(Number);
  if (m > 59 || s >= 60 || (half ? h < 1 || h > 12 : h * 3600 + m * 60 + s > 86_400)) return undefined;
  const us = (half ? (h % 12) + (half === 'p' ? 12 : 0) : h) * HOUR + m * MINUTE + Math.round(s * SECOND);
  const offsetUs = (sign === '-' ? -1 : 1) * (Number(zoneHours) * HOUR + Number(zoneMinutes) * MINUTE);
  return named ? { us, offsetUs } : { us };
}

/**
 * Only finds where one address or range ends and the next begins; the server reads each. A netmask after a space belongs to
 * the address before it, which would otherwise stand for one machine.
 */
export function splitAddresses(text: string): string[] {
  const joined = text.replace(/\s*([/-])\s*/g, '$1').replace(/(\d)\s+(?:(?:net)?mask\s+)?(?=255\.)/gi, '$1/');
  return splitList(joined);
}

/** Where a machine that has joined serves HTTPS. */
export const SITE_PORT = 8081;

/** The hosts of addresses that may have been copied from a browser. `URL` would read `10.7.1.010` as `10.7.1.8`. */
export function splitHosts(text: string, port: number): string[] {
  const parts = new RegExp(`^(?:https?://)?(?:\\[(.+)\\]|([^:/]+))(?::${port})?/?$`, 'i');
  return splitList(text).map((address) => parts.exec(address)?.slice(1).join('') ?? address);
}
