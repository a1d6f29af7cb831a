import { expect, test } from 'vitest';
import {
  commonZone,
  DAY,
  dayRange,
  formatInstant,
  formatLength,
  HOUR,
  LOCAL_ZONE,
  SECOND,
  setPageZone,
  toInput,
} from './time';

const at = (text: string) => Date.parse(text) * 1000;

test('an instant is shown in the given zone, with its offset', () => {
  const us = at('2026-11-19T01:14:09Z');
  expect(formatInstant(us, 'Europe/Berlin')).toBe('19 Nov 2026, 02:14:09 UTC+01:00');
  expect(formatInstant(us, 'America/St_Johns')).toBe('18 Nov 2026, 21:44:09 UTC-03:30');
  expect(formatInstant(us, 'No/Such_Zone')).toBe('19 Nov 2026, 01:14:09 UTC');
  expect(toInput(us, 'Asia/Kathmandu')).toBe('2026-11-19T06:59:09');
});

test('a day is whole when clocks change, even at midnight', () => {
  expect(dayRange('2026-10-25', 'Europe/Berlin')).toEqual([at('2026-10-24T22:00Z'), at('2026-10-25T23:00Z')]);
  expect(dayRange('2026-09-06', 'America/Santiago')).toEqual([at('2026-09-06T04:00Z'), at('2026-09-07T03:00Z')]);
  expect(dayRange('', 'UTC')).toBeUndefined();
});

test('several sites are shown in their zone only if they all have the same', () => {
  expect(commonZone(['Asia/Kathmandu', null, 'Asia/Kathmandu'])).toBe('Asia/Kathmandu');
  expect(commonZone(['Asia/Kathmandu', 'America/St_Johns'])).toBe(LOCAL_ZONE);
  expect(commonZone([])).toBe(LOCAL_ZONE);
});

test('a short length is never rounded to nothing', () => {
  const lengths = [0, 400, 0.84 * SECOND, 59.7 * SECOND, 250 * SECOND, 1.1 * HOUR, 14.9 * DAY];
  expect(lengths.map(formatLength)).toEqual(['0 s', '1 ms', '0.8 s', '1 min', '4 min 10 s', '1 h 6 min', '14 days']);
});

test('only a time that could be misread repeats its offset', () => {
  setPageZone(() => 'Europe/Berlin');
  expect(formatInstant(at('2026-07-01T10:00Z'), 'Europe/Paris')).toBe('1 Jul 2026, 12:00:00');
  expect(formatInstant(at('2026-07-01T10:00Z'), 'Europe/London')).toBe('1 Jul 2026, 11:00:00 UTC+01:00');
  expect(formatInstant(at('2026-10-25T00:30Z'), 'Europe/Berlin')).toBe('25 Oct 2026, 02:30:00 UTC+02:00');
});
