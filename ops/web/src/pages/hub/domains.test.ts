import { expect, test } from 'vitest';
import { footage, issuers, standbys } from './domains';

test('no standby is promised without a majority, and long lists are cut', () => {
  expect(standbys({ has_majority: false, unplaced: {} })).toMatchObject({ text: 'None', isLoss: true });
  const unplaced = Object.fromEntries([...'abcdef'].map((site) => [site, {}]));
  expect(standbys({ has_majority: true, unplaced })).toEqual({
    text: '6 sites without',
    detail: 'a, b, c and 3 more',
    isLoss: true,
  });
});

test('a domain is blamed only for the issuers and the footage that it has', () => {
  expect(issuers({ issuers_lost: [], issuers_left: [] }).isLoss).toBeUndefined();
  expect(issuers({ issuers_lost: ['hub-1'], issuers_left: [] }).isLoss).toBe(true);
  const answers = footage({ has_store: true, sites_losing_footage: [], cases_lost: ['x'] });
  expect(answers.map(({ text }) => text)).toEqual(['In the object store', '1 case lost']);
});
