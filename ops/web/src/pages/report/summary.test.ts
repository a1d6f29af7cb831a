import { expect, test } from 'vitest';
import { describeShare, findings } from './summary';

function site(recorded_s: number, missing_s = 0, unknown_s = 0) {
  const all = recorded_s + missing_s + unknown_s;
  return { recorded_s, missing_s, unknown_s, recorded_share: all ? recorded_s / all : null, drills: [] };
}

test('only a complete site has 100%', () => {
  const shares = [site(9), site(1e6, 0.1), site(1, 0, 1), site(0, 0, 1), site(0)].map(describeShare);
  expect(shares).toEqual(['100.00%', '99.99%', 'at least 50.00%', 'Not known', 'No footage']);
});

test('the headline says that all was recorded only if that is known', () => {
  expect(findings([site(9), site(9)], [])).toEqual(['Everything was recorded at 2 sites.']);
  expect(findings([site(9, 0, 1), site(9, 1), { ...site(0), drills: [{ ok: false }] }], ['shop-4'])).toEqual([
    'Footage is missing at 1 of 3 sites.',
    'Not all is known of 1 of 3 sites.',
    'There is no footage of 1 of 3 sites.',
    '1 drill failed.',
    'Revoked, so what only its machine has counts as missing: shop-4.',
  ]);
});
