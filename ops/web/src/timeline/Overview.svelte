<!-- @component The day around the view, for all cameras together. -->
<script lang="ts">
  import { BAR_CLASSES, type BarSpan } from '../lib/bar';
  import { t } from '../texts';
  import type { Coverage } from './coverage.svelte';
  import { drag, shareAt } from './drag';
  import { clamp, TimeRange } from './range';
  import type { Timeline } from './timeline.svelte';
  import Track from './Track.svelte';

  let { timeline, coverage }: { timeline: Timeline; coverage: Coverage } = $props();

  let lane: HTMLElement;
  const { view, overview } = $derived(timeline);
  const loaded = $derived(coverage.overview.loaded);
  // A camera that was added or removed must not blank out the recordings of the others.
  const spans = $derived.by(() => {
    const isOff = (span: BarSpan) => BAR_CLASSES[span.state] === 'off';
    const timeOff = (spans: BarSpan[]) => spans.filter(isOff).reduce((sum, span) => sum + span.to_us - span.from_us, 0);
    const [fullest = [], ...others] = [...(loaded?.value.values() ?? [])].sort((a, b) => timeOff(a) - timeOff(b));
    return [...fullest, ...others.flat().filter((span) => !isOff(span))];
  });

  function move(event: PointerEvent) {
    const from = clamp(
      overview.timeAt(shareAt(event, lane)) - view.length / 2,
      overview.from,
      overview.to - view.length,
    );
    timeline.look(new TimeRange(from, from + view.length));
  }

  function onpointerdown(down: PointerEvent) {
    move(down);
    drag(down, move);
  }
</script>

<div class="whole">
  <span class="weak small keyboard">{t.timeline.day}</span>
  <div class="lane" role="presentation" {onpointerdown} bind:this={lane}>
    <Track view={overview} loaded={loaded?.range} {spans} />
    <div class="window" style:--a={overview.shareOf(view.from)} style:--b={overview.shareOf(view.to)}></div>
  </div>
</div>
