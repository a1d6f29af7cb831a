import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { rig } from './rig';

export function percentiles(values: number[]) {
  const sorted = values.toSorted((a, b) => a - b);
  const at = (share: number) => Math.round(sorted[Math.ceil(share * sorted.length) - 1]);
  return { p50: at(0.5), p99: at(0.99), max: at(1) };
}

/** `holdfast-bench` prints this as its last line. */
export function report(figures: object) {
  writeFileSync(join(rig.dir, 'figures.json'), JSON.stringify(figures));
}
