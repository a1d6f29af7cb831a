<!-- @component A bar that is drawn once for the loaded range. Panning only moves it, however many spans it has. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import Bar from '../components/Bar.svelte';
  import type { BarSpan } from '../lib/bar';
  import { inOwnFrame } from './frame-queue';
  import type { Amounts, Mark } from './marks';
  import Marks from './Marks.svelte';
  import type { TimeRange } from './range';

  let {
    view,
    ...latest
  }: { view: TimeRange; loaded?: TimeRange; spans?: BarSpan[]; marks?: Mark[]; amounts?: Amounts } = $props();

  /** Enlarged further, the joined spans of a coarse answer would mislead. */
  const SCALE_MAX = 16;
  const suits = (range?: TimeRange) => !!range?.overlap(view) && range.length < SCALE_MAX * view.length;

  // Redrawing all bars in one frame makes panning stutter, so those that still show something take turns.
  let drawn = $state.raw<typeof latest>({});
  const { loaded, spans, marks, amounts } = $derived(drawn);
  let next: typeof latest;
  const draw = () => (drawn = next);
  $effect.pre(() => {
    next = { loaded: latest.loaded, spans: latest.spans, marks: latest.marks, amounts: latest.amounts };
    if (untrack(() => suits(loaded))) inOwnFrame(draw);
    else draw();
  });
</script>

<div class="track">
  {#if loaded && suits(loaded)}
    <div style:width="{(loaded.length / view.length) * 100}%" style:translate="{loaded.shareOf(view.from) * -100}%">
      <Bar {spans} fromUs={loaded.from} toUs={loaded.to} />
      {#if marks?.length}<Marks {marks} {amounts} range={loaded} />{/if}
    </div>
  {/if}
</div>
