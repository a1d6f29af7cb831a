<!-- @component Which right the user lacks for this footage, and how to get it. Without a limit it shows its children. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import { clock } from '../lib/clock.svelte';
  import { session } from '../lib/session.svelte';
  import type { Footage, Limit } from '../lib/sight';
  import { sight } from '../lib/sight.svelte';
  import { MINUTE, SECOND } from '../lib/time';
  import { t } from '../texts';

  let { footage, children }: { footage: Footage; children?: Snippet } = $props();

  /** What is asked for around a single moment. */
  const MARGIN = MINUTE;
  const limit = $derived(sight.limitOn(footage));
  /** The cameras for which an approval would help. */
  const wanted = $derived({
    ...footage,
    cameras: footage.cameras.filter(
      (camera) => (sight.limitOn({ ...footage, cameras: [camera] })?.kind ?? 'camera') !== 'camera',
    ),
  });

  function explain(limit: Limit): string {
    const verb = footage.export ? t.sight.export : t.sight.see;
    if (limit.kind === 'camera') return t.sight.camera(verb, footage.cameras.length);
    if (limit.kind === 'minutes') return t.sight.minutes(verb, limit.minutes);
    return t.sight[limit.kind === 'recordings' && footage.export ? 'exports' : limit.kind];
  }

  function ask() {
    const margin = footage.from === footage.to ? MARGIN : 0;
    const from = Math.floor((footage.from - margin) / SECOND) * SECOND;
    const to = Math.ceil(Math.min(footage.to + margin, clock.nowUs()) / SECOND) * SECOND;
    sight.asking = { ...wanted, from, to };
  }
</script>

{#if limit}
  <div class="out-of-sight" role="status">
    <span>{explain(limit)}</span>
    {#if limit.kind !== 'camera' && !session.isHub}<span>{t.sight.askAtHub}</span>
    {:else if limit.kind === 'camera' || !sight.mayAsk}<span>{t.sight.askAdministrator}</span>
    {:else if sight.isAskedFor(wanted)}<a href="/approvals">{t.sight.waits}</a>
    {:else}<button type="button" class="btn" onclick={ask}>{t.approvals.ask}</button>{/if}
  </div>
{:else}{@render children?.()}{/if}
