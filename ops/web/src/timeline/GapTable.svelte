<script lang="ts">
  import { untrack } from 'svelte';
  import Refusal from '../components/Refusal.svelte';
  import { sentence } from '../lib/api';
  import { formatDay, formatLength } from '../lib/time';
  import { t } from '../texts';
  import { causeOf, nameOf, type Coverage } from './coverage.svelte';
  import { formatMoment, formatRange } from './format';
  import { momentOf, type Incident } from './incidents';
  import type { TimeRange } from './range';

  let {
    coverage,
    view: moving,
    zone,
    onseek,
  }: { coverage: Coverage; view: TimeRange; zone: string; onseek: (at: number) => void } = $props();

  const ROWS_MAX = 30;
  /** Nobody can read the table while the view moves, and laying it out would slow that down. */
  const REST_MS = 200;
  let view = $state.raw(untrack(() => moving));
  $effect(() => {
    const timer = setTimeout((latest: TimeRange) => (view = latest), REST_MS, moving);
    return () => clearTimeout(timer);
  });
  const visible = $derived(coverage.incidents.filter(({ range }) => range.overlap(view)));
  const longest = $derived(new Set(visible.toSorted((a, b) => b.range.length - a.range.length).slice(0, ROWS_MAX)));
  const withDay = $derived(formatDay(view.from, zone) !== formatDay(view.to, zone));

  function camerasOf({ gaps }: Incident): string {
    if (gaps.length > 1 && gaps.length === coverage.cameras.length) return t.timeline.all(gaps.length);
    return coverage.cameras
      .filter(({ camera }) => gaps.some((gap) => gap.camera === camera))
      .map(nameOf)
      .join(', ');
  }
</script>

<section aria-labelledby="missing" class="apart">
  <div class="row">
    <h2 id="missing">{t.timeline.whatIsMissing}</h2>
    <span class="weak small">{[formatRange(view, zone), coverage.summarize(view)].filter(Boolean).join(' · ')}</span>
  </div>
  <Refusal error={coverage.gaps.error} />
  {#if visible.length}
    <table class="list gaps">
      <thead>
        <tr>
          {#each t.timeline.columns as column, index}<th scope="col" class={{ n: index === 1 }}>{column}</th>{/each}
        </tr>
      </thead>
      <tbody>
        {#each visible.filter((incident) => longest.has(incident)) as incident}
          {const [gap] = $derived(incident.gaps)}
          {const loaded = $derived(coverage.gaps.loaded?.range)}
          {const length = $derived(formatLength(incident.range.length))}
          <tr class="goes">
            <td>
              <button class="name" onclick={() => onseek(momentOf(incident))}>
                {formatMoment(incident.range.from, zone, withDay)}
              </button>
            </td>
            <td class="n">
              {incident.range.from === loaded?.from || incident.range.to === loaded?.to
                ? t.timeline.atLeast(length)
                : length}
            </td>
            <td>{camerasOf(incident)}</td>
            <td>{causeOf(gap)}</td>
            <td class="soft">
              {sentence(gap.detail)}
              {gap.recorded_instead ? t.timeline.recordedInstead(gap.recorded_instead) : ''}
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
    {#if visible.length > ROWS_MAX}<p class="weak small">{t.timeline.shorterGaps(visible.length - ROWS_MAX)}</p>{/if}
  {/if}
</section>
