import { expect, test } from 'vitest';
import { clockNotes, isMisdated, type ClockPeriod } from './clock-notes';
import { TimeRange } from './range';

const measured = (camera: string, from_us: number, to_us: number): ClockPeriod => ({
  camera,
  origin: 'a',
  state: 'measured',
  from: '',
  to: '',
  from_us,
  to_us,
  true_from_us: from_us + 1000,
  true_to_us: to_us + 1000,
  error_us: -1000,
});

test('footage with a wrong clock has one note for all cameras, under both times', () => {
  const periods = [measured('door', 10, 20), measured('till', 12, 25)];
  for (const view of [new TimeRange(0, 30), new TimeRange(1000, 1030)]) {
    expect(clockNotes(periods, view)).toMatchObject([
      { cameras: ['door', 'till'], stored: { from: 10, to: 25 }, actual: { from: 1010, to: 1025 } },
    ]);
  }
  expect(clockNotes(periods, new TimeRange(500, 600))).toEqual([]);
});

test('footage is expected at its true time only if the error was measured', () => {
  const period = measured('door', 10, 20);
  expect([15, 1010, 1020].map((at) => isMisdated([period], 'door', at))).toEqual([false, true, false]);
  expect(isMisdated([period], 'till', 1010)).toBe(false);
  expect(isMisdated([{ ...period, state: 'unknown' }], 'door', 1010)).toBe(false);
});
