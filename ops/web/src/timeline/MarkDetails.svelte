<!-- @component What has happened in a mark. -->
<script lang="ts">
  import { keyOf, listEvents, titleOf, wordsOf } from '../events/events';
  import { Resource } from '../lib/resource.svelte';
  import { t } from '../texts';
  import type { Camera } from './coverage.svelte';

  interface Props {
    camera: Camera;
    fromUs: number;
    toUs: number;
    alarm: boolean;
  }
  let { camera, fromUs, toUs, alarm }: Props = $props();

  /** A pointer that only passes asks for nothing. */
  const REST_MS = 150;
  const LISTED_MAX = 3;

  let resting = $state.raw<{ fromUs: number; toUs: number }>();
  $effect(() => {
    const range = { fromUs, toUs: toUs + 1 };
    const timer = setTimeout(() => (resting = range), REST_MS);
    return () => clearTimeout(timer);
  });
  const page = new Resource(
    () =>
      resting &&
      listEvents({ ...resting, sites: [camera.site], cameras: [camera.camera], oldestFirst: true, limit: LISTED_MAX }),
  );
</script>

<ul class="happened">
  {#each page.value?.events ?? [] as event (keyOf(event))}
    <li><b>{titleOf(event)}</b> {wordsOf(event)}</li>
  {:else}<li><b>{alarm ? t.events.otherEvent : t.events.kinds.motion}</b></li>{/each}
  {#if page.value?.next}<li>{t.events.andMore}</li>{/if}
</ul>
