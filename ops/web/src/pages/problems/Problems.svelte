<script lang="ts">
  import Head from '../../components/Head.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import Refusal from '../../components/Refusal.svelte';
  import { api, ok } from '../../lib/api';
  import { fleet } from '../../lib/fleet.svelte';
  import { problems, type Problem } from '../../lib/problems.svelte';
  import { Resource } from '../../lib/resource.svelte';
  import { session } from '../../lib/session.svelte';
  import { t } from '../../texts';
  import Deletions from './Deletions.svelte';
  import ProblemRow from './ProblemRow.svelte';
  import RecentGaps from './RecentGaps.svelte';
  import SilenceDialog from './SilenceDialog.svelte';
  import Silences from './Silences.svelte';

  const ROWS = 50;
  let limit = $state(ROWS);
  const unrecorded = $derived((fleet.sites ?? []).reduce((sum, site) => sum + site.cameras.not_recorded, 0));
  const silences = new Resource(() => (session.isHub ? ok(api.GET('/silences')) : undefined), { everyMs: 10_000 });
  const deletions = new Resource(() => (session.isHub && session.may('view') ? ok(api.GET('/deletions')) : undefined), {
    everyMs: 5000,
  });
  /** What the dialog was opened for, which stays if the rows change meanwhile. */
  let silencing = $state.raw<Problem[]>();
  const onchange = () => Promise.all([problems.reload(), silences.reload(), deletions.reload()]);
</script>

<main id="main">
  <Loaded of={problems}>
    {#snippet children(list)}
      <Head title={t.problems.headline(problems.causes.length, unrecorded)}>
        <p>
          {#if !list.total && list.protected_cameras?.total}
            {t.problems.protected(list.protected_cameras.protected, list.protected_cameras.total)}
          {/if}
          {list.total ? t.problems.sorted : t.problems.allWell}
          {#if list.total > list.problems.length}{t.common.notListed(list.total - list.problems.length)}{/if}
        </p>
      </Head>
      <Deletions list={deletions.value} {onchange} />
      <div class="problems">
        {#each problems.causes.slice(0, limit) as { group, parts }}<ProblemRow
            {group}
            {parts}
            {onchange}
            onsilence={(chosen) => (silencing = chosen)}
          />{/each}
      </div>
      {#if problems.causes.length > limit}<button class="btn" onclick={() => (limit += ROWS)}>
          {t.common.showMore(problems.causes.length - limit)}
        </button>{/if}
    {/snippet}
  </Loaded>
  {#if silences.error?.status}<Refusal error={silences.error} />{/if}
  {#if silences.value?.silences.length}<Silences silences={silences.value.silences} {onchange} />{/if}
  <RecentGaps />
</main>

{#if silencing}<SilenceDialog group={silencing} {onchange} onclose={() => (silencing = undefined)} />{/if}
