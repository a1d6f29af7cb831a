<script lang="ts">
  import { flushSync, untrack } from 'svelte';
  import Head from '../../components/Head.svelte';
  import InstantField from '../../components/InstantField.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import { API, api, ok } from '../../lib/api';
  import { clock } from '../../lib/clock.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { href } from '../../lib/links';
  import { Resource } from '../../lib/resource.svelte';
  import { router } from '../../lib/router.svelte';
  import { DAY, formatRange } from '../../lib/time';
  import { session } from '../../lib/session.svelte';
  import { t } from '../../texts';
  import ReportRow from './ReportRow.svelte';
  import { findings } from './summary';
  import Prose from '../../components/Prose.svelte';

  const ROWS = 50;
  const PERIODS = [1, 7, 30, 365];
  /** Where numbers have a decimal comma, spreadsheets expect semicolons. */
  const semicolons = (1.5).toLocaleString().includes(',') ? 'true' : undefined;

  let limit = $state(ROWS);
  const only = $derived(router.query.get('site') ?? undefined);
  const zone = $derived(fleet.zone(only));
  const chosen = $derived(['from', 'to'].map((end) => Number(router.query.get(end)) || undefined));
  const days = $derived(chosen[0] ? undefined : (PERIODS.find((one) => String(one) === router.query.get('days')) ?? 1));
  const period = $derived.by(() => {
    const to = chosen[1] ?? Math.floor(untrack(() => clock.nowUs()));
    return { from: chosen[0] ?? to - (days ?? 1) * DAY, to };
  });
  const report = new Resource(() => {
    const query = { from: String(period.from), to: String(period.to), site: only };
    return ok(api.GET('/report', { params: { query } }));
  });

  function choose(end: 'from' | 'to', us?: number) {
    if (us) router.setQuery({ ...period, [end]: us, days: undefined });
  }
</script>

<svelte:window onbeforeprint={() => flushSync(() => (limit = Infinity))} />

<main id="main" class="report">
  <div class="choices">
    <div class="set" role="group" aria-label={t.report.period}>
      {#each PERIODS as one (one)}
        <button
          class="btn"
          aria-pressed={one === days}
          onclick={() => router.setQuery({ days: one, from: undefined, to: undefined })}
        >
          {t.report.periods[one]}
        </button>
      {/each}
    </div>
    <InstantField label={t.report.from} us={period.from} {zone} onchange={(us) => choose('from', us)} />
    <InstantField label={t.report.to} us={period.to} {zone} onchange={(us) => choose('to', us)} />
    {#if only}<button class="btn" onclick={() => router.setQuery({ site: undefined })}>{t.report.allSites}</button>{/if}
  </div>
  <p class="printed-title">{t.report.printedTitle}</p>
  <Loaded of={report}>
    {#snippet children({ sites, revoked, kept_longer = [], drills_incomplete, from_us: from, to_us: to })}
      {const said = $derived(findings(sites, revoked))}
      <Head title={said[0]}>
        <p>{[...said.slice(1), drills_incomplete ? t.report.drillsIncomplete : ''].join(' ')}</p>
        <p>{formatRange(from, to, zone)}. {t.report.zone(zone)} {t.report.summed}</p>
        {#snippet buttons()}
          <button class="btn" onclick={() => print()}>{t.common.print}</button>
          <a class="btn primary" href={href(`${API}/report.csv`, { from, to, site: only, semicolons })}>
            {t.report.csv}
          </a>
        {/snippet}
      </Head>
      {#each Map.groupBy(kept_longer, ({ detail }) => detail) as [detail, places] (detail)}
        <p class="preview">
          <b>{places.map(({ site, camera }) => fleet.name(site) + (camera ? ` / ${camera}` : '')).join(', ')}:</b>
          <Prose text={t.report.keptLonger(detail)} />
        </p>
      {/each}
      {#if sites.length}
        <table class="list">
          <thead>
            <tr>
              <th>{t.common.site}</th>
              <th class="n">{t.report.recorded}</th>
              <th>{t.report.gaps}</th>
              <th>{t.report.takeovers}</th>
              <th hidden={session.isShopkeeper}>{t.report.drills}</th>
              <th class="n">{t.report.storage}</th>
            </tr>
          </thead>
          <tbody>
            {#each sites.slice(0, limit) as site (site.site)}<ReportRow {site} {from} {to} />{/each}
          </tbody>
        </table>
      {/if}
      {#if sites.length > limit}<button class="btn" onclick={() => (limit = sites.length)}>
          {t.common.showMore(sites.length - limit)}
        </button>{/if}
    {/snippet}
  </Loaded>
</main>
