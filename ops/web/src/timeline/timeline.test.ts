import { describe, expect, test, vi } from 'vitest';
import { DAY, HOUR, MINUTE, SECOND } from '../lib/time';
import { missingIn, momentOf, shownIncidents } from './incidents';
import { TimeRange } from './range';
import { RANGE_MAX, RangeLoader } from './range-loader.svelte';
import { ticks } from './ticks';
import { Timeline } from './timeline.svelte';

const NOW = Date.parse('2026-11-19T06:00Z') * 1000;

describe('timeline', () => {
  const open = (at = NOW - DAY) => new Timeline(() => NOW, at);

  test('zooming keeps the time under the pointer, and stays within its limits', () => {
    const timeline = open();
    const anchor = timeline.view.timeAt(0.25);
    timeline.zoom(1e-9, anchor);
    expect([timeline.view.timeAt(0.25), timeline.view.length]).toEqual([anchor, 20 * SECOND]);
    timeline.zoom(1e9, anchor);
    expect(timeline.view).toEqual(new TimeRange(NOW - 30 * DAY, NOW));
  });

  test('view and overview follow a seek', () => {
    const timeline = open();
    timeline.seek(NOW - 9 * DAY);
    expect(timeline.view).toEqual(TimeRange.around(NOW - 9 * DAY, HOUR));
    expect(timeline.overview.covers(timeline.view)).toBe(true);
  });

  test('playback waits for a loading picture, but not for ever, and ends at the present', () => {
    const timeline = open(NOW - MINUTE);
    timeline.playing = true;
    expect([1, 2, 3].map(() => timeline.advance(2 * SECOND, true))).toEqual([0, 0, 1]);
    expect(timeline.at).toBe(NOW - 58 * SECOND);
    timeline.advance(HOUR, false);
    expect([timeline.at, timeline.playing]).toEqual([NOW, false]);
  });

  test('a selection keeps its other end while that makes sense', () => {
    const timeline = open(NOW - HOUR);
    timeline.selectFromHere();
    timeline.seek(NOW - MINUTE);
    timeline.selectToHere();
    expect(timeline.selection).toEqual(new TimeRange(NOW - HOUR, NOW - MINUTE));
    timeline.seek(NOW - DAY);
    timeline.selectToHere();
    expect(timeline.selection).toEqual(new TimeRange(NOW - DAY - 10 * SECOND, NOW - DAY));
  });
});

test('ticks are round in the zone of the site, also when clocks go back', () => {
  const start = Date.parse('2026-10-24T21:45Z') * 1000;
  const labels = (zone: string) => ticks(new TimeRange(start, start + 5 * HOUR), 400, zone).map(({ label }) => label);
  expect(labels('Europe/Berlin')).toEqual(['25 Oct', '01:00', '02:00', '02:00', '03:00']);
  expect(labels('Asia/Kolkata')[0]).toBe('04:00');
});

test('incidents are shown in the order of time, and their gaps count once', () => {
  const gap = (camera: string, from: number, to: number, cause = 'host_down') => ({
    camera,
    cause,
    detail: '',
    from_us: from * SECOND,
    to_us: to * SECOND,
  });
  const gaps = [gap('b', 11, 14), gap('a', 10, 13), gap('c', 11, 13, 'camera_down'), gap('a', 50, 60)];
  const incidents = [[3], [1, 0], [2]].map((gaps) => ({ gaps, unknown: false }));
  const report = { gaps, incidents: [{ gaps: [0], unknown: true }, ...incidents] };
  const found = shownIncidents(report, () => true);
  expect(shownIncidents(report, ({ camera }) => camera === 'b')).toMatchObject([{ range: { from: 11 * SECOND } }]);
  expect(found.map(({ gaps }) => gaps.map(({ camera }) => camera).join())).toEqual(['a,b', 'c', 'a']);
  expect(momentOf(found[0])).toBe(11.5 * SECOND);
  expect(missingIn(gaps, new TimeRange(0, 55 * SECOND))).toBe(9 * SECOND);
});

test('data is loaded ahead of panning, again after zooming in, and within the limit of the API', async () => {
  vi.useFakeTimers();
  const load = vi.fn(async (_range: TimeRange) => {});
  const loader = new RangeLoader(load);
  const view = TimeRange.around(NOW - 40 * DAY, HOUR);
  for (const next of [view, view.moved(20 * MINUTE), view.resized(MINUTE, view.to), view.resized(30 * DAY, view.to)]) {
    await loader.follow(next, NOW);
    vi.advanceTimersByTime(250);
  }
  await loader.follow(view, NOW);
  await loader.follow(view.moved(DAY), NOW); // too soon
  expect(load.mock.calls.map(([range]) => range.length)).toEqual([2 * HOUR, 2 * MINUTE, RANGE_MAX, 2 * HOUR]);
  vi.useRealTimers();
});
