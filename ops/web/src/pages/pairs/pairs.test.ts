import { expect, test } from 'vitest';
import { fromForm, toForm, troublesOf } from './pairs';

test('a pair that is opened and saved stays as it is', () => {
  const present = { site: 'b', cameras: ['till'], stream: 'sub' as const, keep_days_max: 1.125, keep_gb_max: null };
  expect(fromForm(toForm(present), present).partner).toEqual(present);
});

test('no camera is not sent as all cameras', () => {
  expect(fromForm({ ...toForm(), partner: 'b', allCameras: false }).partner).toBeUndefined();
  expect(fromForm({ ...toForm(), partner: 'b', cameras: ['till'] }).partner?.cameras).toBeNull();
});

test('a retention that can be misread is refused at its field', () => {
  const { partner, problems } = fromForm({ ...toForm(), partner: 'b', days: '1,000', gb: '2,5' });
  expect([partner, problems.gb]).toEqual([undefined, undefined]);
  expect(problems.days).toContain('Keep the copy');
});

test('cameras with the same trouble share a row', () => {
  const states = ['unmatched', 'protected', 'beyond_capacity', 'unmatched'] as const;
  const cameras = states.map((state, index) => ({ id: `c${index}`, state, detail: '' }));
  expect(troublesOf({ cameras }).map((group) => group.map(({ id }) => id))).toEqual([['c0', 'c3'], ['c2']]);
});
