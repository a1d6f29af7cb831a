import type { Site } from '../../lib/fleet.svelte';
import { formatBytes } from '../../lib/format';
import { DAY, formatLength, SECOND } from '../../lib/time';
import { t } from '../../texts';

/** Worst first. */
export const STATES: Site['state'][] = [
  'footage_missing',
  'dark',
  'unknown',
  'on_standby',
  'recording_offline',
  'no_cameras',
  'recording',
];

/** Only sites whose every camera is known to be recorded count. */
export function countRecording(sites: Pick<Site, 'state' | 'cameras'>[]): number {
  return sites.filter(
    ({ cameras }) =>
      cameras.total > 0 && cameras.by_site + cameras.by_standby + (cameras.not_scheduled ?? 0) === cameras.total,
  ).length;
}

/** Of several sites: the longest delay, the whole backlog, the least storage. */
export function figures(sites: Pick<Site, 'delay_s' | 'backlog_bytes' | 'storage_days'>[]) {
  const over = (key: keyof (typeof sites)[0], format: (values: number[]) => string) => {
    const known = sites.flatMap((site) => site[key] ?? []);
    return known.length ? format(known) : t.common.unknown;
  };
  return {
    delay: over('delay_s', (values) => formatLength(Math.max(...values) * SECOND)),
    backlog: over('backlog_bytes', (values) =>
      values.some(Boolean) ? formatBytes(values.reduce((a, b) => a + b)) : t.common.none,
    ),
    storage: over('storage_days', (values) => formatLength(Math.min(...values) * DAY)),
  };
}

export function describeStandby({ standby, cameras }: Pick<Site, 'standby' | 'cameras'>): string {
  if (!standby) return t.common.none;
  if (standby.recording) return t.states.recording;
  if (standby.ready_cameras == null || !cameras.total) return t.sites.assigned;
  return standby.ready_cameras >= cameras.total
    ? t.sites.ready
    : t.sites.readyFor(standby.ready_cameras, cameras.total);
}
