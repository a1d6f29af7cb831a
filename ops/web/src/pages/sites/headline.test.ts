import { expect, test } from 'vitest';
import type { Site } from '../../lib/fleet.svelte';
import { headline } from './headline';

function site(site: string, state: Site['state'], counts: Partial<Site['cameras']>, recorder_down = false) {
  const cameras = { total: 2, by_site: 0, by_standby: 0, not_recorded: 0, unknown: 0, ...counts };
  return { site, state, cameras, recorder_down };
}

const well = site('Bonn', 'recording', { by_site: 2 });
const dead = site('Köln', 'on_standby', { by_standby: 2 }, true);
const helped = site('Kiel', 'on_standby', { by_site: 1, by_standby: 1 });
const lost = site('Gera', 'footage_missing', { not_recorded: 2 }, true);
const dark = site('Ulm', 'dark', { unknown: 2 });

test.each([
  [[], 0, 'There are no sites to show.'],
  [[], 200, '0 of 200 joined.'],
  [[well], 0, 'Your site is recording.'],
  [[well], 199, '1 of 200 joined. 1 site is recording.'],
  [[dead], 0, 'The recorder of Köln is down, and the standby records.'],
  [[dead], 199, '1 of 200 joined. The recorder of Köln is down, and the standby records.'],
  [[lost], 0, 'The recorder of Gera is down, and footage is being lost.'],
  [[helped, well], 0, 'Both sites are recorded. The standby records 1 camera of Kiel.'],
  [[helped, dead, well], 0, 'All 3 sites are recorded. The recorder of Köln is down, and the standby records.'],
  [[dark, dead, well], 0, '2 of 3 sites are fully recorded. Ulm is out of reach.'],
])('headline %#', (sites, unjoined, expected) => {
  const { lead, worst } = headline(sites, unjoined, sites.length);
  expect(`${lead} ${worst ? worst.before + worst.site + worst.after : ''}`.trim()).toBe(expected);
});
