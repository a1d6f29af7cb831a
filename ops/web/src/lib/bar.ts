import type { Schemas } from './api';
import { DAY, HOUR, MINUTE, SECOND } from './time';

export interface BarSpan {
  from_us: number;
  to_us: number;
  state: Schemas['BarState'] | Schemas['FootageSource'] | 'stand_in';
  time_error_us?: number | null;
  /** With `stand_in`: the stream that has this time. Another span says why the main stream doesn't. */
  stream?: string;
}

/** Whose footage it is, if not the site's own. */
export type OtherSource = 'standby' | Schemas['FootageSource'];

export const isOtherSource = (state?: string): state is OtherSource =>
  state === 'standby' || state === 'partner' || state === 'card';

/** Whether there is footage that can be played. */
export const isPlayable = (state: BarSpan['state'] | 'recorded') =>
  state === 'recorded' || state === 'stand_in' || isOtherSource(state);

/** Whether the footage is at the site, be it by policy or as backlog. */
export const isAtSite = (state: string) => state === 'at_site' || state === 'arriving';

/** Pictures of a standby and of a partner have the yellow frame. */
export const isFramed = (state?: string) => state === 'standby' || state === 'partner';

/** All that is drawn on a bar. What is absent comes first, so that it is found first. */
export function spansOf({
  spans,
  sources = [],
  stand_ins = [],
}: Pick<Schemas['Bar'], 'spans' | 'sources' | 'stand_ins'>): BarSpan[] {
  const marked = sources.map(({ source, ...period }) => ({ ...period, state: source }));
  const standIns = stand_ins.map((period) => ({ ...period, state: 'stand_in' as const }));
  const isStandby = (span: BarSpan) => span.state === 'standby';
  return [...spans.filter((span) => !isStandby(span)), ...marked, ...spans.filter(isStandby), ...standIns];
}

/** The classes of `styles/state.css`. */
export const BAR_CLASSES: Record<BarSpan['state'], string> = {
  standby: 'standby',
  partner: 'partner',
  card: 'card',
  stand_in: 'stand-in',
  locked: 'elsewhere',
  at_site: 'later',
  arriving: 'later',
  unknown: 'unknown',
  elsewhere: 'elsewhere',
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

/** The time nearest to `at`, within a range, at which footage can be played. What is absent must be in order. */
export function nearestFootage(spans: BarSpan[], fromUs: number, toUs: number, at: number): number | undefined {
  const absent = clip(spans, fromUs, toUs).filter(({ state }) => !isPlayable(state));
  const ends = [...absent.map((span) => span.from_us), toUs];
  const own = [fromUs, ...absent.map((span) => span.to_us)].map((from_us, index) => ({ from_us, to_us: ends[index] }));
  const standIns = clip(spans, fromUs, toUs).filter(({ stream }) => stream);
  const candidates = [...own, ...standIns].flatMap(({ from_us: start, to_us: end }) => {
    // A moment inside, since the very edge has no picture.
    const margin = Math.min(SECOND / 2, (end - start) / 2);
    return margin > 0 ? [Math.min(Math.max(at, start + margin), end - margin)] : [];
  });
  return candidates.sort((a, b) => Math.abs(a - at) - Math.abs(b - at)).at(0);
}

/** An element for each of a month's gaps would take several frames to draw. */
const ELEMENTS_MAX = 24;
/** As a share of the bar: too narrow to show a pattern. */
const NARROW = 0.004;

/** In a crowded bar, the narrow spans of each class become one SVG path in a square of size 1. */
export function simplify(spans: BarSpan[], share: (us: number) => number) {
  const elements: BarSpan[] = [];
  const paths = new Map<string, string>();
  for (const span of spans) {
    const [from, to, name] = [share(span.from_us), share(span.to_us), BAR_CLASSES[span.state]];
    if (spans.length <= ELEMENTS_MAX || to - from > NARROW) elements.push(span);
    else paths.set(name, `${paths.get(name) ?? ''}M${((from + to) / 2).toFixed(5)} 0v1`);
  }
  return { elements, paths };
}

const SEVERITY: BarSpan['state'][] = [
  'expired',
  'not_scheduled',
  'standby',
  'partner',
  'card',
  'locked',
  'at_site',
  'arriving',
  'unknown',
  'elsewhere',
  'missing',
  'stand_in',
];

/** The bars of several cameras as one. The worst spans come last, so they are drawn on top. */
export function overlay(bars: BarSpan[][]): BarSpan[] {
  const isOff = (span: BarSpan) => BAR_CLASSES[span.state] === 'off';
  // A camera that was added later must not hide what the others recorded.
  const allOff = bars
    .map((spans) => spans.filter(isOff))
    .reduce(
      (common, spans) => common.flatMap((span) => clip(spans, span.from_us, span.to_us)),
      bars[0]?.filter(isOff) ?? [],
    );
  const others = bars.flat().filter((span) => !isOff(span));
  return [...allOff, ...others].sort((a, b) => SEVERITY.indexOf(a.state) - SEVERITY.indexOf(b.state));
}

/** How far an overview looks back: a day, or less in a new installation, whose footage would be a sliver of it. */
export function windowFor(cameras: { first?: string | null }[], nowUs: number): number {
  const ages = cameras.map(({ first }) => (first ? nowUs - Date.parse(first) * 1000 : 0));
  const age = Math.max(MINUTE, ...ages);
  const step = age < HOUR ? MINUTE : HOUR;
  return Math.min(DAY, Math.ceil(age / step) * step);
}

const PRESENT: Record<Schemas['SiteState'], BarSpan['state'] | undefined> = {
  footage_missing: 'missing',
  dark: 'unknown',
  unknown: 'unknown',
  on_standby: 'standby',
  recording_offline: 'arriving',
  no_cameras: 'not_scheduled',
  recording: undefined,
};

/** The server's strip may be minutes old, so the present state is laid over its end. */
export function stripOf(
  site: Pick<Schemas['SiteSummary'], 'strip' | 'state' | 'since_us'>,
  nowUs: number,
): BarSpan[] | undefined {
  const state = PRESENT[site.state];
  if (!site.strip || !state) return site.strip ?? undefined;
  return [...site.strip, { state, from_us: Math.max(site.since_us ?? 0, nowUs - 5 * MINUTE), to_us: nowUs }];
}
