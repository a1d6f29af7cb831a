import { api, ok, sentence, type Schemas } from '../lib/api';
import { clip, isAtSite, isOtherSource, nearestFootage, spansOf, type BarSpan } from '../lib/bar';
import { DAY, formatLength, HOUR, inQuery, MINUTE, SECOND } from '../lib/time';
import { t } from '../texts';
import { isMisdated, type ClockPeriod } from './clock-notes';
import { missingIn, momentOf, shownIncidents, type Gap } from './incidents';
import { TimeRange } from './range';
import { RANGE_MAX, RangeLoader } from './range-loader.svelte';
import type { Timeline } from './timeline.svelte';

export type Camera = Schemas['Camera'];
export const nameOf = (camera: Camera) => camera.name || camera.camera;
export const causeOf = ({ cause }: Gap) => t.timeline.causes[cause ?? 'unspecified'] ?? cause;

/** What is known about one camera at one time. */
export interface Moment {
  state: BarSpan['state'] | 'recorded';
  /** The stream that has this time, if the main stream, which `state` is about, isn't here. */
  standIn?: string;
  gap?: Gap;
  /** With `missing`: the gap plays, since its footage is only stored under another time. */
  isMisdated?: boolean;
  /** With `elsewhere`, for example "on hub-1, which is down". */
  place?: string;
  /** With `card`. */
  timeErrorUs?: number | null;
}

export function describe({ state, standIn, gap, place, timeErrorUs }: Moment): string {
  if (standIn)
    return isOtherSource(state)
      ? t.timeline.inLowerQuality(t.bar[state])
      : t.timeline.standIn(t.timeline.mainStream[state]);
  if (timeErrorUs) return `${t.bar[state]}; ${t.sources.timeError(timeErrorUs)}`;
  if (place) return sentence(place).slice(0, -1);
  return gap ? t.timeline.missingFor(formatLength(gap.to_us - gap.from_us), causeOf(gap)) : t.bar[state];
}

/** The last seconds of an answer were still on their way. */
const UNSETTLED = 4 * SECOND;

const spansByCamera = (bars: Schemas['Bar'][]) => new Map(bars.map((bar) => [bar.camera, spansOf(bar)]));
const query = ({ from, to }: TimeRange) => ({ from: inQuery(from), to: inQuery(to) });

/** What was recorded and what is missing, for the cameras on the screen. */
export class Coverage {
  readonly bars = new RangeLoader((range) => this.#loadShownBars(range));
  readonly overview = new RangeLoader((range) => this.#loadBars(range, 500));
  /** The bars around the playhead. Those of a long view are too coarse to choose a stream by. */
  readonly #near = new RangeLoader(async (range) => {
    const { cameras, to_us } = await this.#askForBars(range, 5000);
    return { spans: spansByCamera(cameras), settledUs: to_us - UNSETTLED };
  });
  readonly #needsNear = $derived(
    [...(this.bars.loaded?.value.values() ?? [])].some((spans) =>
      spans.some(({ state, stream }) => !!stream || isAtSite(state)),
    ),
  );
  readonly gaps = new RangeLoader((range) => this.#loadGaps(range));
  readonly incidents = $derived(this.gaps.loaded?.value.incidents ?? []);
  /** The times in `bars` whose pictures are from another device than the camera. */
  otherDevices = $state.raw<(Schemas['OtherDevicePeriod'] & { camera: string })[]>([]);
  /** Footage around the view whose times are wrong, or may be. */
  clock = $state.raw<ClockPeriod[]>([]);
  #lastView?: TimeRange;

  constructor(
    readonly site: string,
    readonly cameras: Camera[],
  ) {}

  /** The bars come first: the other answers would compete with them for the server. */
  follow({ view, overview, at }: Timeline, nowUs: number) {
    const isResting = view === this.#lastView;
    this.#lastView = view;
    void this.bars.follow(view, nowUs);
    if (!this.bars.loaded) return;
    if (this.#needsNear) void this.#near.follow(new TimeRange(Math.round(at) - MINUTE, Math.round(at) + MINUTE), nowUs);
    if (isResting) void this.gaps.follow(view, nowUs);
    if (view.length < DAY) void this.overview.follow(overview, nowUs);
  }

  at(camera: string, at: number): Moment {
    const near = this.#needsNear && this.#near.loaded?.range.includes(at) ? this.#near.loaded.value : undefined;
    const spans = (near?.spans ?? this.bars.loaded?.value)?.get(camera) ?? [];
    // A stream that stood in until the answer was made goes on doing so.
    const settled = Math.min(at, near?.settledUs ?? at);
    const standIn = spans.find(({ stream, from_us, to_us }) => stream && from_us <= at && settled < to_us)?.stream;
    return { ...this.#ofMainStream(camera, at, spans), standIn };
  }

  /** The stream that stands in for the whole of a range. */
  standInFor(camera: string, { from, to }: TimeRange): string | undefined {
    const spans = this.bars.loaded?.value.get(camera);
    return spans?.find(({ stream, from_us, to_us }) => stream && from_us <= from && to <= to_us)?.stream;
  }

  #ofMainStream(camera: string, at: number, spans: BarSpan[]): Moment {
    const includes = (span: Gap | BarSpan) => span.from_us <= at && at < span.to_us;
    const gap = this.gaps.loaded?.value.gaps.find((gap) => gap.camera === camera && includes(gap));
    if (gap) return { state: 'missing', gap, isMisdated: isMisdated(this.clock, camera, at) };
    if (!this.bars.loaded?.range.includes(at)) return { state: 'unknown' };
    const span = spans.find(includes);
    const state = span?.state ?? 'recorded';
    if (state !== 'elsewhere') return { state, timeErrorUs: span?.time_error_us };
    const unseen = this.gaps.loaded?.value.unknown.find((gap) => gap.camera === camera && includes(gap));
    return { state, place: unseen?.detail };
  }

  /** The nearest gap in a direction, up to 31 days away. The gap that `at` is in doesn't count. */
  async findGap(at: number, direction: 1 | -1): Promise<number | undefined> {
    for (const reach of [DAY, RANGE_MAX]) {
      const { incidents } = await this.#loadGaps(new TimeRange(at, at + direction * reach));
      const others = incidents.filter(({ range }) => range.from > at || range.to < at);
      const nearest = others.at(direction > 0 ? 0 : -1);
      if (nearest) return momentOf(nearest);
    }
  }

  /** The nearest footage of a camera, up to 15 days away. */
  async findFootage(camera: string, at: number, nowUs: number): Promise<number | undefined> {
    for (const reach of [HOUR, DAY, 15 * DAY]) {
      // The last seconds are always still on their way.
      const range = new TimeRange(at - reach, Math.min(at + reach, nowUs - 3 * SECOND));
      const spans = (await this.#loadBars(range, 5000)).get(camera) ?? [];
      const nearest = nearestFootage(spans, range.from, range.to, at);
      if (nearest) return nearest;
    }
  }

  /** The cameras of which some footage in a range is still at the site. */
  keptAtSite({ from, to }: TimeRange): Camera[] {
    const spansIn = ({ camera }: Camera) => clip(this.bars.loaded?.value.get(camera) ?? [], from, to);
    return this.cameras.filter((camera) => spansIn(camera).some(({ state }) => isAtSite(state)));
  }

  async #loadShownBars(range: TimeRange) {
    const { cameras: bars } = await this.#askForBars(range, 2000);
    this.otherDevices = bars.flatMap(({ camera, other_devices = [] }) =>
      other_devices.map((period) => ({ ...period, camera })),
    );
    this.clock = bars.flatMap(({ camera, clock = [] }) => clock.map((period) => ({ ...period, camera })));
    return spansByCamera(bars);
  }

  async #loadBars(range: TimeRange, points: number) {
    return spansByCamera((await this.#askForBars(range, points)).cameras);
  }

  #askForBars(range: TimeRange, points: number) {
    const cameras = this.cameras.map(({ camera }) => `${this.site}/${camera}`).join();
    return ok(api.GET('/coverage', { params: { query: { cameras, points, other_streams: true, ...query(range) } } }));
  }

  async #loadGaps(range: TimeRange) {
    const report = await ok(api.GET('/gaps', { params: { query: { site: this.site, ...query(range) } } }));
    if (report.not_kept_here[this.site]) throw new Error(t.timeline.notSearched(report.not_kept_here[this.site]));
    const isShown = (gap: Gap) => this.cameras.some(({ camera }) => camera === gap.camera);
    return {
      gaps: report.gaps.filter(isShown),
      unknown: report.unknown.filter(isShown),
      incidents: shownIncidents(report, isShown),
      isCut: report.gaps_more > 0,
    };
  }

  /** How much of a range is missing, in words. Empty while that isn't loaded. */
  summarize(range: TimeRange): string {
    if (!this.gaps.loaded?.range.covers(range)) return '';
    const { gaps, unknown, isCut } = this.gaps.loaded.value;
    const [missing, open] = [gaps, unknown].map((list) => missingIn(list, range));
    const parts = [
      missing && t.timeline.missing(formatLength(missing)),
      open && t.timeline.unknown(formatLength(open)),
      isCut && t.timeline.cut,
    ];
    return parts.filter(Boolean).join(', ') || t.timeline.nothingMissing;
  }
}
