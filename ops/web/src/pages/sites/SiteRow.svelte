<script lang="ts">
  import type { Snippet } from 'svelte';
  import SiteState from '../../components/SiteState.svelte';
  import { sentence } from '../../lib/api';
  import { clock } from '../../lib/clock.svelte';
  import { fleet, type Site } from '../../lib/fleet.svelte';
  import { problems } from '../../lib/problems.svelte';
  import { formatRecent } from '../../lib/time';
  import { t } from '../../texts';
  import Figures from './Figures.svelte';

  import { describeStandby } from './summary';

  /** `children` is the site's bar. */
  let { site, compact = false, children }: { site: Site; compact?: boolean; children: Snippet } = $props();

  const name = $derived(fleet.name(site.site));
  const why = $derived.by(() => {
    const worst = problems.bySite.get(site.site)?.[0];
    if (site.state === 'recording' || site.state === 'no_cameras')
      return sentence(worst?.title ?? worst?.summary ?? site.late ?? '');
    const since = site.since_us
      ? `${t.common.since(formatRecent(site.since_us, clock.nowUs(), fleet.zone(site.site)))}. `
      : '';
    return since + site.description;
  });
</script>

<tr class="goes">
  <td class="cut">
    <a class="name" href="/sites/{site.site}">{name}</a>
    <small>
      {name === site.site ? '' : `${site.site} · `}{t.units.cameras(site.cameras.total)}{site.version
        ? ` · ${site.version}`
        : ''}
    </small>
    {#if site.outdated}<small>{t.common.outdated}</small>{/if}
  </td>
  <td>
    <SiteState state={site.state} />{#if why}<p class="why">{why}</p>{/if}
  </td>
  <td class="day">{@render children()}</td>
  <Figures sites={[site]} />
  <td data-label={t.sites.standby}>
    {describeStandby(site)}{#if !compact}<small>{site.standby?.host}</small>{/if}
  </td>
</tr>
