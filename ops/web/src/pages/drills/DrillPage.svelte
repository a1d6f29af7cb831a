<script lang="ts">
  import Choice from '../../components/Choice.svelte';
  import Confirm from '../../components/Confirm.svelte';
  import Head from '../../components/Head.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import Prose from '../../components/Prose.svelte';
  import { api, ok, type Schemas } from '../../lib/api';
  import { fleet } from '../../lib/fleet.svelte';
  import { Resource } from '../../lib/resource.svelte';
  import { router } from '../../lib/router.svelte';
  import { session } from '../../lib/session.svelte';
  import { t } from '../../texts';
  import DrillReport from './DrillReport.svelte';
  import DrillResult from './DrillResult.svelte';
  import DrillTable from './DrillTable.svelte';

  let { id }: { id: string } = $props();

  const params = $derived({ path: { id } });
  const isOver = (drill: Schemas['DrillDetails']) =>
    !drill.running.length && !drill.measured.length && drill.ok != null;
  const found = new Resource(() => ok(api.GET('/drills/{id}', { params })), { everyMs: 1000, until: isOver });
  const reports = $derived(found.value?.reports.toSorted((a, b) => Number(a.ok) - Number(b.ok)) ?? []);
  const report = $derived(reports.find(({ site }) => site === router.query.get('site')) ?? reports.at(0));
  const site = $derived(report?.site);
  const past = new Resource(() =>
    site ? ok(api.GET('/drills', { params: { query: { site, limit: 10 } } })) : undefined,
  );
  const stop = () => ok(api.POST('/drills/{id}/stop', { params, body: {} }));
</script>

<main id="main">
  <Loaded of={found}>
    {#snippet children(drill)}
      {#if !isOver(drill)}
        <Head
          trail={[[t.drills.title, '/drills']]}
          title={drill.running.length ? t.drills.running : t.drills.comparing}
        >
          {#snippet buttons()}
            {#if drill.running.some((site) => session.may('operate', site))}<Confirm
                label={t.drills.stop}
                title={t.drills.stop}
                text={t.drills.stopText}
                run={stop}
              />{/if}
          {/snippet}
        </Head>
        <div class="waits" role="status">
          <div>
            <b>{[...new Set([...drill.running, ...drill.measured])].map((site) => fleet.name(site)).join(', ')}</b>
            <p>{t.drills.wait}</p>
          </div>
        </div>
      {:else}
        {#if reports.length > 1}
          <Choice
            label={t.drills.passedAt(reports.filter((one) => one.ok).length, reports.length)}
            bind:value={() => site, (site) => router.setQuery({ site })}
            options={reports.map((one) => [one.site, `${fleet.name(one.site)}: ${t.drills.result(one.ok)}`])}
          />
        {/if}
        {#if report}<DrillReport {report} />{:else}<Head
            trail={[[t.drills.title, '/drills']]}
            title={t.drills.result(drill.ok)}
          />{/if}
        {#each Object.entries(drill.elsewhere) as [site, remote] (site)}
          <p>
            <DrillResult passed={remote.ok} />
            {t.drills.elsewhere(fleet.name(site), remote.untold ? null : remote.node)}
          </p>
        {/each}
        {#if past.value}<section>
            <h2>{t.drills.past}</h2>
            <DrillTable drills={past.value.drills} />
          </section>{/if}
        {#if report}<p class="weak small"><Prose text={t.drills.source(id, report.node)} /></p>{/if}
      {/if}
    {/snippet}
  </Loaded>
</main>
