<!-- @component What can be done with the selected range, by button or key. -->
<script lang="ts">
  import Icon from '../components/Icon.svelte';
  import { isShortcut } from '../lib/keys';
  import { href } from '../lib/links';
  import { router } from '../lib/router.svelte';
  import { session } from '../lib/session.svelte';
  import { formatLength } from '../lib/time';
  import { t } from '../texts';
  import type { Coverage } from './coverage.svelte';
  import { formatRange } from './format';
  import HoldDialog from './HoldDialog.svelte';
  import type { TimeRange } from './range';

  let { coverage, range, zone, onclear }: { coverage: Coverage; range: TimeRange; zone: string; onclear: () => void } =
    $props();

  const { site, cameras } = $derived(coverage);
  const mayHold = $derived(session.isHub && session.may('operate', site));
  const mayExport = $derived(session.may('export', site));
  const exportPage = $derived(
    href('/exports/new', { site, cameras: cameras.map(({ camera }) => camera), from: range.from, to: range.to }),
  );
  const facts = $derived([formatLength(range.length), t.units.cameras(cameras.length), coverage.summarize(range)]);
  let holding = $state(false);
  let held = $state.raw<{ range: TimeRange; result: string }>();

  function onkeydown(event: KeyboardEvent) {
    if (!isShortcut(event)) return;
    if (event.key === 'Escape') onclear();
    else if (event.key.toLowerCase() === 'h' && mayHold) holding = true;
    else if (event.key.toLowerCase() === 'e' && mayExport) router.go(exportPage);
    else return;
    event.preventDefault();
  }

  function onclose(result?: string) {
    holding = false;
    if (result) held = { range, result };
  }
</script>

<svelte:window {onkeydown} />

<div class="chosen">
  <span><b>{formatRange(range, zone)}</b> <span class="soft">{facts.filter(Boolean).join(' · ')}</span></span>
  <span class="small" role="status">{held?.range === range ? held.result : ''}</span>
  <span class="row far">
    {#if mayHold}<button class="btn" onclick={() => (holding = true)}>
        <Icon name="hold" />{t.timeline.hold}
      </button>{/if}
    {#if mayExport}<a class="btn primary" href={exportPage}><Icon name="download" />{t.timeline.export}</a>{/if}
    <button class="btn quiet only" aria-label={t.timeline.clear} onclick={onclear}><Icon name="no" /></button>
  </span>
</div>
{#if holding}<HoldDialog {coverage} {range} {zone} {onclose} />{/if}
