<script lang="ts">
  import { fleet } from './lib/fleet.svelte';
  import { router } from './lib/router.svelte';
  import { session } from './lib/session.svelte';

  void session.load();
  $effect(() => fleet.follow());
  const page = $derived(router.path === '/live' ? import('./pages/Live.svelte') : import('./pages/Timeline.svelte'));
</script>

{#if session.user && fleet.sites}
  {#await page then { default: Page }}<Page />{/await}
{/if}
