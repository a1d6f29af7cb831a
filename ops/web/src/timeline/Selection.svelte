<!-- @component What can be done with the selected range, by button or key. -->
<script lang="ts">
  import Icon from '../components/Icon.svelte';
  import Refusal from '../components/Refusal.svelte';
  import { fetchMainStream } from '../lib/fetches.svelte';
  import { isShortcut } from '../lib/keys';
  import { href } from '../lib/links';
  import { Task } from '../lib/resource.svelte';
  import { router } from '../lib/router.svelte';
  import { session } from '../lib/session.svelte';
  import { formatLength } from '../lib/time';
  import AskDialog from '../pages/approvals/AskDialog.svelte';
  import { t } from '../texts';
  import type { Coverage } from './coverage.svelte';
  import { formatRange } from './format';
  import HoldDialog from './HoldDialog.svelte';
  import type { TimeRange } from './range';

  let {
    coverage,
    range,
    zone,
    camera,
    onclear,
  }: { camera: string; coverage: Coverage; range: TimeRange; zone: string; onclear: () => void } = $props();

  const { site, cameras } = $derived(coverage);
  const mayOperate = $derived(session.isHub && session.may('operate', site));
  const mayExport = $derived(session.may('export', site));
  const exportPage = $derived(
    href('/exports/new', { site, cameras: cameras.map(({ camera }) => camera), from: range.from, to: range.to }),
  );
  const facts = $derived([formatLength(range.length), t.units.cameras(cameras.length), coverage.summarize(range)]);
  let holding = $state(false);
  let asking = $state(false);
  let done = $state.raw<{ range: TimeRange; result: string }>();
  const keptAtSite = $derived(mayOperate ? coverage.keptAtSite(range) : []);
  const fetching = new Task();

  async function fetchFromSite() {
    // All at once, so that a camera whose footage must never leave the site doesn't hold up the others.
    await Promise.all(keptAtSite.map((one) => fetchMainStream(one, range.from, range.to)));
    done = { range, result: t.timeline.fetching };
  }

  function onkeydown(event: KeyboardEvent) {
    if (!isShortcut(event)) return;
    if (event.key === 'Escape') onclear();
    else if (event.key.toLowerCase() === 'h' && mayOperate) holding = true;
    else if (event.key.toLowerCase() === 'e' && mayExport) router.go(exportPage);
    else return;
    event.preventDefault();
  }

  function onclose(result?: string) {
    holding = false;
    if (result) done = { range, result };
  }
</script>

<svelte:window {onkeydown} />

<div class="chosen">
  <span><b>{formatRange(range, zone)}</b> <span class="soft">{facts.filter(Boolean).join(' · ')}</span></span>
  <span class="small" role="status">{done?.range === range ? done.result : ''}</span>
  <span class="row far">
    {#if keptAtSite.length}
      <button class="btn" disabled={fetching.busy} onclick={() => fetching.run(fetchFromSite)}>
        {t.timeline.fetch}
      </button>
    {/if}
    {#if mayOperate}<button class="btn" onclick={() => (holding = true)}>
        <Icon name="hold" />{t.timeline.hold}
      </button>{/if}
    {#if session.isHub && session.user?.approval_required_for}<button class="btn" onclick={() => (asking = true)}>
        {t.approvals.ask}
      </button>{/if}
    {#if mayExport}<a
        class="btn"
        href={href('/exports/masked', {
          site,
          camera,
          stream: coverage.standInFor(camera, range),
          from: range.from,
          to: range.to,
        })}
      >
        {t.masking.title}
      </a>{/if}
    {#if mayExport}<a class="btn primary" href={exportPage}><Icon name="download" />{t.timeline.export}</a>{/if}
    <button class="btn quiet only" aria-label={t.timeline.clear} onclick={onclear}><Icon name="no" /></button>
  </span>
</div>
<Refusal error={fetching.error} />
{#if asking}<AskDialog
    footage={{ site, cameras: [camera], from: range.from, to: range.to }}
    onclose={() => (asking = false)}
    ondone={() => router.go('/approvals')}
  />{/if}
{#if holding}<HoldDialog {coverage} {range} {zone} {onclose} />{/if}
