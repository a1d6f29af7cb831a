<script lang="ts">
  import { type Schemas } from '../../lib/api';
  import { fleet } from '../../lib/fleet.svelte';
  import { formatInstant } from '../../lib/time';
  import { t } from '../../texts';
  import DrillResult from './DrillResult.svelte';

  let { drills }: { drills: Schemas['DrillSummary'][] } = $props();
</script>

<table class="list past">
  <thead>
    <tr>
      <th>{t.common.when}</th><th>{t.common.site}</th><th>{t.drills.failure}</th><th>{t.common.result}</th><th>
        {t.common.who}
      </th><th class="n">{t.drills.longestGap}</th>
    </tr>
  </thead>
  <tbody>
    {#each drills as drill (drill.id)}
      {const sites = $derived(Object.keys(drill.sites))}
      <tr class="goes">
        <td>
          <a class="name" href="/drills/{drill.id}">
            {drill.begun_us ? formatInstant(drill.begun_us, fleet.zone(sites[0])) : drill.id}
          </a>
        </td>
        <td>{sites.length === 1 ? fleet.name(sites[0]) : t.units.sites(sites.length)}</td>
        <td>
          {#if drill.kind}{t.drills.kinds[drill.kind]}, {drill.shadow ? t.drills.simulated : t.drills.real}{/if}
        </td>
        <td><DrillResult passed={drill.ok} /></td>
        <td data-label={t.common.who}>{drill.by}</td>
        <td class="n" data-label={t.drills.longestGap}>{t.drills.seconds(drill.gap_ms?.max)}</td>
      </tr>
    {/each}
  </tbody>
</table>
