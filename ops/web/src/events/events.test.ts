import { expect, test } from 'vitest';
import { readQuery } from '../pages/search/query';
import { between, cellAt, COLUMNS, formatArea, MIDDLE, moved, readArea, resized, ROWS } from './area';
import { titleOf } from './events';

test('every rectangle of cells comes back from the address, and lies within the picture', () => {
  for (let column = 0; column < COLUMNS; column++)
    for (let top = 0; top < ROWS; top++)
      for (let bottom = top; bottom < ROWS; bottom++) {
        const cells = between({ column, row: bottom }, { column: 7, row: top });
        expect(readArea(formatArea(cells))).toEqual(cells);
        const [x, y, width, height] = formatArea(cells).split(',').map(Number);
        expect(Math.max(x + width, y + height)).toBeLessThan(1.0001);
      }
  for (const text of ['', '1,2,3', 'a,0,1,1', '0,0,0,1', '0,0,1,1,1']) expect(readArea(text)).toBeUndefined();
});

test('a rectangle stops at the edges, and never turns inside out', () => {
  expect([cellAt(-3, 0.5), cellAt(1, 7)]).toEqual([
    { column: 0, row: 4 },
    { column: 15, row: 8 },
  ]);
  expect(moved(MIDDLE, { column: -20, row: 20 })).toEqual({ left: 0, top: 6, right: 3, bottom: 8 });
  expect(resized(MIDDLE, { column: -20, row: 20 })).toEqual({ left: 6, top: 3, right: 6, bottom: 8 });
});

test('a kind that a device has chosen is shown as it is', () => {
  const events = [{ kind: 'constructor' }, { kind: 'tamper', label: 'covered' }, { kind: 'person', label: 'person' }];
  expect(events.map(titleOf)).toEqual(['constructor', 'Tampering: covered', 'Person']);
});

test('an address with a broken range searches the last day', () => {
  const read = (address: string) => readQuery(new URLSearchParams(address), 1e12);
  expect(read('from=5&to=9&hours=1&site=a,b')).toMatchObject({ hours: '', fromUs: 5, toUs: 9, sites: ['a', 'b'] });
  for (const address of ['', 'from=5', 'from=x&to=9', 'hours=toString'])
    expect(read(address)).toMatchObject({ hours: '24', fromUs: 1e12 - 864e8, toUs: 1e12 });
});
