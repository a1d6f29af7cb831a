<script lang="ts">
  import type { ApiError } from '../lib/api';
  import OutOfSight from './OutOfSight.svelte';

  let { error }: { error?: Pick<ApiError, 'message' | 'outOfSight'> } = $props();
</script>

{#snippet message()}<p class="refusal" role="alert">{error?.message}</p>{/snippet}

{#if error?.outOfSight}
  {const { site, cameras, from_us, to_us } = $derived(error.outOfSight)}
  <OutOfSight footage={{ site, cameras, from: from_us, to: to_us, export: error.outOfSight.export }}>
    {@render message()}
  </OutOfSight>
{:else if error}{@render message()}{/if}
