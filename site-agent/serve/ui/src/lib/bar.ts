import type { Schemas } from './api';

export type BarSpan = Schemas['BarSpan'];

/** The classes of `styles/state.css`. */
export const BAR_CLASSES: Record<BarSpan['state'], string> = {
  standby: 'standby',
  at_site: 'later',
  arriving: 'later',
  unknown: 'unknown',
  expired: 'off',
  not_scheduled: 'off',
  missing: 'gap',
};

/** The parts of the spans that lie within a range. */
export function clip(spans: BarSpan[], fromUs: number, toUs: number): BarSpan[] {
  return spans
    .map((span) => ({ ...span, from_us: Math.max(span.from_us, fromUs), to_us: Math.min(span.to_us, toUs) }))
    .filter((span) => span.from_us < span.to_us);
}
