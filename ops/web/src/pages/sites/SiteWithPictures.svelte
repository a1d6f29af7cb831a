<script lang="ts">
  import Bar from '../../components/Bar.svelte';
  import Still from '../../components/Still.svelte';
  import { overlay } from '../../lib/bar';
  import { type Site } from '../../lib/fleet.svelte';
  import { href } from '../../lib/links';
  import { RecentFootage } from '../../lib/recent.svelte';
  import SiteRow from './SiteRow.svelte';

  let { site }: { site: Site } = $props();

  const PICTURES_MAX = 6;
  const recent = new RecentFootage(() => site.site);
  const bars = $derived(recent.value?.bars);
</script>

<tbody>
  <SiteRow {site}>
    <Bar
      spans={bars?.size ? overlay([...bars.values()]) : undefined}
      fromUs={recent.value?.fromUs ?? 0}
      toUs={recent.value?.toUs ?? 0}
    />
  </SiteRow>
  <tr class="with-stills">
    <td colspan="7">
      <div class="stills">
        {#if recent.value}
          {#each recent.value.cameras.slice(0, PICTURES_MAX) as { camera, name } (camera)}
            <a href={href('/live', { site: site.site, camera })}>
              <Still site={site.site} {camera} standby={site.state === 'on_standby' && !site.cameras.by_site}>
                <span class="caption">{name || camera}</span>
              </Still>
            </a>
          {/each}
        {:else}
          {#each { length: Math.min(site.cameras.total, PICTURES_MAX) }}<span class="picture still"></span>{/each}
        {/if}
      </div>
    </td>
  </tr>
</tbody>
