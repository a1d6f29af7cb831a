<script lang="ts">
  import { type Site } from '../../lib/fleet.svelte';
  import { t } from '../../texts';

  import { figures } from './summary';

  let { sites }: { sites: Site[] } = $props();
  const shown = $derived(figures(sites));
</script>

<td class="n" data-label={t.sites.delay}>{shown.delay}</td>
<td class="n" data-label={t.sites.backlog}>{shown.backlog}</td>
<td class={['n', { bad: sites.some((site) => site.first_loss_us) }]} data-label={t.sites.storage}>{shown.storage}</td>
