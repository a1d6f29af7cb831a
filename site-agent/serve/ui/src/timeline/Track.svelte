<!-- @component A bar that is drawn once for the loaded range. Panning only moves it, however many spans it has. -->
<script lang="ts">
  import Bar from '../components/Bar.svelte';
  import type { BarSpan } from '../lib/bar';
  import type { TimeRange } from './range';

  let { view, loaded, spans }: { view: TimeRange; loaded?: TimeRange; spans?: BarSpan[] } = $props();

  /** Enlarged further, the joined spans of a coarse answer would mislead. */
  const SCALE_MAX = 16;
</script>

<div class="track">
  {#if loaded?.overlap(view) && loaded.length < SCALE_MAX * view.length}
    <div style:width="{(loaded.length / view.length) * 100}%" style:translate="{loaded.shareOf(view.from) * -100}%">
      <Bar {spans} fromUs={loaded.from} toUs={loaded.to} />
    </div>
  {/if}
</div>
