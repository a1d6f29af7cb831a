<!-- @component The recording bar. Time that no span covers was recorded at the site. Blank until `spans` is known. -->
<script lang="ts">
  import { BAR_CLASSES, clip, type BarSpan } from '../lib/bar';
  import { t } from '../texts';

  let { spans, fromUs, toUs }: { spans?: BarSpan[] | null; fromUs: number; toUs: number } = $props();

  const shown = $derived(clip(spans ?? [], fromUs, toUs));
  const states = $derived([...new Set(shown.map((span) => t.bar[span.state]))]);
  const label = $derived(spans ? states.join(', ') || t.bar.recorded : t.bar.unknown);
  const share = (us: number) => (us - fromUs) / (toUs - fromUs);
</script>

<span class={['bar', { loading: !spans }]} role="img" aria-label={label} style:--from={0} style:--to={1}>
  {#each shown as span}
    <i
      class={BAR_CLASSES[span.state]}
      title={t.bar[span.state]}
      style:--a={share(span.from_us)}
      style:--b={share(span.to_us)}
    ></i>
  {/each}
</span>
