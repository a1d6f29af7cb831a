import type { Schemas } from '../lib/api';
import { SECOND } from '../lib/time';
import { TimeRange } from './range';

export type Gap = Pick<Schemas['Gap'], 'camera' | 'from_us' | 'to_us' | 'cause' | 'detail' | 'recorded_instead'>;

/** Gaps of several cameras with the same cause at about the same time. */
export interface Incident {
  range: TimeRange;
  gaps: Gap[];
}

/** Cameras stop and resume at their own keyframes. */
const TOGETHER = 5 * SECOND;

/** In the order of time. */
export function incidents(gaps: Gap[]): Incident[] {
  const all: Incident[] = [];
  let recent: Incident[] = [];
  for (const gap of gaps.toSorted((a, b) => a.from_us - b.from_us)) {
    recent = recent.filter(({ range }) => gap.from_us - range.from < TOGETHER);
    let incident = recent.find((one) => belongs(gap, one));
    if (!incident) {
      incident = { range: TimeRange.of(gap), gaps: [] };
      all.push(incident);
      recent.push(incident);
    }
    incident.gaps.push(gap);
    incident.range = new TimeRange(incident.range.from, Math.max(incident.range.to, gap.to_us));
  }
  return all;
}

function belongs(gap: Gap, { range, gaps }: Incident): boolean {
  const isAlike = (other: Gap) => other.cause === gap.cause && other.recorded_instead === gap.recorded_instead;
  return (
    Math.abs(gap.to_us - range.to) < TOGETHER && gaps.every((other) => isAlike(other) && other.camera !== gap.camera)
  );
}

/** Where the playhead goes for an incident: a moment at which as many of its cameras as possible are missing. */
export function momentOf({ gaps }: Incident): number {
  const end = Math.min(...gaps.map((gap) => gap.to_us));
  const start = Math.max(...gaps.map((gap) => gap.from_us).filter((from) => from < end));
  return Math.round(Math.min(start + SECOND / 2, (start + end) / 2));
}

/** For how long at least one camera is missing within a range. */
export function missingIn(gaps: Gap[], within: TimeRange): number {
  let [missing, counted] = [0, within.from];
  for (const gap of gaps.toSorted((a, b) => a.from_us - b.from_us)) {
    missing += Math.max(0, Math.min(gap.to_us, within.to) - Math.max(gap.from_us, counted));
    counted = Math.max(counted, gap.to_us);
  }
  return missing;
}
