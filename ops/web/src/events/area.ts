// A rectangle on a camera's picture. The server compares cells of this grid, so the rectangle snaps to them.

import type { Schemas } from '../lib/api';

export const COLUMNS = 16;
export const ROWS = 9;

export interface Cell {
  column: number;
  row: number;
}

/** Counted from 0; `right` and `bottom` belong to it. */
export interface Cells {
  left: number;
  top: number;
  right: number;
  bottom: number;
}

export const MIDDLE: Cells = { left: 6, top: 3, right: 9, bottom: 5 };
/** As at the server: a rectangle that ends on a line of the grid doesn't reach the next cell. */
const ROUNDING = 1e-4;

const within = (value: number, least: number, most: number) => Math.max(least, Math.min(most, value));

/** `x` and `y` are shares of the picture, and may lie outside it. */
export function cellAt(x: number, y: number): Cell {
  return { column: within(Math.floor(x * COLUMNS), 0, COLUMNS - 1), row: within(Math.floor(y * ROWS), 0, ROWS - 1) };
}

export function between(one: Cell, other: Cell): Cells {
  return {
    left: Math.min(one.column, other.column),
    top: Math.min(one.row, other.row),
    right: Math.max(one.column, other.column),
    bottom: Math.max(one.row, other.row),
  };
}

export function moved({ left, top, right, bottom }: Cells, by: Cell): Cells {
  const [x, y] = [within(by.column, -left, COLUMNS - 1 - right), within(by.row, -top, ROWS - 1 - bottom)];
  return { left: left + x, top: top + y, right: right + x, bottom: bottom + y };
}

export function resized(cells: Cells, by: Cell): Cells {
  const right = within(cells.right + by.column, cells.left, COLUMNS - 1);
  return { ...cells, right, bottom: within(cells.bottom + by.row, cells.top, ROWS - 1) };
}

export function toArea({ left, top, right, bottom }: Cells): Schemas['Area'] {
  return { x: left / COLUMNS, y: top / ROWS, width: (right + 1 - left) / COLUMNS, height: (bottom + 1 - top) / ROWS };
}

/** `x,y,width,height` */
export function formatArea(cells: Cells): string {
  const { x, y, width, height } = toArea(cells);
  return [x, y, width, height].map((share) => Number(share.toFixed(5))).join();
}

export function readArea(text: string): Cells | undefined {
  const numbers = text.split(',').map(Number);
  const [x, y, width, height] = numbers;
  if (numbers.length !== 4 || !numbers.every(Number.isFinite) || width <= 0 || height <= 0) return undefined;
  return between(cellAt(x + ROUNDING, y + ROUNDING), cellAt(x + width - ROUNDING, y + height - ROUNDING));
}
