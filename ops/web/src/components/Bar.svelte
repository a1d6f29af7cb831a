<!-- @component The recording bar. Time that no span covers was recorded at the site. Blank until `spans` is known. -->
<script lang="ts">
  import { BAR_CLASSES, clip, simplify, type BarSpan } from '../lib/bar';
  import { t } from '../texts';

  interface Props {
    spans?: BarSpan[] | null;
    fromUs: number;
    toUs: number;
  }
  let { spans, fromUs, toUs }: Props = $props();

  const shown = $derived(clip(spans ?? [], fromUs, toUs));
  const states = $derived([...new Set(shown.map((span) => t.bar[span.state]))]);
  const label = $derived(spans ? states.join(', ') || t.bar.recorded : t.bar.unknown);
  const share = (us: number) => (us - fromUs) / (toUs - fromUs);
  const { elements, paths } = $derived(simplify(shown, share));
</script>

<span class={['bar', { loading: !spans }]} role="img" aria-label={label} style:--from={0} style:--to={1}>
  {#each elements as span}
    <i
      class={BAR_CLASSES[span.state]}
      title={t.bar[span.state]}
      style:--a={share(span.from_us)}
      style:--b={share(span.to_us)}
    ></i>
  {/each}
  {#each paths as [name, d] (name)}
    <svg data-state={name} viewBox="0 0 1 1" preserveAspectRatio="none" aria-hidden="true"><path {d} /></svg>
  {/each}
</span>
