<script lang="ts">
  import Head from '../../components/Head.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { problems } from '../../lib/problems.svelte';
  import { t } from '../../texts';
  import ProblemRow from './ProblemRow.svelte';
  import RecentGaps from './RecentGaps.svelte';

  const ROWS = 50;
  let limit = $state(ROWS);
  const unrecorded = $derived((fleet.sites ?? []).reduce((sum, site) => sum + site.cameras.not_recorded, 0));
</script>

<main id="main">
  <Loaded of={problems}>
    {#snippet children(list)}
      <Head title={t.problems.headline(problems.groups.length, unrecorded)}>
        <p>
          {list.total ? t.problems.sorted : t.problems.allWell}
          {#if list.total > list.problems.length}{t.common.notListed(list.total - list.problems.length)}{/if}
        </p>
      </Head>
      <div class="problems">
        {#each problems.groups.slice(0, limit) as group}<ProblemRow {group} />{/each}
      </div>
      {#if problems.groups.length > limit}<button class="btn" onclick={() => (limit += ROWS)}>
          {t.common.showMore(problems.groups.length - limit)}
        </button>{/if}
    {/snippet}
  </Loaded>
  <RecentGaps />
</main>
