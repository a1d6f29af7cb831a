<!-- @component The button on an enlarged picture that fetches footage from the site, and then how far `fetch` is. -->
<script lang="ts">
  import type { Schemas } from '../lib/api';
  import { FetchWatch } from '../lib/fetches.svelte';
  import { Task } from '../lib/resource.svelte';

  interface Props {
    label: string;
    title?: string;
    fetch?: Schemas['FetchProgress'];
    start: () => Promise<unknown>;
  }
  let { label, title, fetch, start }: Props = $props();

  const task = new Task();
  // A derived value, so that a moving playhead doesn't start the watch over.
  const followed = $derived(fetch);
  const watch = new FetchWatch(() => (followed ? [followed] : []));
  const error = $derived(task.error ?? watch.error);
</script>

<div class="picture-tools fetch-offer">
  {#if watch.text}<p role="status">{watch.text}</p>
  {:else}<button class="btn" {title} disabled={task.busy} onclick={() => task.run(start)}>{label}</button>{/if}
  {#if error}<p role="alert">{error.message}</p>{/if}
</div>
