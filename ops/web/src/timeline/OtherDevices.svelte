<!-- @component The times in view whose pictures are from another device than the camera. -->
<script lang="ts">
  import { t } from '../texts';
  import { nameOf, type Coverage } from './coverage.svelte';
  import { formatRange } from './format';
  import { TimeRange } from './range';

  let { coverage, view, zone }: { coverage: Coverage; view: TimeRange; zone: string } = $props();

  const ROWS_MAX = 10;
  const visible = $derived(
    coverage.otherDevices.filter(({ from_us, to_us }) => from_us < view.to && view.from < to_us),
  );

  function titleOf(id: string): string {
    const camera = coverage.cameras.find(({ camera }) => camera === id);
    return camera ? nameOf(camera) : id;
  }
</script>

{#each visible.slice(0, ROWS_MAX) as { camera, from_us, to_us, found, expected }, index (index)}
  <p class="bad">
    {titleOf(camera)}, {formatRange(new TimeRange(from_us, to_us), zone)}: {t.timeline.otherDevice(found, expected)}
  </p>
{/each}
{#if visible.length > ROWS_MAX}<p class="weak small">{t.timeline.moreOtherDevices(visible.length - ROWS_MAX)}</p>{/if}
