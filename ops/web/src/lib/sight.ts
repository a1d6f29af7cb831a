// Why somebody may not see some footage, by the rules of the server's `Caller::sight`. It decides only what a page says.

import type { Schemas } from './api';
import { allows } from './rights';
import { MINUTE } from './time';

/** Without cameras, it is of all that the site has. */
export interface Footage {
  site: string;
  cameras: string[];
  from: number;
  to: number;
  export?: boolean;
}

export interface Viewer {
  user: Schemas['Whoami'];
  /** Those that the user has been given. */
  approved: Schemas['ApprovalRequest'][];
  labels: Record<string, string>;
  nowUs: number;
}

/** An approval adds time, so it lifts every limit but `camera`. */
export type Limit = { kind: 'camera' | 'live' | 'recordings' | 'exports' } | { kind: 'minutes'; minutes: number };

const matches = (pattern: string, camera: string) =>
  new RegExp(`^${pattern.replaceAll('.', '\\.').replaceAll('*', '.*')}$`).test(camera);

/** Whether these requests together have all of a camera's footage, apart from the time since `freeFromUs`. */
export function requestsCover(
  requests: Schemas['ApprovalRequest'][],
  footage: Footage,
  camera: string,
  freeFromUs = Infinity,
): boolean {
  const periods = requests
    .filter((one) => one.site === footage.site && one.cameras.includes(camera) && (one.export || !footage.export))
    .map((one) => [one.from_us, one.to_us]);
  let reached = footage.from;
  for (const [from, to] of [...periods, [freeFromUs, Infinity]].sort((one, other) => one[0] - other[0])) {
    if (from > reached) return false;
    if (to >= Math.max(reached, footage.to)) return true;
    reached = Math.max(reached, to);
  }
  return false;
}

/** `undefined` if all of this camera's footage may be seen. An empty `camera` stands for any. */
export function limitOf(
  { user, approved, labels, nowUs }: Viewer,
  footage: Footage,
  camera: string,
): Limit | undefined {
  const place = { site: footage.site, labels };
  const hasCamera = ({ limits }: Schemas['Grant']) => limits?.cameras?.some((one) => matches(one, camera)) ?? true;
  const grants = user.grants.filter(
    (grant) => allows([grant], 'watch', place) && (grant.export || !footage.export) && hasCamera(grant),
  );
  if (!grants.length) return { kind: 'camera' };
  const required = user.approval_required_for;
  const needed = required === 'recordings' || (required === 'exports' && footage.export) ? required : undefined;
  const minutes = needed ? 0 : Math.max(...grants.map(({ limits }) => limits?.last_minutes ?? Infinity));
  const passed = { ...footage, to: Math.max(footage.from, Math.min(footage.to, nowUs)) };
  if (requestsCover(approved, passed, camera, minutes ? nowUs - minutes * MINUTE : Infinity)) return undefined;
  return needed ? { kind: needed } : minutes ? { kind: 'minutes', minutes } : { kind: 'live' };
}
