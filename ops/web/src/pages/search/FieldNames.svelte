<!-- @component Offers the names of the fields that the latest of the searched events have. -->
<script lang="ts">
  import { listEvents, MOTION } from '../../events/events';
  import { clock } from '../../lib/clock.svelte';
  import { Resource } from '../../lib/resource.svelte';
  import { DAY } from '../../lib/time';
  import { t } from '../../texts';
  import type { SearchQuery } from './query';

  let { query, onpick }: { query: SearchQuery; onpick: (name: string) => void } = $props();

  const EVENTS = 200;
  const NAMES_MAX = 24;
  /** They are looked for in the month up to the end of the search, so that a quiet hour has them too. */
  const LOOK_BACK = 30 * DAY;
  // A text, so that they are loaded again only if one of these differs.
  const asked = $derived(JSON.stringify([query.sites, query.cameras, query.kind, Math.ceil(query.toUs / DAY) * DAY]));
  const found = new Resource(() => {
    const [sites, cameras, kind, endUs] = JSON.parse(asked) as [string[], string[], string, number];
    const toUs = Math.min(endUs, clock.nowUs());
    return listEvents({ sites, cameras, kind, notKind: MOTION, fromUs: toUs - LOOK_BACK, toUs, limit: EVENTS });
  });
  const names = $derived(
    [...new Set(found.value?.events.flatMap(({ fields }) => Object.keys(fields ?? {})))].sort().slice(0, NAMES_MAX),
  );
</script>

{#if names.length}
  <div class="row field-names" role="group" aria-label={t.search.fieldNames}>
    {#each names as name (name)}<button type="button" class="btn quiet" onclick={() => onpick(name)}>
        {name}
      </button>{/each}
  </div>
{/if}
