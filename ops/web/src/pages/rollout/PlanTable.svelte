<!-- @component The changes of a plan, with one row for each site or profile. -->
<script lang="ts">
  import type { Schemas } from '../../lib/api';
  import { matcher } from '../../lib/matching';
  import { t } from '../../texts';
  import { cameraActions, tally, type PlanRow } from './plan';

  let { rows, names }: { rows: PlanRow[]; names: Schemas['FleetPlan']['names'] } = $props();

  const ROWS = 10;
  let limit = $state(ROWS);
  let typed = $state('');
  const settingNames: Record<string, string | undefined> = {
    ...t.settings.names,
    ...t.cameraSettings.names,
    camera_networks: t.rollout.networks,
  };
  const titleOf = ({ site, profile }: PlanRow) => (site ? (names[site] ?? site) : t.rollout.profile(profile ?? ''));
  const shown = $derived.by(() => {
    const matches = matcher(typed);
    return rows.filter((row) => matches(`${titleOf(row)} ${row.site ?? ''}`));
  });
  const hasNetworks = $derived(rows.some(({ networks }) => networks));

  function summarize(row: PlanRow): string {
    const cameras = cameraActions(row);
    if (row.action !== 'change') return t.rollout.whole(row.action === 'add', cameras.length);
    const others = row.changes.filter(({ camera }) => !camera).length;
    return [...t.rollout.tally(...tally(cameras), 'camera'), others && t.rollout.settings(others)]
      .filter(Boolean)
      .join(', ');
  }

  function subject({ site, camera, key }: Schemas['FleetChange']): string {
    const ofCamera = camera && (names[`${site}/${camera}`] ?? camera);
    const ofKey = key?.startsWith('labels.') ? t.rollout.labelOf(key.slice('labels.'.length)) : key;
    return [ofCamera, settingNames[key ?? ''] ?? ofKey].filter(Boolean).join(', ');
  }

  function values({ action, key, before, after }: Schemas['FleetChange']): string {
    if (!key) return action === 'add' ? `${t.rollout.cameraAdded}, ${after}` : t.rollout.cameraRemoved;
    return before == null ? (after ?? '') : `${before} → ${after ?? t.settings.unset}`;
  }
</script>

{#if rows.length > ROWS}
  <div><input type="search" aria-label={t.rollout.narrow} placeholder={t.rollout.narrow} bind:value={typed} /></div>
{/if}
<table class="list plan">
  <thead>
    <tr>
      <th class="c-first">{t.common.site}</th>
      <th>{t.rollout.what}</th>
      {#if hasNetworks}<th class="c-first">{t.rollout.networks}</th>{/if}
    </tr>
  </thead>
  <tbody>
    {#each shown.slice(0, limit) as row (`${row.site} ${row.profile}`)}
      <tr>
        <td>
          <b>{titleOf(row)}</b>
          {#if row.site && row.site !== titleOf(row)}<small>{row.site}</small>{/if}
        </td>
        <td>
          <details open={row.action === 'change' && row.changes.length <= 3}>
            <summary class={{ bad: row.removes }}>
              {summarize(row)}
            </summary>
            {#each row.changes as change, index (index)}
              <p class={{ bad: change.action === 'remove' }}><b>{subject(change)}:</b> {values(change)}</p>
            {/each}
          </details>
        </td>
        {#if hasNetworks}
          <td data-label={row.networks && t.rollout.networks}>
            {#if row.networks}{values(row.networks)}{/if}
          </td>
        {/if}
      </tr>
    {:else}
      <tr><td class="soft" colspan="3">{t.common.noMatch}</td></tr>
    {/each}
  </tbody>
</table>
{#if shown.length > limit}
  <div>
    <button type="button" class="btn quiet" onclick={() => (limit += 20 * ROWS)}>
      {t.common.showMore(shown.length - limit)}
    </button>
  </div>
{/if}
