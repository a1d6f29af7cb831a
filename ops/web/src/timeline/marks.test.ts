import { expect, test } from 'vitest';
import { LEAD } from '../events/events';
import { SECOND } from '../lib/time';
import { firstNotOver, markNear, neighbour, pathsOf } from './marks';
import { TimeRange } from './range';

const event = (from: number, to: number, ongoing = false) => ({
  start_us: from * SECOND,
  end_us: to * SECOND,
  ongoing,
});

test('stepping visits every event in both directions, also inside a long one', () => {
  const events = [event(300, 301), event(100, 900), event(200, 210)];
  const walk = (at: number, direction: 1 | -1): number[] => {
    const next = neighbour(events, at, direction);
    return next ? [next.start_us / SECOND, ...walk(next.start_us - LEAD, direction)] : [];
  };
  expect(walk(0, 1)).toEqual([100, 200, 300]);
  expect(walk(1000 * SECOND, -1)).toEqual([300, 200, 100]);
  // It has played on for a second since the last step.
  expect(neighbour(events, 301 * SECOND - LEAD, -1)).toBe(events[2]);
});

test('time is quiet only after an event has ended, not after its latest record', () => {
  const later = event(500, 510);
  expect(firstNotOver([later, event(100, 110)], 111 * SECOND)?.start_us).toBe(100 * SECOND);
  expect(firstNotOver([later, event(100, 110)], 119 * SECOND)).toBe(later);
  expect(firstNotOver([later, event(100, 110, true)], 119 * SECOND)?.ongoing).toBe(true);
  expect(firstNotOver([later], 600 * SECOND)).toBeUndefined();
});

test('a mark without a length is drawn, and can be pointed at', () => {
  const marks = [
    { from_us: -50, to_us: 100, alarm: false },
    { from_us: 500, to_us: 500, alarm: true },
  ];
  expect(pathsOf(marks, new TimeRange(0, 1000))).toEqual({
    motion: 'M0.00000 .3h0.10000v.4h-0.10000z',
    alarms: 'M0.50000 .5h0.00001',
  });
  expect([490, 300, 105].map((at) => markNear(marks, at, 10))).toEqual([marks[1], undefined, marks[0]]);
});
