<!-- @component The sites that no standby could record after a plan, by cause. -->
<script lang="ts">
  import Prose from '../../components/Prose.svelte';
  import type { Schemas } from '../../lib/api';
  import { t } from '../../texts';

  let { plan }: { plan: Schemas['FleetPlan'] } = $props();

  const ROWS = 5;
  let limit = $state(ROWS);
  const count = $derived(plan.unprotected.reduce((sum, { sites }) => sum + sites.length, 0));
</script>

{#if count}
  <div class="refusal unprotected">
    <b>{t.rollout.unprotected(count)}</b>
    {#each plan.unprotected.slice(0, limit) as { why, sites } (why)}
      <p><b>{sites.map((site) => plan.names[site] ?? site).join(', ')}:</b> <Prose text={why} /></p>
    {/each}
    {#if plan.unprotected.length > limit}
      <button type="button" class="btn quiet" onclick={() => (limit = Infinity)}>
        {t.common.showMore(plan.unprotected.length - limit)}
      </button>
    {/if}
  </div>
{/if}
