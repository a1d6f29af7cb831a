<!-- @component Why an event has no picture. -->
<script lang="ts">
  import { loadBars } from '../../lib/recent.svelte';
  import { Resource } from '../../lib/resource.svelte';
  import { SECOND } from '../../lib/time';
  import { t } from '../../texts';

  let { site, camera, atUs }: { site: string; camera: string; atUs: number } = $props();

  const bars = new Resource(() => loadBars(site, [camera], atUs - SECOND, atUs + SECOND));
  const state = $derived(bars.value?.get(camera)?.find(({ from_us, to_us }) => from_us <= atUs && atUs < to_us)?.state);
</script>

{#if state === 'at_site'}{t.search.onlyAtSite}{:else}
  {t.common.noPicture}{#if state && state !== 'standby'}<br />{t.bar[state]}{/if}
{/if}
