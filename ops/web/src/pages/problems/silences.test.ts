import { expect, test } from 'vitest';
import { readFutureTime, silencedIn } from './silences';

const us = (text: string) => Date.parse(text) * 1000;
const silence = (id: number, by: string, problem: string | null) => ({ id, by, problem, note: '', at_us: id });

test('a row says who silenced which of its cameras, and undoes no wider silence', () => {
  const [till, door] = ['till', 'door'].map((camera, id) => ({ camera, silenced: silence(id, 'ann', camera) }));
  expect(silencedIn([till, door])).toMatchObject([{ ownIds: [0, 1], onlyCameras: [] }]);
  expect(silencedIn([till, { ...till, camera: 'door' }])).toMatchObject([{ ownIds: [0] }]);
  expect(silencedIn([till, { camera: 'yard', silenced: silence(7, 'bob', null) }, { camera: 'gate' }])).toMatchObject([
    { silence: { by: 'ann' }, ownIds: [0], onlyCameras: ['till'] },
    { silence: { by: 'bob' }, ownIds: [], onlyCameras: ['yard'] },
  ]);
});

test('the end of a silence is read in the zone of the site, and lies ahead', () => {
  const read = (typed: string) => readFutureTime(typed, 'Europe/Berlin', us('2026-03-01T12:00Z'));
  expect(read('2026-03-02T08:00')).toBe(us('2026-03-02T07:00Z'));
  for (const typed of ['', '2026-03-01T12:30', '2026-03-29T02:30']) expect(read(typed), typed).toBeUndefined();
});
