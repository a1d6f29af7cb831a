<!-- @component Events on a bar. Motion is a lighter box, and any other kind has round ends and a rim. -->
<script lang="ts">
  import { pathsOf, type Mark } from './marks';
  import type { TimeRange } from './range';

  let { marks, range }: { marks: Mark[]; range: TimeRange } = $props();
  const paths = $derived(
    pathsOf(
      marks.filter(({ from_us, to_us }) => from_us <= range.to && to_us >= range.from),
      range,
    ),
  );
</script>

{#each Object.entries(paths) as [name, d] (name)}
  {#if d}
    <svg class="marks" data-marks={name} viewBox="0 0 1 1" preserveAspectRatio="none" aria-hidden="true">
      <path class="rim" {d} /><path {d} />
    </svg>
  {/if}
{/each}
