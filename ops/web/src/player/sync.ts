// Between times of day and positions in a playlist.

import { isOtherSource, type OtherSource } from '../lib/bar';
import { insideFrame, neighbourFrame } from './common/frames';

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

/** Keeps a position inside the first or the last frame of a segment. */
const INSIDE_FRAME_S = 0.008;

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
    positionS: start + Math.max(0, Math.min(offsetS, duration - INSIDE_FRAME_S)),
    source: isOtherSource(source) ? source : 'site',
  };
}

/**
 * The last picture before a position, if the browser has dropped the frames there. WebKit does that after a frame that lasts too
 * long, and a seek to them would never end.
 */
export function beforeDropped(segments: Segment[], buffered: TimeRanges, positionS: number): number | undefined {
  const segment = segments.findLast(({ start }) => start <= positionS);
  for (let next = 1; segment && next < buffered.length; next++) {
    const [from, to] = [buffered.end(next - 1), buffered.start(next)];
    const isInHole = from - INSIDE_FRAME_S < positionS && positionS < to;
    // A hole that is as long as a segment may just not be loaded yet.
    if (isInHole && to - from < segment.duration * 0.9) return from - INSIDE_FRAME_S;
  }
}

export function endMs(segment?: Segment): number {
  return Date.parse(segment?.title?.split(' until ')[1] ?? '') || 0;
}

/** The reverse of `locate`. */
export function timeAt(segments: Segment[], positionS: number): number {
  const segment = segments.findLast(({ start }) => start <= positionS) ?? segments[0];
  const share = Math.min(positionS - segment.start, segment.duration - INSIDE_FRAME_S / 2) / segment.duration;
  return Math.round((segment.programDateTime! + share * (endMs(segment) - segment.programDateTime!)) * 1000);
}

/** Where the frames of a segment begin, if it is loaded. */
type FramesOf<S> = (segment: S) => number[] | undefined;

/** The frames of a segment and of its neighbours. There are none until that segment is loaded. */
function framesAround<S extends Segment>(segments: S[], framesOf: FramesOf<S>, index: number): number[] {
  if (index < 0 || !framesOf(segments[index])) return [];
  const near = segments.slice(Math.max(0, index - 1), index + 2).map((segment) => framesOf(segment) ?? []);
  // Where two segments overlap, the later one is shown.
  return near.flatMap((own, index) => own.filter((start) => start < (near[index + 1]?.[0] ?? Infinity) - 0.001));
}

/** Where a video stands still to show the frame of a position. */
export function restingPosition<S extends Segment>(segments: S[], framesOf: FramesOf<S>, positionS: number): number {
  const index = segments.findLastIndex(({ start }) => start <= positionS);
  return insideFrame(framesAround(segments, framesOf, index), positionS);
}

/** The time of the frame before or after the one at `atUs`, also beyond a gap. */
export function stepFrame<S extends Segment>(
  segments: S[],
  framesOf: FramesOf<S>,
  atUs: number,
  direction: 1 | -1,
): number | undefined {
  const [place, index] = [
    locate(segments, atUs),
    segments.findLastIndex(({ programDateTime }) => programDateTime! * 1000 <= atUs),
  ];
  const positionS = place && neighbourFrame(framesAround(segments, framesOf, index), place.positionS, direction);
  if (positionS !== undefined) return timeAt(segments, positionS);
  const next = segments[place || direction > 0 ? index + direction : index] as S | undefined;
  return next && timeAt([next], next.start + (direction > 0 ? INSIDE_FRAME_S : next.duration - INSIDE_FRAME_S));
}
