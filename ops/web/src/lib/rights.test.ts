import { expect, test } from 'vitest';
import { allows } from './rights';

test('a role applies only within its scope', () => {
  const grants = [
    { role: 'operator', scope: { label: { name: 'region', value: 'north' } } },
    { role: 'viewer', scope: 'all' },
  ] as const;
  const places = [
    { site: 'a', labels: { region: 'north' } },
    { site: 'b', labels: { region: 'south' } },
    'somewhere',
    'everywhere',
  ] as const;
  expect(places.map((place) => allows([...grants], 'operate', place))).toEqual([true, false, true, false]);
});

test('no role includes exporting', () => {
  expect(allows([{ role: 'administrator', scope: 'all' }], 'export', 'somewhere')).toBe(false);
});
