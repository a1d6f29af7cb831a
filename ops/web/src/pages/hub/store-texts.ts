import { count, number } from '../../lib/count';

const list = (names: string[]) => new Intl.ListFormat('en-GB').format(names);

export const store = {
  title: 'Object store',
  none: 'There is none, so the hub has each site’s footage on one node.',
  noneHint:
    'With an S3 bucket or a shared directory, a lost node loses nothing. Add `[store]` to the configuration of every full node, restart them, and run `holdfast store init`.',
  states: {
    no_store: 'None',
    not_initialised: 'Not initialised',
    working: 'Working',
    behind: 'Behind',
    failing: 'Failing',
    unknown: 'Not known',
  },
  protection: { protected: 'Locked', partly: 'Partly locked', unprotected: 'Not locked', unknown: 'Not known' },
  /** For the top of the page. */
  headlines: {
    behind: 'The object store is behind.',
    failing: 'The object store is failing.',
  } as Partial<Record<string, string>>,
  initHint: 'Nothing is uploaded yet. Run this, and keep the file that it writes away from the hub.',
  completeUntil: (time: string) => `All that the hub had received by ${time} is stored.`,
  firstUpload: (bytes: string) => `The first upload is under way, with ${bytes} to go.`,
  notKnown: 'Not every node has finished an upload since its start.',
  waitsFor: (nodes: string[]) => `Some footage may be only on ${list(nodes)}.`,

  stored: 'Stored',
  pending: 'To upload',
  room: 'Room without the store',
  hours: (n: number) => {
    if (n >= 72) return count(Math.floor(n / 24), 'day');
    return n < 2 ? `${number(Math.floor(n * 60))} min` : `${number(Math.floor(n))} h`;
  },
  backup: 'Last backup',
  expiry: 'Last expiry',
  verification: 'Last verified',
  locks: 'Locks checked',
  stillLocked: 'Deleted, but still locked',
  notYet: 'not yet',
  failing: 'failing',
  lost: (n: number) => `${count(n, 'object')} lost`,

  nodes: 'Uploads of each node',
  storedUntil: 'Stored until',
  cached: 'Cached',
  indexRead: 'Index read',
};
