import { expect, test } from 'vitest';
import { DAY, formatInstant, formatLength, fromInput, HOUR, SECOND, toInput } from './time';

const at = (text: string) => Date.parse(text) * 1000;

test('an instant is shown in the given zone, with its offset', () => {
  const us = at('2026-11-19T01:14:09Z');
  expect(formatInstant(us, 'Europe/Berlin')).toBe('19 Nov 2026, 02:14:09 UTC+01:00');
  expect(formatInstant(us, 'America/St_Johns')).toBe('18 Nov 2026, 21:44:09 UTC-03:30');
  expect(formatInstant(us, 'No/Such_Zone')).toBe('19 Nov 2026, 01:14:09 UTC');
  expect(fromInput(toInput(us, 'Asia/Kathmandu'), 'Asia/Kathmandu')).toBe(us);
});

test('typed times are right on the days when clocks change', () => {
  expect(fromInput('2026-10-25T02:30', 'Europe/Berlin')).toBe(at('2026-10-25T00:30Z'));
  expect(fromInput('2026-10-25T03:30', 'Europe/Berlin')).toBe(at('2026-10-25T02:30Z'));
  expect(fromInput('2026-03-29T02:30', 'Europe/Berlin')).toBeUndefined();
  expect(fromInput('', 'UTC')).toBeUndefined();
});

test('a short length is never rounded to nothing', () => {
  const lengths = [0, 400, 0.84 * SECOND, 59.7 * SECOND, 250 * SECOND, 1.1 * HOUR, 14.9 * DAY];
  expect(lengths.map(formatLength)).toEqual(['0 s', '1 ms', '0.8 s', '1 min', '4 min 10 s', '1 h 6 min', '14 days']);
});
