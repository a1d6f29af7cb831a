import { expect, test } from 'vitest';
import { afterEdit, placeAt } from './moving';

test('moving a mask at another time adds a moment to it alone, and removing one leaves the others as they are', () => {
  const drawn = afterEdit(
    [],
    [],
    [
      [0.5, 0, 0.25, 1],
      [0, 0, 0.5, 0.5],
    ],
    30,
  );
  const shown = drawn.map((mask) => placeAt(mask, 10));
  const moved = afterEdit(drawn, shown, shown.with(0, [0, 0, 0.25, 1]), 10);
  expect([0, 20, 99].map((at) => placeAt(moved[0], at)[0])).toEqual([0, 0.25, 0.5]);
  expect(moved[1]).toBe(drawn[1]);
  expect(afterEdit(drawn, shown, shown.slice(1), 10)).toEqual([drawn[1]]);
});
