<!-- @component What tills, doors and cameras have reported around the playhead. -->
<script lang="ts">
  import { keyOf, listEvents, MOTION, titleOf, wordsOf, type TypedEvent } from '../events/events';
  import { cameraNames } from '../lib/camera-names.svelte';
  import { clock } from '../lib/clock.svelte';
  import { formatClock, MINUTE } from '../lib/time';
  import { t } from '../texts';
  import type { Coverage } from './coverage.svelte';
  import { stretchOf } from './marks';
  import { TimeRange } from './range';
  import { RangeLoader } from './range-loader.svelte';

  interface Props {
    coverage: Coverage;
    at: number;
    zone: string;
    onchoose: (event: TypedEvent) => void;
  }
  let { coverage, at, zone, onchoose }: Props = $props();

  const LISTED_MAX = 6;
  const LOADED_MAX = 1000;
  const loader = new RangeLoader(({ from, to }) => {
    const cameras = coverage.cameras.map(({ camera }) => camera);
    return listEvents({
      fromUs: from,
      toUs: to,
      sites: [coverage.site],
      cameras,
      notKind: MOTION,
      oldestFirst: true,
      limit: LOADED_MAX,
    });
  });
  const listed = $derived.by(() => {
    const near = (loader.loaded?.value.events ?? []).filter(
      ({ start_us, end_us }) => start_us < at + MINUTE && end_us > at - MINUTE,
    );
    const latest = near.findLastIndex(({ start_us }) => start_us <= at);
    return near.slice(Math.max(0, latest - 2)).slice(0, LISTED_MAX);
  });

  export function follow() {
    void loader.follow(TimeRange.around(at, 2 * MINUTE).endingBy(clock.tickUs), clock.nowUs());
  }
</script>

<aside class="beside" aria-label={t.events.beside}>
  <ul>
    {#each listed as event (keyOf(event))}
      <li>
        <button aria-current={stretchOf(event).includes(at)} onclick={() => onchoose(event)}>
          <span>
            <time>{formatClock(event.start_us, zone)}</time> <b>{titleOf(event)}</b>
            {cameraNames.of(event.site, event.camera)}
          </span>
          <span class="soft">{wordsOf(event)}</span>
        </button>
      </li>
    {:else}
      {#if loader.loaded?.range.includes(at)}<li class="soft">
          {loader.loaded.value.elsewhere.length ? t.events.noneSeen : t.events.noneNear}
        </li>{/if}
    {/each}
    {#if loader.error}<li class="bad">{loader.error.message}</li>{/if}
  </ul>
</aside>
