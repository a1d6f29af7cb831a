import { expect, test } from 'vitest';
import { matcher } from './matching';

test.each(['Köln', 'köln süd', 'KÖLN', 'koln', 'koeln', 'Ko\u0308ln', 'sud KOELN', ' köln ', 'Ｋöｌｎ'])(
  '%j finds Köln Süd in either normal form',
  (typed) => {
    expect(['Köln Süd', 'Köln Süd'.normalize('NFD')].map(matcher(typed))).toEqual([true, true]);
    expect(['Kiel Süd', 'Bonn'].some(matcher(typed))).toBe(false);
  },
);

test.each([
  ['Köln', 'koeln-sued'],
  ['giessen', 'Gießen'],
  ['lodz', 'Łódź'],
  ['tromsoe', 'Tromsø'],
  ['aarhus', 'Århus'],
  ['istanbul', 'İstanbul'],
  ['kings', 'King’s Cross'],
  ['king’s', "King's Cross"],
  ['москва', 'Москва'],
])('%j finds %j', (typed, text) => expect(matcher(typed)(text)).toBe(true));
