import { expect, test } from 'vitest';
import { allows } from '../lib/rights';
import { sectionsOf } from './sections';

const of = (role: 'viewer' | 'auditor' | 'operator', isLiveOnly = false) =>
  sectionsOf({ may: (right) => allows([{ role, scope: 'all' }], right, 'somewhere'), isLiveOnly, isShopkeeper: false });

test('each role has the sections of its own work', () => {
  expect(of('viewer', true)).toEqual(['sites', 'problems', 'alarms', 'live', 'exports']);
  expect(of('viewer')).not.toContain('drills');
  expect(of('auditor')).toEqual(expect.arrayContaining(['drills', 'audit', 'approvals', 'accounts']));
  expect(of('operator')).toEqual(expect.arrayContaining(['drills', 'hub']));
  expect(of('operator')).not.toContain('audit');
});
