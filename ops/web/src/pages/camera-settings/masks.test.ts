import { expect, test } from 'vitest';
import { between, moved, resized } from './masks';

test('a mask is drawn from any corner, ends at the edge, and a click draws none', () => {
  expect(between([1.4, 0.303], [0.699, -2])).toEqual([0.7, 0, 0.3, 0.3]);
  expect(between([0.5, 0.5], [0.9, 0.505])).toBeUndefined();
});

test('a mask stays within the picture and keeps a size, also one from a file', () => {
  expect(moved([0.1, 0.1, 0.333, 0.7], [5, 5])).toEqual([0.667, 0.3, 0.333, 0.7]);
  expect(moved([0.1, 0.1, 0.2, 0.2], [-5, 0.02])).toEqual([0, 0.12, 0.2, 0.2]);
  expect(resized([0.667, 0.5, 0.1, 0.1], [5, -5])).toEqual([0.667, 0.5, 0.333, 0.02]);
  expect(resized([0.995, 0, 0.005, 1], [-1, 1])).toEqual([0.995, 0, 0.005, 1]);
});
