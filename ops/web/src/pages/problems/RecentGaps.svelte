<script lang="ts">
  import { untrack } from 'svelte';
  import { cameraNames } from '../../lib/camera-names.svelte';
  import { problems } from '../../lib/problems.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import Prose from '../../components/Prose.svelte';
  import { api, ok } from '../../lib/api';
  import { clock } from '../../lib/clock.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { href } from '../../lib/links';
  import { Resource } from '../../lib/resource.svelte';
  import { session } from '../../lib/session.svelte';
  import { SECOND, DAY, formatLength, formatRecent } from '../../lib/time';
  import { t } from '../../texts';

  let { site }: { site?: string } = $props();

  const ROWS = 20;
  let limit = $state(ROWS);
  const gaps = new Resource(
    () => ok(api.GET('/gaps', { params: { query: { site, min_ms: 100, from: String(clock.nowUs() - DAY) } } })),
    { everyMs: 30_000 },
  );
  // A problem that begins or ends usually opens or closes a gap.
  const troubles = $derived(problems.value?.total);
  $effect(() => {
    if (troubles !== undefined && untrack(() => gaps.value)) void gaps.reload();
  });
  const shown = $derived(fleet.sites?.filter((one) => !site || one.site === site) ?? []);
  const silentNodes = $derived([...new Set(shown.flatMap((one) => one.silent_nodes ?? []))]);
  const rows = $derived.by(() => {
    const found = gaps.value;
    if (!found) return [];
    // The list has the worst gaps first, so each incident is shown by its worst.
    return found.incidents
      .filter(({ unknown }) => !unknown)
      .map((incident) => ({ ...found.gaps[Math.min(...incident.gaps)], cameras: incident.gaps.length }));
  });
</script>

<section class="stack">
  <div class="row">
    <h2>{t.gaps.title}</h2>
    {#if !site}<button class="btn far" onclick={() => print()}>{t.common.print}</button>{/if}
    {#if !site && session.isHub}<a class="btn" href="/report">{t.report.title}</a>{/if}
  </div>
  <Loaded of={gaps}>
    {#snippet children(found)}
      {#if rows.length}
        <table class="list">
          <thead>
            <tr>
              <th>{t.gaps.where}</th><th>{t.common.when}</th><th>{t.gaps.cause}</th><th class="n">{t.bar.missing}</th>
            </tr>
          </thead>
          <tbody>
            {#each rows.slice(0, limit) as gap}
              <tr class="goes">
                <td>
                  <a class="name" href={href('/timeline', { site: gap.site, camera: gap.camera, at: gap.from_us })}>
                    {site ? '' : `${fleet.name(gap.site)}, `}{gap.cameras > 1
                      ? t.units.cameras(gap.cameras)
                      : cameraNames.of(gap.site, gap.camera)}
                  </a>
                </td>
                <td>{formatRecent(gap.from_us, found.to_us, fleet.zone(gap.site))}</td>
                <td>
                  {t.timeline.causes[gap.cause ?? ''] ?? gap.cause?.replaceAll('_', ' ') ?? t.gaps.unexplained}
                  {#if gap.detail}<small><Prose text={gap.detail} /></small>{/if}
                </td>
                <td class={['n', { bad: gap.ongoing }]} data-label={t.bar.missing}>
                  {formatLength(gap.to_us - gap.from_us)}{#if gap.ongoing}<small>{t.gaps.ongoing}</small>{/if}
                </td>
              </tr>
            {/each}
          </tbody>
        </table>
        {#if rows.length > limit}<button class="btn" onclick={() => (limit += 5 * ROWS)}>
            {t.common.showMore(rows.length - limit)}
          </button>{/if}
      {/if}
      <p class="soft small">
        {#if !rows.length && !found.shorter}{t.gaps.none(found.cameras)}{/if}
        {#if found.gaps_more}{t.common.notListed(found.gaps_more)}{/if}
        {#if found.shorter}{t.gaps.shorter(found.shorter, formatLength(found.shorter_s * SECOND))}{/if}
        {#if silentNodes.length}{t.gaps.unseen(silentNodes)}{:else if found.unknown.length}{t.gaps.unknown}{/if}
        {#if Object.keys(found.not_kept_here).length}{t.gaps.notSearched(
            Object.keys(found.not_kept_here).map((site) => fleet.name(site)),
          )}{/if}
      </p>
    {/snippet}
  </Loaded>
</section>
