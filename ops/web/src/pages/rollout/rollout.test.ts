import { expect, test } from 'vitest';
import type { Schemas } from '../../lib/api';
import { toCsv } from './csv';
import { cameraActions, rowsOf, tally, withNames } from './plan';

test('a plan has one row for each site, and those that lose something come first', () => {
  const changes: Schemas['FleetChange'][] = [
    { action: 'add', site: 'new' },
    { action: 'add', site: 'new', key: 'labels.name', after: 'Köln Süd' },
    { action: 'add', site: 'new', key: 'camera_networks', after: '10.1.0.0/24' },
    { action: 'add', site: 'new', camera: 'door', after: 'rtsp://10.1.0.5/1' },
    { action: 'change', profile: 'all', key: 'tier', before: 'warm', after: 'hot' },
    { action: 'change', site: 'old', camera: 'till', key: 'url' },
    { action: 'change', site: 'old', camera: 'till', key: 'name' },
    { action: 'remove', site: 'old', camera: 'yard' },
  ];
  const rows = rowsOf(changes);
  expect(rows).toMatchObject([
    { site: 'old', action: 'change', removes: true },
    { profile: 'all', action: 'change' },
    { site: 'new', action: 'add', networks: { after: '10.1.0.0/24' } },
  ]);
  expect(tally(rows.flatMap(cameraActions))).toEqual([1, 1, 1]);
});

test('no name becomes a formula in the file of join commands', () => {
  expect(toCsv([['=1+1', 'a;@b', 'say "hi"\n', 'join --url x']])).toBe(
    `\ufeff"'=1+1","a;'@b","say ""hi"" ","join --url x"\r\n`,
  );
});

test('a note lists names, and its own words stay', () => {
  const names = { 'koeln-sued': 'Köln Süd', 'koeln-sued/tuer': 'Tür', sites: 'Sites', '190': 'Ulm' };
  expect(withNames('these sites stay: koeln-sued/tuer, bonn, constructor, koeln-sued, and 190 more', names)).toBe(
    'these sites stay: Köln Süd / Tür, bonn, constructor, Köln Süd, and 190 more',
  );
});
