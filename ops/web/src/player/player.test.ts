import { afterEach, describe, expect, test, vi } from 'vitest';
import { SECOND } from '../lib/time';
import { LiveConnection } from './live-connection';
import { LiveEdge } from './live-edge';
import { StallWatch } from './stall-watch';
import { neighbourFrame } from './common/frames';
import { correct, SPEEDS } from './common/steer';
import { expandG711 } from './live-sound';
import { locate, restingPosition, stepFrame } from './sync';

describe('live edge', () => {
  /** Plays a minute of pieces. Returns the delay at the end, and for how long the picture stood in the second half. */
  function simulate(pieceS: number, startDelayS: number, lateS = (_piece: number) => 0) {
    const edge = new LiveEdge();
    let [position, rate, now, stalledS] = [-startDelayS, 1, 0, 0];
    for (let piece = 0; now < 60; piece++) {
      const [buffered, arrival] = [piece * pieceS, Math.max(now, (piece + 1) * pieceS + lateS(piece))];
      const wanted = position + (arrival - now) * rate;
      if (now > 30) stalledS += Math.max(0, wanted - buffered);
      [position, now] = [Math.min(wanted, buffered), arrival];
      const advice = edge.advise(buffered - position, now * 1000);
      [position, rate] = [position + advice.skipS, advice.rate];
    }
    return { delayS: now - position, stalledS };
  }

  test.each([
    [0.12, 0],
    [0.12, 20],
    [1, 0],
    [1, 1.8],
  ])('pieces of %d s, starting %d s behind, settle just behind the camera', (pieceS, startS) => {
    const { delayS, stalledS } = simulate(pieceS, startS);
    expect(delayS).toBeLessThan(pieceS + 0.3);
    expect(stalledS).toBe(0);
  });

  test('jitter costs delay, not smoothness', () => {
    expect(simulate(0.12, 0, (piece) => (piece % 15 ? 0 : 0.6)).stalledS).toBe(0);
  });
});

describe('following the playhead', () => {
  const segments = [
    { start: 0, duration: 4, programDateTime: 100_000, title: 'site until 1970-01-01T00:01:44.000000Z' },
    { start: 4, duration: 4, programDateTime: 104_000, title: 'site until 1970-01-01T00:01:52.000000Z' },
    { start: 8, duration: 4, programDateTime: 120_000, title: 'standby until 1970-01-01T00:02:04.000000Z' },
  ];

  test('a gap has no position, and takes no time in the video', () => {
    for (const at of [99, 113, 124]) expect(locate(segments, at * SECOND)).toBeUndefined();
    expect(locate(segments, 101 * SECOND)).toEqual({ positionS: 1, source: 'site' });
    expect(locate(segments, 121 * SECOND)).toEqual({ positionS: 9, source: 'standby' });
    const ofCard = { ...segments[0], title: segments[0].title.replace('site', 'card') };
    expect(locate([ofCard], 101 * SECOND)?.source).toBe('card');
  });

  test('footage that arrived slowly leaves no gap', () => {
    expect(locate(segments, 110 * SECOND)?.positionS).toBe(7);
  });

  test('steps visit each frame once, whatever its length, also across a gap', () => {
    const framesOf = ({ start }: { start: number }) => [0, 0.1, 0.12, 3].map((after) => start + after);
    const frames = segments.flatMap(framesOf);
    const walk = (atUs: number | undefined, direction: 1 | -1): number[] =>
      atUs
        ? [
            frames.findLast((start) => start <= locate(segments, atUs)!.positionS)!,
            ...walk(stepFrame(segments, framesOf, atUs, direction), direction),
          ]
        : [];
    expect(walk(100 * SECOND, 1)).toEqual(frames);
    expect(walk(123.9 * SECOND, -1)).toEqual(frames.toReversed());
    expect(walk(stepFrame(segments, framesOf, 115 * SECOND, 1), 1)).toEqual(frames.slice(8));
  });

  test('a step shows a frame that came early, although WebKitGTK gives each frame the same length', () => {
    const frames = [0, 0.1, 0.2, 0.3, 0.45, 0.62, 0.7, 0.8, 0.86, 1, 1.1, 1.2];
    for (let index = 1; index < frames.length - 1; index++) {
      for (const direction of [1, -1]) {
        const positionS = neighbourFrame(frames, frames[index - direction], direction)!;
        expect(frames.findIndex((start) => positionS < start + 0.1)).toBe(index);
        expect(frames.findLastIndex((start) => start <= positionS)).toBe(index);
      }
    }
  });

  test('a paused video shows the frame of the playhead, also in WebKitGTK, and plays on without a seek', () => {
    const frames = [0, 0.1, 0.2, 0.304, 0.45, 0.62, 0.7, 0.8, 0.86, 1, 1.1, 1.2, 1.3, 3.9];
    const framesOf = ({ start }: { start: number }) => (start ? undefined : frames);
    for (let wantedS = 0.0005; wantedS < 4; wantedS += 0.001) {
      const positionS = restingPosition(segments, framesOf, wantedS);
      const index = frames.findLastIndex((start) => start <= wantedS);
      expect(frames.findLastIndex((start) => start <= positionS)).toBe(index);
      if (wantedS < 1.5) expect(frames.findIndex((start) => positionS < start + 0.1)).toBe(index);
      expect(correct(wantedS - positionS, SPEEDS[0], true)).not.toBe('seek');
    }
    expect(restingPosition(segments, framesOf, 4.1)).toBe(4.1);
  });

  test('Safari keeps its rate, and seeks instead', () => {
    expect([0.3, -0.3, 0.6].map((behindS) => correct(behindS, 1, true))).toEqual([1, 1, 'seek']);
    expect([0, 0.5].map((leftS) => new LiveEdge(true).advise(leftS, 0).rate)).toEqual([1, 1]);
  });

  test('drift is corrected by speed, and a paused picture is exact', () => {
    expect([0, 0.3, -0.3, 2].map((behindS) => correct(behindS, 1))).toEqual([1, 1.2, 0.8, 'seek']);
    expect([0, 0.04].map((behindS) => correct(behindS, 0))).toEqual([0, 'seek']);
  });
});

describe('live connection', () => {
  afterEach(() => vi.useRealTimers());

  test('a silent connection is replaced, and only current tiles are requested again', () => {
    vi.useFakeTimers();
    const sockets: WebSocket[] = [];
    const connection = new LiveConnection(() => {
      sockets.unshift({ OPEN: 1, readyState: 1, send: vi.fn(), close: vi.fn() } as unknown as WebSocket);
      return sockets[0];
    });
    const listener = { handleEvent: vi.fn(), handleVideo: vi.fn() };
    const stop = connection.watch({ site: 'shop', camera: 'till' }, listener);
    connection.watch({ site: 'shop', camera: 'door' }, listener);
    stop();
    vi.advanceTimersByTime(8000);
    expect(listener.handleEvent.mock.calls).toEqual([[{ type: 'disconnected' }]]);
    sockets[0].onopen?.(new Event('open'));
    expect(sockets[0].send).toHaveBeenCalledExactlyOnceWith('{"type":"watch","tile":2,"site":"shop","camera":"door"}');
    connection.close();
    vi.advanceTimersByTime(60_000);
    expect(sockets).toHaveLength(2);
  });
});

test('G.711 has the values of its standard', () => {
  expect([0xd5, 0x55, 0xaa, 0x2a].map((byte) => expandG711('alaw', byte) * 32768)).toEqual([8, -8, 32256, -32256]);
  expect([0xff, 0x80, 0x00].map((byte) => expandG711('ulaw', byte) * 32768)).toEqual([0, 32124, -32124]);
});

test('a player without a picture is restarted, less often each time, until it has one', () => {
  const watch = new StallWatch();
  const seconds = Array.from({ length: 100 }, (_, second) => second);
  const restarts = seconds.filter((second) => watch.update(second !== 80, second * 1000));
  expect(restarts).toEqual([6, 18, 42, 87, 99]);
});
