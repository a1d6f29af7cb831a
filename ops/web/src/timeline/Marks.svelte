<!-- @component Events stand on top of a bar, since anything drawn into it looks like a hole in the recording. -->
<script lang="ts">
  import { pathOfAmounts, pathsOf, type Amounts, type Mark } from './marks';
  import type { TimeRange } from './range';

  let { marks, amounts, range }: { marks: Mark[]; amounts?: Amounts; range: TimeRange } = $props();
  const paths = $derived(
    pathsOf(
      marks.filter(({ from_us, to_us }) => from_us <= range.to && to_us >= range.from),
      range,
    ),
  );
</script>

{#each Object.entries({ amounts: amounts && pathOfAmounts(amounts, range), ...paths }) as [name, d] (name)}
  {#if d}
    <!-- Chromium smears round ends if the two axes are scaled differently. -->
    {const fit = $derived(name === 'alarms' ? 'xMidYMid slice' : 'none')}
    <svg class="marks" data-marks={name} viewBox="0 0 1 1" preserveAspectRatio={fit} aria-hidden="true">
      <path {d} />
    </svg>
  {/if}
{/each}
