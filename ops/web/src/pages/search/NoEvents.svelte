<!-- @component How to get events, for somebody who has found none. -->
<script lang="ts">
  import Prose from '../../components/Prose.svelte';
  import type { Schemas } from '../../lib/api';
  import { fleet } from '../../lib/fleet.svelte';
  import { session } from '../../lib/session.svelte';
  import { t } from '../../texts';

  /** The cameras that were searched, as far as they are known. */
  let { cameras, lacksKind }: { cameras: Schemas['Camera'][]; lacksKind: boolean } = $props();

  const unwatched = $derived(
    cameras.filter(
      ({ state, streams }) => state === 'recording' && !streams.some(({ detectors }) => detectors?.length),
    ),
  );
  const site = $derived(unwatched.at(0)?.site);
</script>

<div class="panel how">
  <div class="stack">
    <h2>{t.search.howTitle}</h2>
    {#if site}<p>{t.search.unwatched(t.problems.cameras(unwatched.map(({ name, camera }) => name || camera)))}</p>{/if}
    {#if lacksKind}<p>{t.search.howKind}</p>{/if}
    {#if session.isShopkeeper}<p class="soft">{t.common.askTechnician}</p>{:else}
      {#if session.isHub}<p class="soft">{t.search.howAtHub}</p>{/if}
      <p class="soft"><Prose text={t.search.howInFile} /></p>{/if}
    {#if site && session.isHub && session.may('administer', site)}
      <a class="btn" href="/sites/{site}">{t.search.openSite(fleet.name(site))}</a>
    {/if}
  </div>
</div>
