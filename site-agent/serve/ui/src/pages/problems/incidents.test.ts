import { expect, test } from 'vitest';
import { incidents } from './incidents';

test('only gaps of the same site, cause and time are one incident', () => {
  const gap = { site: 'a', camera: 'till', cause: 'host_down', detail: '', ongoing: false, from_us: 0, to_us: 2e6 };
  const door = { ...gap, camera: 'door' };
  expect(incidents([gap, { ...door, to_us: 3e6 }])).toMatchObject([{ cameras: ['till', 'door'] }]);
  for (const other of [gap, { ...door, site: 'b' }, { ...door, cause: 'camera_down' }, { ...door, to_us: 60e6 }]) {
    expect(incidents([gap, other])).toHaveLength(2);
  }
});
