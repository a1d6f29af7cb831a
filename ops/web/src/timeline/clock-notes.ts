import type { Schemas } from '../lib/api';
import { SECOND } from '../lib/time';
import { TimeRange } from './range';

export type ClockPeriod = Schemas['ClockPeriod'] & { camera: string };

/** What one run has recorded with one setting of its clock, for all its cameras. */
export interface ClockNote {
  state: ClockPeriod['state'];
  cameras: string[];
  stored: TimeRange;
  /** With `measured`. */
  actual?: TimeRange;
  /** With `unknown`: it was recorded before this time. */
  before?: number;
}

/** The notes for footage that is stored under a time in `view`, or may have been recorded in it. */
export function clockNotes(periods: ClockPeriod[], view: TimeRange): ClockNote[] {
  const touches = (from: number, to: number) => from <= view.to && to >= view.from;
  const notes = new Map<string, ClockNote>();
  for (const { camera, origin, state, from_us, to_us, true_from_us, true_to_us, error_us } of periods) {
    const mayBeMeant = typeof true_to_us === 'number' && touches(true_from_us ?? true_to_us, true_to_us);
    if (!mayBeMeant && !touches(from_us, to_us)) continue;
    const key = `${origin} ${state} ${Math.round((error_us ?? 0) / SECOND)}`;
    const known = notes.get(key);
    const from = Math.min(from_us, known?.stored.from ?? from_us);
    const to = Math.max(to_us, known?.stored.to ?? to_us);
    notes.set(key, {
      state,
      cameras: [...new Set([...(known?.cameras ?? []), camera])],
      stored: new TimeRange(from, to),
      actual: typeof error_us === 'number' ? new TimeRange(from - error_us, to - error_us) : undefined,
      before: state === 'unknown' ? (true_to_us ?? undefined) : undefined,
    });
  }
  return [...notes.values()];
}

/** Whether a camera has recorded at this time, and a wrong clock has stored that under another. */
export function isMisdated(periods: ClockPeriod[], camera: string, at: number): boolean {
  const includes = (one: ClockPeriod) => (one.true_from_us ?? Infinity) <= at && at < (one.true_to_us ?? -Infinity);
  return periods.some((one) => one.camera === camera && one.state === 'measured' && includes(one));
}
