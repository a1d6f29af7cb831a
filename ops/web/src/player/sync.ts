// How a video follows the playhead.

import { isOtherSource, type OtherSource } from '../lib/bar';

/** A segment of a playlist, with the names that hls.js uses. */
export interface Segment {
  /** Seconds in the video, in which gaps take no time. */
  start: number;
  duration: number;
  /** Unix milliseconds. */
  programDateTime: number | null;
  /** `SOURCE until TIME`, with `site`, `standby`, `partner` or `card`. */
  title: string | null;
}

/** Keeps a position inside the last frame before a gap. */
const LAST_FRAME_S = 0.02;

/** Where a time of day is in the video, if it was recorded. */
export function locate(
  segments: Segment[],
  atUs: number,
): { positionS: number; source: 'site' | OtherSource } | undefined {
  const atMs = atUs / 1000;
  const segment = segments.findLast(({ programDateTime }) => (programDateTime ?? Infinity) <= atMs);
  if (!segment || atMs >= endMs(segment)) return undefined;
  const { start, duration, programDateTime, title } = segment;
  // Times of day are arrival times. After a delay in the network, a segment takes more or less of them than it plays.
  const offsetS = ((atMs - programDateTime!) / (endMs(segment) - programDateTime!)) * duration;
  const source = title?.split(' ')[0];
  return {
    positionS: start + Math.max(0, Math.min(offsetS, duration - LAST_FRAME_S)),
    source: isOtherSource(source) ? source : 'site',
  };
}

export function endMs(segment?: Segment): number {
  return Date.parse(segment?.title?.split(' until ')[1] ?? '') || 0;
}

/** The playback rate for a video that is `behindS` behind the playhead, or `seek`. `speed` is 0 while paused. */
export function correct(behindS: number, speed: number): number | 'seek' {
  if (Math.abs(behindS) > Math.max(0.01, 0.7 * speed)) return 'seek';
  return Math.abs(behindS) < 0.08 * speed ? speed : speed * (1 + Math.sign(behindS) * 0.2);
}
