<script lang="ts">
  import Field from '../../components/Field.svelte';
  import { clock } from '../../lib/clock.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { session } from '../../lib/session.svelte';
  import { toDay } from '../../lib/time';
  import { t } from '../../texts';
  import type { CaseDraft } from './cases';

  let { site, hint, draft = $bindable() }: { site: string; hint?: string; draft: CaseDraft } = $props();
</script>

<div class="two case">
  <Field label={t.exports.case.number} {hint} bind:value={draft.number} />
  <Field
    label={t.common.reason}
    hint={t.exports.case.reasonHint}
    autocapitalize="sentences"
    bind:value={draft.reason}
  />
</div>
{#if session.isHub && session.may('operate', site)}
  <div class="two case">
    <label class="tick"><input type="checkbox" bind:checked={draft.holds} />{t.exports.hold.place}</label>
    {#if draft.holds}
      <Field
        label={t.exports.hold.until}
        type="date"
        min={toDay(clock.nowUs(), fleet.zone(site))}
        bind:value={draft.holdDay}
      />
    {/if}
  </div>
{/if}
