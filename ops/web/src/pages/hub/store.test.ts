import { expect, test } from 'vitest';
import { t } from '../../texts';
import { lockState, progress } from './store';

const said = (stored_until_us: number, first_upload_bytes = 0, waits_for: string[] = []) =>
  progress({ stored_until_us, first_upload_bytes, waits_for }, (us) => `time ${us}`);

test('a time is named only if it is known and the first upload is over', () => {
  expect(said(7)).toBe('All that the hub had received by time 7 is stored.');
  expect(said(7, 2e9)).toBe('The first upload is under way, with 2 GB to go.');
  expect(said(0, 0, ['hub-1'])).toBe('Some footage may be only on hub-1.');
  expect(said(0)).toBe('Not every node has finished an upload since its start.');
});

test('the time that is left is never rounded up', () => {
  expect([0.01, 1.99, 49.9].map(t.hub.store.hours)).toEqual(['0 min', '119 min', '49 h']);
});

test('a bucket is partly locked only if locks hold there and some are set', () => {
  const lock = { days: 7, mode: 'compliance', past_retention: false } as const;
  const state = 'unprotected';
  expect(lockState({ state, lock, bucket: { lock: 'holds' } })).toBe('partly');
  expect(lockState({ state, bucket: { lock: 'holds', default_lock: lock } })).toBe('partly');
  expect(lockState({ state, bucket: { lock: 'holds' } })).toBe('unprotected');
  expect(lockState({ state, lock, bucket: { lock: 'ignored' } })).toBe('unprotected');
  expect(lockState({ state: 'protected', lock, bucket: { lock: 'holds' } })).toBe('protected');
});
