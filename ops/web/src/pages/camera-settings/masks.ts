// Masks for motion detection. What is drawn snaps to hundredths of the picture, which keeps files readable.

/** `[x, y, width, height]`, in shares of the picture from its top left corner. */
export type Mask = number[];
export type Point = [x: number, y: number];

/** As many as the hub sends to a site. */
export const MASKS_MAX = 16;
export const MIDDLE: Mask = [0.4, 0.4, 0.2, 0.2];
/** A smaller one is a click, and couldn't be grasped. */
const SIZE_MIN = 0.02;

const snap = (share: number) => Math.round(share * 100) / 100;
const within = (value: number, least: number, most: number) => Math.min(most, Math.max(least, value));
/** What is left of the picture, without the error of the subtraction. */
const rest = (share: number) => Number((1 - share).toFixed(6));

/** The points may lie outside the picture. */
export function between(one: Point, other: Point): Mask | undefined {
  const [[left, right], [top, bottom]] = [0, 1].map((axis) =>
    [one[axis], other[axis]].map((share) => snap(within(share, 0, 1))).sort((a, b) => a - b),
  );
  const [width, height] = [snap(right - left), snap(bottom - top)];
  return Math.min(width, height) < SIZE_MIN ? undefined : [left, top, width, height];
}

export function moved([x, y, width, height]: Mask, [right, down]: Point): Mask {
  return [within(snap(x + right), 0, rest(width)), within(snap(y + down), 0, rest(height)), width, height];
}

export function resized([x, y, width, height]: Mask, [right, down]: Point): Mask {
  return [x, y, within(snap(width + right), SIZE_MIN, rest(x)), within(snap(height + down), SIZE_MIN, rest(y))];
}
