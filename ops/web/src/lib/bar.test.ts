import { expect, test } from 'vitest';
import { nearestFootage, overlay, simplify, spansOf, stripOf, windowFor, type BarSpan } from './bar';
import { DAY, MINUTE, SECOND } from './time';

const span = (state: BarSpan['state'], from_us: number, to_us: number) => ({ state, from_us, to_us });

test('a gap of one camera is drawn above what the others did', () => {
  expect(overlay([[span('missing', 4, 5)], [span('standby', 0, 9)]]).at(-1)).toEqual(span('missing', 4, 5));
});

test('a camera that was added later hides nothing', () => {
  expect(overlay([[span('not_scheduled', 0, 8)], [span('not_scheduled', 0, 2)]])).toEqual([
    span('not_scheduled', 0, 2),
  ]);
  expect(overlay([[span('not_scheduled', 0, 8)], []])).toEqual([]);
});

test('an old strip does not show a dark site as recording', () => {
  expect(stripOf({ strip: [], state: 'dark', since_us: 7 }, 9)).toEqual([span('unknown', 7, 9)]);
  expect(stripOf({ state: 'recording' }, 9)).toBeUndefined();
});

test('the window grows with the footage, up to a day', () => {
  const cameras = [{ first: '1970-01-01T00:00:00Z' }, {}];
  expect([3.5 * MINUTE, 30 * DAY].map((now) => windowFor(cameras, now))).toEqual([4 * MINUTE, DAY]);
});

test('a crowded bar has few elements, and loses no gap', () => {
  const gaps = Array.from({ length: 100 }, (_, n) => ({ from_us: 5 * n, to_us: 5 * n + 1, state: 'missing' as const }));
  const long = { from_us: 600, to_us: 900, state: 'missing' as const };
  const { elements, paths } = simplify([...gaps, long], (us) => us / 1000);
  expect(elements).toEqual([long]);
  expect(paths.get('gap')?.match(/M/g)).toHaveLength(100);
});

test('the nearest footage may be in another stream', () => {
  const spans = spansOf({
    spans: [{ state: 'arriving', from_us: 0, to_us: 60 * SECOND }],
    stand_ins: [{ stream: 'sub', from_us: 20 * SECOND, to_us: 30 * SECOND }],
  });
  expect(nearestFootage(spans, 0, 90 * SECOND, 0)).toBe(20.5 * SECOND);
});

test('the nearest footage is beyond all adjoining spans without a picture', () => {
  const seconds = (state: BarSpan['state'], from: number, to: number) => span(state, from * SECOND, to * SECOND);
  const spans = [seconds('expired', 0, 10), seconds('missing', 20, 30), seconds('at_site', 30, 40)];
  const nearest = (at: number, toUs = 60 * SECOND, more: BarSpan[] = []) =>
    nearestFootage([...spans, ...more], 0, toUs, at * SECOND);
  expect([2, 29, 31].map((at) => nearest(at))).toEqual([10.5, 19.5, 40.5].map((at) => at * SECOND));
  expect(nearest(39, 60 * SECOND, [seconds('standby', 40, 60)])).toBe(40.5 * SECOND);
  expect(nearest(39, 40 * SECOND)).toBe(19.5 * SECOND);
  expect(nearest(5, 10 * SECOND)).toBeUndefined();
});

test('footage from a card is footage, and a gap within it is found first', () => {
  const sources = [{ from_us: 0, to_us: 9 * SECOND, source: 'card' as const, time_error_us: 5 }];
  const spans = spansOf({ spans: [{ from_us: 4 * SECOND, to_us: 5 * SECOND, state: 'missing' }], sources });
  expect(spans.map(({ state }) => state)).toEqual(['missing', 'card']);
  expect(nearestFootage(spans, 0, 9 * SECOND, 2 * SECOND)).toBe(2 * SECOND);
});
