import { expect, test } from 'vitest';

import { causesOf } from './problem-groups';

const door = { id: 'door', kind: 'standby_records', site: 'shop-1', camera: 'door' } as const;
const till = { ...door, id: 'till', camera: 'till' } as const;
const away = { id: 'away', kind: 'site_away', site: 'shop-1', part_of: 'door' } as const;
const disk = { id: 'disk', kind: 'disk', site: 'shop-2', reported_kind: 'disk' } as const;

test('a dead recorder is one cause, which stands where its most urgent problem does', () => {
  expect(causesOf([away, disk, door, till])).toEqual([
    { group: [door, till], parts: [[away]] },
    { group: [disk], parts: [] },
  ]);
});

test('a part is shown by itself to somebody who may not see what it is part of', () => {
  expect(causesOf([away])).toEqual([{ group: [away], parts: [] }]);
});
