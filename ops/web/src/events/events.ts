// Typed events: how they are asked for, named and opened.

import { api, ok, type Schemas } from '../lib/api';
import { href } from '../lib/links';
import { MINUTE, SECOND } from '../lib/time';
import { t } from '../texts';

export type TypedEvent = Schemas['TypedEvent'];

/** Playing begins this long before an event, so that its start is seen. */
export const LEAD = 2 * SECOND;
export const MOTION = 'motion';

/** An empty list or text matches everything. */
export interface EventFilter {
  fromUs: number;
  toUs: number;
  sites?: string[];
  cameras?: string[];
  kind?: string;
  notKind?: string;
  text?: string;
  area?: string;
  /** Cuts events into the stretches in which something moved in the area. */
  visits?: boolean;
  /** Conditions on fields, as they were typed. */
  where?: string;
  oldestFirst?: boolean;
  limit: number;
  after?: string;
}

export function listEvents(filter: EventFilter): Promise<Schemas['EventPage']> {
  const query = {
    from: String(Math.round(filter.fromUs)),
    to: String(Math.round(filter.toUs)),
    site: filter.sites?.join() || undefined,
    camera: filter.cameras?.join() || undefined,
    kind: filter.kind || undefined,
    not_kind: filter.notKind || undefined,
    text: filter.text || undefined,
    area: filter.area || undefined,
    visits: filter.visits || undefined,
    where: filter.where ? splitConditions(filter.where) : undefined,
    order: filter.oldestFirst ? ('oldest' as const) : undefined,
    limit: filter.limit,
    after: filter.after || undefined,
  };
  return ok(api.GET('/events', { params: { query } }));
}

/**
 * A comma, a space or `and` separates only where another condition follows, so `total > 50,5` and `name = Anna M` stay whole.
 * So does `a=7 or a=8`, which the server refuses.
 */
export function splitConditions(typed: string): string[] {
  const parts = typed
    .trim()
    .split(
      /(?<=[<>=≠≤≥]\s*[^\s<>=].*)(?<![^\s<>=≠≤≥]\s+(?:or|\|+)\s*)(?:\s+and\s+|\s*[,;&]\s*|\s+)(?=[\p{L}_][\p{L}\p{N}_-]*\s*[<>=!≠≤≥])/iu,
    );
  return parts.map((part) => part.replace(/[,;]$/, '')).filter(Boolean);
}

/** The visits of an event have its id. */
export const keyOf = ({ site, camera, id, start_us }: TypedEvent) => `${site}/${camera}/${id}/${start_us}`;

/** Its text and its fields. */
export function wordsOf({ text, fields = {} }: TypedEvent): string {
  return [text, ...Object.entries(fields).map((field) => field.join(' '))].filter(Boolean).join(', ');
}

/** Whether it is certain that no camera here makes such events. A camera's own detection or a module may make any. */
export function isUndetectable(kind: string, cameras: Schemas['Camera'][]): boolean {
  const sources = cameras.flatMap(({ streams }) => streams.flatMap(({ detectors }) => detectors ?? []));
  const isKnown = KINDS.has(kind) && cameras.length > 0 && cameras.every(({ state }) => state === 'recording');
  return isKnown && sources.every(({ source }) => source === `module:${MOTION}` && ![MOTION, 'tamper'].includes(kind));
}

/** Devices choose their kinds, and `constructor` is as good as any. */
const KINDS = new Map(Object.entries(t.events.kinds));

/** `Person`, `Tampering: covered`, `sale: till 2` */
export function titleOf({ kind, label }: Pick<TypedEvent, 'kind' | 'label'>): string {
  const name = KINDS.get(kind) ?? kind;
  return label && label.toLowerCase() !== name.toLowerCase() ? `${name}: ${label}` : name;
}

export const nameOfModule = (name: string) => (name === MOTION ? t.events.kinds.motion : t.events.module(name));

/** The timeline, playing from just before `atUs`. */
export function playLink({ site, camera }: { site: string; camera: string }, atUs: number, area?: string): string {
  return href('/timeline', { site, camera, at: atUs - LEAD, span: 10 * MINUTE, play: 1, area });
}
