<script lang="ts">
  import { fleet } from '../lib/fleet.svelte';
  import { t } from '../texts';

  const { compare } = new Intl.Collator(t.locale, { numeric: true });
  const sites = $derived(
    (fleet.sites ?? []).map(({ site }) => site).sort((a, b) => compare(fleet.name(a), fleet.name(b))),
  );
</script>

{#each sites as site (site)}<option value={site}>{fleet.name(site)}</option>{/each}
