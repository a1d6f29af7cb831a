import type { Schemas } from '../lib/api';
import { SECOND } from '../lib/time';
import { TimeRange } from './range';

export type Gap = Pick<Schemas['Gap'], 'camera' | 'from_us' | 'to_us' | 'cause' | 'detail' | 'recorded_instead'>;

/** Gaps of several cameras with the same cause at about the same time. */
export interface Incident {
  range: TimeRange;
  gaps: Gap[];
}

/** The server's incidents as far as they concern the cameras on the screen, in the order of time. */
export function shownIncidents(
  report: { gaps: Gap[]; incidents: Pick<Schemas['Incident'], 'gaps' | 'unknown'>[] },
  isShown: (gap: Gap) => boolean,
): Incident[] {
  return report.incidents
    .filter(({ unknown }) => !unknown)
    .map(({ gaps }) => gaps.map((position) => report.gaps[position]).filter(isShown))
    .filter((gaps) => gaps.length > 0)
    .map((gaps) => ({ range: new TimeRange(gaps[0].from_us, Math.max(...gaps.map((gap) => gap.to_us))), gaps }))
    .toSorted((a, b) => a.range.from - b.range.from);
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
