<!-- @component Who has silenced problems of a row, and the way back. -->
<script lang="ts">
  import Refusal from '../../components/Refusal.svelte';
  import { api, ok } from '../../lib/api';
  import { clock } from '../../lib/clock.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { Task } from '../../lib/resource.svelte';
  import { session } from '../../lib/session.svelte';
  import { formatRecent } from '../../lib/time';
  import { t } from '../../texts';
  import type { SilencedProblems } from './silences';

  let { silenced, site, onchange }: { silenced: SilencedProblems; site?: string; onchange: () => unknown } = $props();

  const { by, until_us, note } = $derived(silenced.silence);
  const task = new Task();

  async function undo() {
    try {
      for (const silence of silenced.ownIds) {
        await ok(api.DELETE('/silences/{silence}', { params: { path: { silence: String(silence) } } }));
      }
    } finally {
      await onchange();
    }
  }
</script>

<div class="silenced">
  <p>
    <b>
      {until_us
        ? t.silences.silencedBy(by, formatRecent(until_us, clock.tickUs, fleet.zone(site)))
        : t.silences.acknowledgedBy(by)}
    </b>
    {#if silenced.onlyCameras.length}· {t.silences.partly(silenced.onlyCameras)}{/if}
    {#if note}· {note}{/if}
  </p>
  {#if silenced.ownIds.length && session.may('operate', silenced.silence.site ?? undefined)}
    <button class="btn quiet" aria-busy={task.busy} onclick={() => task.run(undo)}>{t.silences.undo}</button>
  {/if}
  <Refusal error={task.error} />
</div>
