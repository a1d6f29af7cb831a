import type { Schemas } from '../../lib/api';
import { t } from '../../texts';

export type HubNode = Schemas['HubNode'];
type Health = Pick<HubNode, 'name' | 'state' | 'voter'> & { report?: { trouble?: string | null } | null };

const names = (nodes: Health[]) => nodes.map(({ name }) => name);

/** Says that all are up only if each has said so itself, and not instead of trouble with the store. */
export function headline(nodes: Health[], store: Schemas['StoreState'] = 'no_store'): string {
  const down = nodes.filter(({ state }) => state === 'down');
  const troubled = nodes.filter(({ report }) => report?.trouble);
  const unknown = nodes.filter(({ state }) => state !== 'up' && state !== 'down');
  if (down.length) return t.hub.down(names(down));
  if (troubled.length) return t.hub.troubled(names(troubled));
  if (unknown.length) return t.hub.notKnown(names(unknown));
  return t.hub.store.headlines[store] ?? t.hub.allUp(nodes.length);
}

/** How many more voters may fail; `undefined` for a hub of one. As `failures_tolerated` in `wire/api`. */
export function spareVoters(nodes: Health[]): number | undefined {
  const voters = nodes.filter(({ voter }) => voter);
  const voting = voters.filter(({ state, report }) => state !== 'down' && !report?.trouble);
  return voters.length > 1 ? voting.length - (Math.floor(voters.length / 2) + 1) : undefined;
}

export const takesSites = (node: HubNode) => node.role === 'full' && node.state !== 'down' && !node.draining;

/** What is neither kept free for a site nor being recorded. */
export function freeStreams({ capacity, reserved, at_work }: Schemas['HostCapacity']): number {
  return Math.max(0, capacity.streams - reserved.streams - at_work.streams);
}
