// How a video follows the playhead.

/** A segment of a playlist, with the names that hls.js uses. */
export interface Segment {
  /** Seconds in the video, in which gaps take no time. */
  start: number;
  duration: number;
  /** Unix milliseconds. */
  programDateTime: number | null;
  /** The number of discontinuities before it. */
  cc: number;
  title: string | null;
}

/** Keeps a position inside the last frame before a gap. */
const LAST_FRAME_S = 0.02;

/** Where a time of day is in the video, if it was recorded. */
export function locate(segments: Segment[], atUs: number): { positionS: number; standby: boolean } | undefined {
  const index = segments.findLastIndex((segment) => (segment.programDateTime ?? Infinity) <= atUs / 1000);
  if (index < 0) return undefined;
  const { start, duration, programDateTime, cc, title } = segments[index];
  const offsetS = (atUs / 1000 - programDateTime!) / 1000;
  // Times of day are arrival times, so segments that follow each other don't meet exactly.
  if (offsetS >= duration && segments[index + 1]?.cc !== cc) return undefined;
  return { positionS: start + Math.max(0, Math.min(offsetS, duration - LAST_FRAME_S)), standby: title === 'standby' };
}

/** The playback rate for a video that is `behindS` behind the playhead, or `seek`. `speed` is 0 while paused. */
export function correct(behindS: number, speed: number): number | 'seek' {
  if (Math.abs(behindS) > Math.max(0.01, 0.7 * speed)) return 'seek';
  return Math.abs(behindS) < 0.08 * speed ? speed : speed * (1 + Math.sign(behindS) * 0.2);
}
