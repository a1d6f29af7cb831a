<script lang="ts">
  import type { Schemas } from '../../lib/api';
  import { cameraNames } from '../../lib/camera-names.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { href } from '../../lib/links';
  import { DAY, SECOND, formatDate, formatInstant, formatLength } from '../../lib/time';
  import { session } from '../../lib/session.svelte';
  import { t } from '../../texts';
  import DrillResult from '../drills/DrillResult.svelte';
  import { describeAnyStream, describeShare, percent } from './summary';

  let { site, from, to }: { site: Schemas['ReportedSite']; from: number; to: number } = $props();

  const shape = $derived(
    site.missing_s ? 'loses' : site.unknown_s || !(site.recorded_s || site.out_of_service) ? 'unknown' : 'plain',
  );
  const gaps = $derived([...site.gaps, ...site.unknown]);
  const time = (us: number) => formatInstant(us, fleet.zone(site.site));
  const alone = $derived(href('/report', { site: site.site, from, to }));
  const timeline = (at: number, camera?: string) => href('/timeline', { site: site.site, camera, at });
  const cause = (name?: string | null) =>
    name ? (t.timeline.causes[name] ?? name.replaceAll('_', ' ')) : t.report.notKnown;
</script>

<tr>
  <td>
    <a class="name" href="/sites/{site.site}">{site.name ?? site.site}</a>
    <small>{t.units.cameras(site.cameras)}</small>
  </td>
  <td class="n" data-label={t.report.recorded}>
    <span class={['state', shape]}>{describeShare(site)}</span>
    {#if describeAnyStream(site)}<small>{describeAnyStream(site)}</small>{/if}
    {#if site.counted_share}<small>{t.report.counted(percent(site.counted_share))}</small>{/if}
    {#if site.recorded_s}<small>{t.report.offSite(percent((site.off_site_s ?? 0) / site.recorded_s))}</small>{/if}
  </td>
  <td data-label={t.report.gaps}>
    {#each site.causes as total (total.cause)}
      <div>{cause(total.cause)}: {formatLength(total.missing_s * SECOND)}</div>
    {/each}
    {#if site.unknown_s}<div>{t.report.notKnown}: {formatLength(site.unknown_s * SECOND)}</div>{/if}
    {#if gaps.length}
      <details>
        <summary>{t.report.when}</summary>
        {#each gaps as gap, at (at)}
          <p>
            <a href={timeline(gap.from_us, gap.cameras[0])}>{time(gap.from_us)}</a>,
            {formatLength(gap.to_us - gap.from_us)},
            {gap.cameras.length > 3
              ? t.units.cameras(gap.cameras.length)
              : gap.cameras.map((camera) => cameraNames.of(site.site, camera)).join(', ')}
            <small>
              {[cause(gap.cause), gap.detail, gap.recorded_instead && t.report.instead(gap.recorded_instead)]
                .filter(Boolean)
                .join(' · ')}
            </small>
          </p>
        {/each}
        {#if site.gaps_more + site.unknown_more}<p>
            <a href={alone}>{t.report.more(site.gaps_more + site.unknown_more)}</a>
          </p>{/if}
      </details>
    {:else}<span class="soft">{t.report.none}</span>{/if}
  </td>
  <td data-label={t.report.takeovers}>
    {#each site.takeovers as takeover (takeover.from_us)}
      <p>
        <a href={timeline(takeover.from_us)}>{time(takeover.from_us)}</a>,
        {formatLength(takeover.to_us - takeover.from_us)}
      </p>
    {:else}<span class="soft">{t.report.none}</span>{/each}
    {#if site.takeovers_more}<p><a href={alone}>{t.report.more(site.takeovers_more)}</a></p>{/if}
  </td>
  <td data-label={t.report.drills} hidden={session.isShopkeeper}>
    {#each site.drills as drill (drill.id)}
      <p><DrillResult passed={drill.ok} /> <a href="/drills/{drill.id}">{time(drill.begun_us)}</a></p>
    {:else}<span class="soft">{t.report.none}</span>{/each}
  </td>
  <td class="n" data-label={t.report.storage}>
    {typeof site.storage_days === 'number' ? formatLength(site.storage_days * DAY) : t.report.notKnown}
    {#if site.oldest_us}<small>{t.report.oldest(formatDate(site.oldest_us, fleet.zone(site.site)))}</small>{/if}
  </td>
</tr>
