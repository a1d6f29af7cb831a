import { expect, test } from 'vitest';
import { labelCounts, pairFiles, readLabel } from './choice';
import {
  cause,
  headline,
  leftOut,
  overallHeadline,
  remainder,
  worstFirst,
  type SiteUpdate,
  type Update,
} from './progress';

const update = (state: Update['state'], counts: Update['counts'], version = '0.5.0-1'): Update => ({
  state,
  counts,
  version,
});
const site = (site: string, state: SiteUpdate['state'], detail = ''): SiteUpdate => ({ site, state, detail });

function sort(...names: (string | [name: string, size: number])[]) {
  const files = names.map((one) =>
    typeof one === 'string' ? { name: one, size: 300 } : { name: one[0], size: one[1] },
  );
  const { pairs, faults } = pairFiles(files);
  return {
    pairs: pairs.map((pair) => [pair.package.name, pair.signature.name]),
    faults: Object.fromEntries([...faults].map(([file, fault]) => [file.name, fault])),
  };
}

test('the headline counts only updated sites as having the version', () => {
  const running = update('running', { updated: 1, installing: 1, offline: 2 });
  expect(headline(running)).toBe('The update to 0.5.0-1 is running: 1 of 4 sites has it.');
  expect(remainder(running)).toBe('1 installing, 2 offline');
  expect(headline(update('incomplete', { updated: 2, no_key: 1 }))).toBe('1 of 3 sites did not get version 0.5.0-1.');
  expect(headline(update('done', { updated: 1200 }))).toBe('All 1,200 sites have version 0.5.0-1.');
});

test('a stop comes before newer updates while it is a problem, and an incomplete one only until the next', () => {
  const [done, running] = [update('done', { updated: 1 }), update('running', { waiting: 1 })];
  const [stopped, incomplete] = [update('stopped', { went_back: 1 }, '0.4.9-1'), update('incomplete', { refused: 1 })];
  const calm = { outdated: 0, isStopOpen: false };
  expect(overallHeadline([done, stopped], calm)).toBe('No update is running.');
  expect(overallHeadline([running, running, stopped], { ...calm, isStopOpen: true })).toBe(
    'The update to 0.4.9-1 has stopped.',
  );
  expect(overallHeadline([running, done, running], calm)).toBe('2 updates are running.');
  expect(overallHeadline([incomplete, done], calm)).toBe(headline(incomplete));
  expect(overallHeadline([done, incomplete], { ...calm, outdated: 1 })).toBe(
    '1 site runs an earlier version than the hub.',
  );
  expect(overallHeadline([], calm)).toBe('No update is running.');
});

test('sites that need a person come first, each with the hub’s reason if it gives one', () => {
  const sites = [
    site('s-10', 'waiting'),
    site('s-1', 'updated'),
    site('s-9', 'waiting'),
    site('s-5', 'went_back', 'why'),
  ];
  expect(worstFirst(sites, String).map((one) => one.site)).toEqual(['s-5', 's-9', 's-10', 's-1']);
  expect(sites.map(cause)).toEqual(['It waits for its turn.', '', 'It waits for its turn.', 'why']);
});

test('a preview names only the sites that are known not to take updates', () => {
  const known = { a: 'ready', b: 'no_key', c: null, d: 'other' } as const;
  const sites = Object.keys(known).map((name) => site(name, 'waiting', 'not this'));
  const left = leftOut(sites, (name) => known[name as keyof typeof known]);
  expect(left.map((one) => [one.site, cause(one)])).toEqual([['b', 'No key for updates is pinned at the site.']]);
});

test('packages find their signatures, also under the names that a browser saves', () => {
  expect(sort('b.deb.minisig.txt', 'a (1).deb', 'b.DEB', 'a.deb (2).minisig')).toEqual({
    pairs: [
      ['a (1).deb', 'a.deb (2).minisig'],
      ['b.DEB', 'b.deb.minisig.txt'],
    ],
    faults: {},
  });
  expect(sort('site.deb', 'renamed.minisig').pairs).toEqual([['site.deb', 'renamed.minisig']]);
});

test('nothing is sent while a file is missing, stray, empty or too large', () => {
  expect(sort('a.deb', 'a.deb.minisig', 'b.deb', 'c.deb.minisig', 'minisign.key')).toEqual({
    pairs: [],
    faults: {
      'b.deb': 'Also choose its signature, b.deb.minisig.',
      'c.deb.minisig': 'Also choose the package that it signs.',
      'minisign.key': 'This is neither a package (.deb) nor a signature (.minisig).',
    },
  });
  expect(sort(['a.deb', 512 << 20], ['a.deb.minisig', 4096]).faults).toEqual({});
  expect(sort(['a.deb', (512 << 20) + 1], ['a.deb.minisig', 4097]).faults).toEqual({
    'a.deb': 'This file is larger than 512 MiB.',
    'a.deb.minisig': 'This file is larger than 4 KiB.',
  });
  expect(sort(['a.deb', 0], 'a.deb.minisig').faults).toEqual({ 'a.deb': 'This file is empty.' });
  expect(sort(...['a', 'b', 'c', 'd', 'e'].flatMap((name) => [`${name}.deb`, `${name}.deb.minisig`])).faults).toEqual({
    'e.deb': 'An update has at most 4 packages.',
  });
});

test('labels are offered with the first wave on top', () => {
  const labels: Record<string, string>[] = [{ name: 'A', wave: '10', area: 'x=y' }, { wave: '2' }, { wave: '2' }];
  expect(labelCounts(labels.map((labels) => ({ labels })))).toEqual([
    ['wave=2', 2],
    ['wave=10', 1],
    ['area=x=y', 1],
  ]);
  expect(readLabel('area=x=y')).toEqual({ area: 'x=y' });
});
