import { expect, test } from 'vitest';
import { describe, fromForm, toForm, type Settings } from './settings';

const FULL: Settings = {
  hub_keep_days_max: 'unlimited',
  hub_keep_gb_max: 1.125,
  priority: 0,
  site: {
    time_zone: 'Europe/Berlin',
    footage: {
      keep_days_max: 30,
      keep_gb_max: null,
      replicate: 'scheduled',
      replicate_sub: 'never',
      motion: false,
      event_before_s: 0,
      event_after_s: 30,
      event_kinds: ['person'],
    },
    cameras: { till: { keep_days_max: 90 } },
    rate_mbit_max: 2.5,
    tier: 'none',
    windows: [],
    limits: [
      { class: 'backlog', from: '08:00', to: '20:00', rate_mbit_max: 0 },
      { class: 'fetch', from: null, to: null, percent_max: 50 },
    ],
  },
};

test('a form that is not touched changes nothing, not even what it does not show', () => {
  expect(fromForm(toForm(FULL), FULL)).toEqual(FULL);
});

test('an empty field or a missing list is left to the profiles', () => {
  const { site, priority } = fromForm(toForm({}), FULL);
  expect(priority).toBeNull();
  expect(site).toMatchObject({ windows: null, limits: null, tier: null, footage: { keep_days_max: null } });
  expect(site?.cameras).toEqual(FULL.site?.cameras);
});

test('a number that could mean two things is refused with the name of its field', () => {
  const days = (typed: string) => fromForm({ ...toForm({}), hub_keep_days_max: typed }, {}).hub_keep_days_max;
  expect([' 30 ', '2,5', '0.001', 'Unlimited'].map(days)).toEqual([30, 2.5, 0.001, 'unlimited']);
  for (const typed of ['1,000', '1.000', '-1', '30 days', '1e3'])
    expect(() => days(typed)).toThrow(/^Days kept at the hub/);
  expect(() => fromForm({ ...toForm({}), priority: '256' }, {})).toThrow(/0 to 255/);
  expect(() => fromForm({ ...toForm({}), event_after_s: '2.5' }, {})).toThrow(/0 to 600/);
});

test('settings are described in words, and zero is a value', () => {
  const form = toForm(FULL);
  expect(describe(form, 'limits')).toBe('Backlog: 0 Mbit/s, 08:00–20:00; Fetches: 50 % of the line');
  expect([describe(form, 'windows'), describe(form, 'priority'), describe(form, 'keep_gb_max')]).toEqual([
    'none',
    '0',
    '',
  ]);
});
