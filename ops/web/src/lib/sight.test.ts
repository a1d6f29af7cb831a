import { expect, test } from 'vitest';
import type { Schemas } from './api';
import { limitOf, type Footage } from './sight';
import { MINUTE } from './time';

const NOW = 1000 * MINUTE;
const viewer: Schemas['Grant'] = { role: 'viewer', scope: 'all', export: true };
const ago = (from: number, to: number): Footage => ({
  site: 'shop',
  cameras: [],
  from: NOW - from * MINUTE,
  to: NOW - to * MINUTE,
});

function kindOf(user: Partial<Schemas['Whoami']>, footage: Footage, ...periods: Footage[]) {
  const approved = periods.map(({ site, from, to, export: withExport }) => {
    return { site, cameras: ['till-1'], from_us: from, to_us: to, export: withExport, reason: '', lasts_s: 1 };
  });
  const whoami = { name: 'vic', grants: [viewer], ...user };
  return limitOf({ user: whoami, approved, labels: {}, nowUs: NOW }, footage, 'till-1')?.kind;
}

test('a role is limited to its cameras and its last minutes', () => {
  const limited = (...all: Schemas['Grant']['limits'][]) => ({ grants: all.map((limits) => ({ ...viewer, limits })) });
  expect(kindOf({}, ago(900, 0))).toBeUndefined();
  expect(kindOf(limited({ cameras: ['door', 'till'] }), ago(1, 0))).toBe('camera');
  expect(kindOf(limited({ cameras: ['till-*'], last_minutes: 0 }), ago(0, 0))).toBe('live');
  expect(kindOf(limited({ last_minutes: 0 }, { last_minutes: 60 }), ago(59, -5))).toBeUndefined();
  expect(kindOf(limited({ last_minutes: 60 }, { cameras: ['door'] }), ago(61, 0))).toBe('minutes');
  expect(kindOf({ grants: [{ role: 'auditor', scope: 'all' }] }, ago(1, 0))).toBe('camera');
});

test('approvals add their periods, and the right to export only if they say so', () => {
  const fourEyes = { approval_required_for: 'recordings' } as const;
  expect(kindOf(fourEyes, ago(20, 10))).toBe('recordings');
  expect(kindOf(fourEyes, ago(20, 10), ago(15, 10), ago(30, 15))).toBeUndefined();
  expect(kindOf(fourEyes, ago(20, 10), ago(14, 10), ago(30, 15))).toBe('recordings');
  expect(kindOf(fourEyes, ago(12, 12), ago(30, 15))).toBe('recordings');
  const onlyExports = { approval_required_for: 'exports' } as const;
  const exported = { ...ago(20, 10), export: true };
  expect(kindOf(onlyExports, ago(20, 10))).toBeUndefined();
  expect(kindOf(onlyExports, exported, ago(20, 10))).toBe('exports');
  expect(kindOf(onlyExports, exported, exported)).toBeUndefined();
});
