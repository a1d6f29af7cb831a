<!-- @component Which node keeps each site and which stands by for it. -->
<script lang="ts">
  import Choice from '../../components/Choice.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { formatBytes } from '../../lib/format';
  import { session } from '../../lib/session.svelte';
  import { t } from '../../texts';
  import { takesSites, type HubNode } from './nodes';
  import PlaceDialog from './PlaceDialog.svelte';

  let { nodes, ondone }: { nodes: HubNode[]; ondone: (answer: { message: string }) => void } = $props();

  const ROWS = 20;
  let limit = $state(ROWS);
  let keeper = $state('');
  let asked = $state.raw<{ site: string; what: 'move' | 'prefer'; choices: string[] }>();
  const all = $derived(fleet.options.flatMap(([site]) => fleet.get(site) ?? []));
  const sites = $derived(all.filter((site) => !keeper || site.keeper === keeper));
  const open = $derived(nodes.filter(takesSites).map(({ name }) => name));
  const keepers = $derived(nodes.filter(({ role }) => role === 'full').map(({ name }) => name));
</script>

<section class="stack">
  <div class="row">
    <h2 id="kept">{t.sites.title}</h2>
    {#if all.length > ROWS}
      <div class="far">
        <Choice
          label={t.hub.keeper}
          options={[['', t.common.all], ...keepers.map((name) => [name, name] as const)]}
          bind:value={keeper}
        />
      </div>
    {/if}
  </div>
  <table class="list kept" aria-labelledby="kept">
    <thead>
      <tr>
        <th>{t.common.site}</th><th>{t.hub.keeper}</th><th>{t.sites.standby}</th><th class="n">{t.hub.footage}</th>
        <td></td>
      </tr>
    </thead>
    <tbody>
      {#each sites.slice(0, limit) as summary (summary.site)}
        {const site = $derived(summary.site)}
        {const others = $derived(open.filter((name) => name !== summary.keeper))}
        {const isDown = $derived(nodes.some(({ name, state }) => name === summary.keeper && state === 'down'))}
        <tr>
          <td><a class="name" href="/sites/{site}">{fleet.name(site)}</a></td>
          <td data-label={t.hub.keeper}>
            <span class={{ 'state dark': isDown }}>{summary.keeper ?? t.common.unknown}</span>
            {#if isDown}<small>{t.hub.states.down}</small>{/if}
          </td>
          <td data-label={t.sites.standby}>{summary.standby?.host ?? t.common.none}</td>
          <td class="n" data-label={t.hub.footage}>{formatBytes(summary.bytes)}</td>
          <td class="buttons">
            {#if session.may('administer') && others.length}
              <button
                class="btn quiet"
                aria-label={t.hub.moveOf(fleet.name(site))}
                onclick={() => (asked = { site, what: 'move', choices: others })}
              >
                {t.hub.move}
              </button>
            {/if}
            {#if session.may('operate', site) && keepers.length > 1}
              <button
                class="btn quiet"
                aria-label={t.hub.preferOf(fleet.name(site))}
                onclick={() => (asked = { site, what: 'prefer', choices: keepers })}
              >
                {t.hub.prefer}
              </button>
            {/if}
          </td>
        </tr>
      {/each}
    </tbody>
  </table>
  {#if sites.length > limit}
    <button class="btn" onclick={() => (limit += 5 * ROWS)}>{t.common.showMore(sites.length - limit)}</button>
  {/if}
</section>
{#if asked}<PlaceDialog {...asked} {ondone} onclose={() => (asked = undefined)} />{/if}
