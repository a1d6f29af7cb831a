import { expect, test } from 'vitest';
import { headline, spareVoters, type HubNode } from './nodes';

const hub = (...states: HubNode['state'][]) =>
  states.map((state, index) => ({ name: `hub-${index + 1}`, state, voter: true }));

test('the headline names the worst, and never says that all are up while one is silent', () => {
  expect(headline(hub('up', 'up', 'up'))).toBe('All 3 nodes are up.');
  expect(headline(hub('up', 'up', 'up'), 'failing')).toBe('The object store is failing.');
  expect(headline(hub('down', 'unknown', 'down'))).toBe('hub-1 and hub-3 are down.');
  expect(headline(hub('up', 'unknown', 'up'))).toBe('The state of hub-2 is not known.');
  expect(headline([{ ...hub('up')[0], report: { trouble: 'its disk hangs' } }])).toBe('hub-1 is not taking part.');
});

test('only voters count for the majority', () => {
  const learner = { name: 'hub-4', state: 'up' as const, voter: false };
  const hubs = [hub('up'), hub('up', 'up', 'up'), [...hub('up', 'up', 'down'), learner], hub('up', 'down', 'down')];
  expect(hubs.map(spareVoters)).toEqual([undefined, 1, 0, -1]);
});
