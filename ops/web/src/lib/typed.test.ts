import { expect, test } from 'vitest';
import { t } from '../texts';
import { formatInstant } from './time';
import { readDays, readInstant, splitAddresses, splitHosts, type TimeContext } from './typed';

const at = (text: string) => Date.parse(text) * 1000;
/** 08:00 in Berlin. */
const MORNING = { zone: 'Europe/Berlin', nowUs: at('2026-11-19T07:00Z'), day: '2026-11-19', isDayChosen: false };

/** In UTC, or the problem. */
function read(text: string, context: Partial<TimeContext> = {}): string {
  const { value, problem } = readInstant(text, { ...MORNING, ...context });
  return problem ?? new Date(value / 1000).toISOString().replace(/(:00)?\.000Z/, '');
}

test('a time of day is the last time that it was that late', () => {
  expect(read('22:00')).toBe('2026-11-18T21:00');
  expect(read('07:59')).toBe('2026-11-19T06:59');
  expect(read('08:01')).toBe('2026-11-18T07:01');
  expect(read('22:00', { zone: 'America/Los_Angeles', day: '2026-11-18' })).toBe('2026-11-19T06:00');
});

test('a day that is shown, chosen or typed is kept, and the future is refused', () => {
  expect(read('22:00', { day: '2026-11-12' })).toBe('2026-11-12T21:00');
  expect(read('22:00', { isDayChosen: true })).toBe(t.typed.future);
  expect(read('today 22:00')).toBe(t.typed.future);
  expect(read('22:00', { day: '', isDayChosen: true })).toBe(t.typed.notADay);
});

test('the end of a range is the first such time after its start', () => {
  const startUs = at('2026-11-16T13:05Z');
  expect(read('14:30', { startUs })).toBe('2026-11-16T13:30');
  expect(read('00:30', { startUs })).toBe('2026-11-16T23:30');
  expect(read('+1h30m', { startUs })).toBe('2026-11-16T14:35');
  expect(read('06:00', { startUs, isDayChosen: true })).toBe('2026-11-19T05:00');
});

test.each([
  ...['14:05', ' 14:05:00 ', '14.05', '14h05', '1405', '2:05 PM', '02:05p.m.', '１４：０５', 'Yesterday 14:05'],
  ...['2026-11-18 14:05', '2026-11-18T14:05', '18.11.2026 14:05', '18 November 2026 14:05'],
  ...['2026-11-18T13:05:00.000Z', '2026-11-18T08:05-05:00', '13:05 UTC', '08:05 UTC−5', 'yesterday 22:05+09:00'],
  ...['-17h55m', '17 hours 55 min ago', formatInstant(at('2026-11-18T13:05Z'), 'America/St_Johns')],
])('%s is read', (text) => expect(read(text)).toBe('2026-11-18T13:05'));

test('short forms are read', () => {
  const times = ['7', '905', '12am', '12pm', '6:05:07,25', 'yesterday', 'now'].map((text) => read(text).slice(8));
  expect(times).toEqual(['19T06:00', '18T08:05', '18T23:00', '18T11:00', '19T05:05:07.250Z', '17T23:00', '19T07:00']);
});

test.each([
  ...['', 'soon', '25:00', '14:60', '14:5', '13pm', '2h', '-2', '+10m', '09:00-10:00', '14:05 CET', '14:05 UTC+15'],
  ...['03/04/2026 14:05', '-99999999999999999y', '-90y', `14:05${' '.repeat(200)}`],
])('%s is refused with the forms', (text) => expect(read(text)).toBe(t.typed.notATime));

test('a day or an hour that never was is refused, and so is an hour that came twice', () => {
  expect(read('31.11.2026 14:05')).toBe(t.typed.notADay);
  expect(read('3 Foo 2026')).toBe(t.typed.notADay);
  expect(read('2026-03-29 02:30')).toBe(t.typed.skipped);
  const day = '2026-10-25';
  expect(read('02:30', { day })).toBe(t.typed.twice(['02:30 UTC+02:00', '02:30 UTC+01:00']));
  expect(read('02:30 UTC+01:00', { day })).toBe('2026-10-25T01:30');
  expect(read('02:30', { day, nowUs: at('2026-10-25T00:45Z') })).toBe('2026-10-25T00:30');
});

test('days are read with or without a unit', () => {
  const days = ['90', ' 90 days', '2w', '6 months', '1y', '48h'].map((text) => readDays(text).value);
  expect(days).toEqual([90, 90, 14, 180, 365, 2]);
  expect(readDays('6m').problem).toBe(t.typed.minutesOrMonths);
  for (const text of ['', '0', '-3', '1.5', '1.000', '1e3', '12h', 'for ever'])
    expect(readDays(text).problem, text).toBe(t.typed.notDays);
});

test('a list of addresses is split without changing what they mean', () => {
  const typed = '10.7.1.0 / 24; 10.7.2.0 255.255.255.0,10.7.3.010  10.7.4.1 - 10.7.4.9\nfd77::/64';
  expect(splitAddresses(typed)).toEqual([
    ...['10.7.1.0/24', '10.7.2.0/255.255.255.0', '10.7.3.010', '10.7.4.1-10.7.4.9', 'fd77::/64'],
  ]);
  const hosts = splitHosts('https://nvr.example.com:8081/ 10.7.1.010, [fd77::5]:8081 fd77::6 nvr:443', 8081);
  expect(hosts).toEqual(['nvr.example.com', '10.7.1.010', 'fd77::5', 'fd77::6', 'nvr:443']);
});
