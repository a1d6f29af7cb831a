<!-- @component The footage that a plan would delete. -->
<script lang="ts">
  import type { Schemas } from '../lib/api';
  import { cameraNames } from '../lib/camera-names.svelte';
  import { fleet } from '../lib/fleet.svelte';
  import { formatBytes } from '../lib/format';
  import { formatRange } from '../lib/time';
  import { t } from '../texts';
  import Prose from './Prose.svelte';

  interface Props {
    plan: Pick<Schemas['FleetPlan'], 'deleted_at_hub' | 'deleted_at_sites' | 'unknown' | 'fewer_hours'>;
    namesSites?: boolean;
  }
  let { plan, namesSites = false }: Props = $props();

  const ROWS = 20;
  let limit = $state(ROWS);
  const fewerHours = $derived(plan.fewer_hours ?? []);
  const unknown = $derived(plan.unknown.filter((why) => !fewerHours.includes(why)));
</script>

{#snippet doomed(title: string, footage: Schemas['DoomedFootage'][])}
  {#if footage.length}
    <div class="refusal">
      <b>{title}</b>
      <ul>
        {#each footage.slice(0, limit) as { site, camera, from_us, to_us, bytes }, index (index)}
          <li>
            {namesSites ? `${fleet.name(site)}, ` : ''}{cameraNames.of(site, camera)}:
            {formatRange(from_us, to_us, fleet.zone(site))}, {t.settings.about(formatBytes(bytes))}
          </li>
        {/each}
      </ul>
      {#if footage.length > limit}
        <button type="button" class="btn quiet" onclick={() => (limit += 10 * ROWS)}>
          {t.common.showMore(footage.length - limit)}
        </button>
      {/if}
    </div>
  {/if}
{/snippet}

{#snippet reasons(title: string, lines: string[])}
  {#if lines.length}
    <div class="refusal">
      <b>{title}</b>
      {#each lines as why, index (index)}<p><Prose text={why} /></p>{/each}
    </div>
  {/if}
{/snippet}

{@render doomed(t.settings.deletedAtHub, plan.deleted_at_hub)}
{@render doomed(t.settings.deletedAtSite, plan.deleted_at_sites)}
{@render reasons(t.settings.mayDeleteMore, unknown)}
{@render reasons(t.settings.fewerHours, fewerHours)}
