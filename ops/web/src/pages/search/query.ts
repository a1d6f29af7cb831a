// A search as it stands in the address.

import type { EventFilter } from '../../events/events';
import { splitList } from '../../lib/format';
import { HOUR } from '../../lib/time';
import { t } from '../../texts';

export const HOURS = '24';
const PAGE = 24;

export interface SearchQuery {
  sites: string[];
  cameras: string[];
  /** How far it looks back from now. Empty if it has a fixed range. */
  hours: string;
  fromUs: number;
  toUs: number;
  kind: string;
  notKind: string;
  text: string;
  area: string;
  where: string;
  cursor: string;
}

export function readQuery(address: URLSearchParams, nowUs: number): SearchQuery {
  const text = (name: string) => address.get(name) ?? '';
  const [from, to] = ['from', 'to'].map((name) => Number(text(name)));
  const isFixed = [from, to].every((us) => Number.isSafeInteger(us) && us > 0);
  const hours = Object.hasOwn(t.search.last, text('hours')) ? text('hours') : HOURS;
  return {
    sites: splitList(text('site')),
    cameras: splitList(text('camera')),
    hours: isFixed ? '' : hours,
    fromUs: isFixed ? from : nowUs - Number(hours) * HOUR,
    toUs: isFixed ? to : nowUs,
    kind: text('kind'),
    notKind: text('not_kind'),
    text: text('text'),
    area: text('area'),
    where: text('where'),
    cursor: text('cursor'),
  };
}

export function toFilter({ cursor, text, ...query }: SearchQuery): EventFilter {
  return { ...query, text: text.trim(), visits: !!query.area, limit: PAGE, after: cursor };
}
