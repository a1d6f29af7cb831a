<script lang="ts">
  import Choice from '../../components/Choice.svelte';
  import Head from '../../components/Head.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import { api, ok } from '../../lib/api';
  import { clock } from '../../lib/clock.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { Resource } from '../../lib/resource.svelte';
  import { router } from '../../lib/router.svelte';
  import { session } from '../../lib/session.svelte';
  import { formatRange, formatRecent } from '../../lib/time';
  import { watching } from '../../lib/watching.svelte';
  import { t } from '../../texts';
  import { hasFailed, isIncomplete, stateText } from './cases';
  import ExportForm from './ExportForm.svelte';

  const sites = $derived(fleet.options.filter(([site]) => session.may('export', site)));
  const site = $derived((sites.find(([site]) => site === router.query.get('site')) ?? sites.at(0))?.[0]);
  watching.bePageOf(() => site);
  const jobs = new Resource(() => ok(api.GET('/exports')), { everyMs: 5000 });
</script>

<main id="main">
  <Head title={t.exports.headline}><p>{t.exports.text}</p></Head>
  {#if site}
    {#key site}
      <ExportForm {site}>
        <Choice
          label={t.common.site}
          options={sites}
          bind:value={() => site, (site) => router.setQuery({ site, cameras: null })}
        />
      </ExportForm>
    {/key}
  {/if}

  <section class="stack">
    <h2>{t.exports.earlier}</h2>
    <Loaded of={jobs}>
      {#snippet children({ exports, nodes_down })}
        {#if exports.length}
          <table class="list">
            <thead>
              <tr>
                <th>{t.common.when}</th><th>{t.exports.footage}</th><th>{t.common.who}</th><th>
                  {t.exports.case.column}
                </th><th>{t.common.state}</th>
              </tr>
            </thead>
            <tbody>
              {#each exports.toSorted((a, b) => b.created_us - a.created_us) as job (job.id)}
                {const zone = $derived(fleet.zone(job.site))}
                <tr class="goes">
                  <td>
                    <a class="name" href="/exports/{job.id}">{formatRecent(job.created_us, clock.nowUs(), zone)}</a>
                  </td>
                  <td>
                    {fleet.name(job.site)}, {job.clips
                      ? t.clips.count(job.clips.length)
                      : t.units.cameras(job.streams.length)}, {formatRange(job.from_us, job.to_us, zone)}
                  </td>
                  <td>{job.exported_by ?? job.by}</td>
                  <td class="typed">
                    {#if job.case}<b>{job.case.number}</b><small>{job.case.reason}</small>{/if}
                  </td>
                  <td class={{ bad: hasFailed(job) || isIncomplete(job) }}>
                    {stateText(job)}
                  </td>
                </tr>
              {/each}
            </tbody>
          </table>
        {:else if !nodes_down?.length}<p class="soft">{t.common.noneYet}</p>{/if}
        {#if nodes_down?.length}<p class="soft">{t.exports.nodesDown(nodes_down)}</p>{/if}
      {/snippet}
    </Loaded>
  </section>
</main>
