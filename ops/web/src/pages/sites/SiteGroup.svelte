<!-- @component Rows of sites. With a name they are compact and can be folded. -->
<script lang="ts">
  import Bar from '../../components/Bar.svelte';
  import Icon from '../../components/Icon.svelte';
  import { stripOf } from '../../lib/bar';
  import { clock } from '../../lib/clock.svelte';
  import { type Site } from '../../lib/fleet.svelte';
  import { MINUTE, DAY } from '../../lib/time';
  import { t } from '../../texts';
  import Figures from './Figures.svelte';
  import SiteRow from './SiteRow.svelte';

  let { name, sites, open }: { name?: string; sites: Site[]; open: boolean } = $props();

  const ROWS = 50;
  let limit = $state(ROWS);
  let toggled = $state<boolean>();
  const isOpen = $derived(toggled ?? open);
  const toUs = $derived(Math.ceil(clock.tickUs / MINUTE) * MINUTE);
</script>

<tbody class={{ normal: name }}>
  {#if name}
    <tr class="group">
      <td>
        <button class="btn" aria-expanded={isOpen} onclick={() => (toggled = !isOpen)}><Icon name="on" />{name}</button>
      </td>
      <td><span class="state plain">{t.sites.recording(sites.length)}</span></td>
      <td></td>
      <Figures {sites} />
      <td></td>
    </tr>
  {/if}
  {#if isOpen}
    {#each sites.slice(0, limit) as site (site.site)}
      <SiteRow {site} compact={Boolean(name)}><Bar spans={stripOf(site, toUs)} fromUs={toUs - DAY} {toUs} /></SiteRow>
    {/each}
    {#if sites.length > limit}
      <tr>
        <td colspan="7">
          <button class="btn quiet" onclick={() => (limit += 4 * ROWS)}>
            {t.common.showMore(sites.length - limit)}
          </button>
        </td>
      </tr>
    {/if}
  {/if}
</tbody>
