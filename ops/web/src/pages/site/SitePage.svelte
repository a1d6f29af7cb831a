<script lang="ts">
  import { untrack } from 'svelte';
  import Icon from '../../components/Icon.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import Prose from '../../components/Prose.svelte';
  import SiteState from '../../components/SiteState.svelte';
  import { api, ok, sentence } from '../../lib/api';
  import { clock } from '../../lib/clock.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { formatBytes } from '../../lib/format';
  import { href } from '../../lib/links';
  import { causesOf } from '../../lib/problem-groups';
  import { problems, titleOf } from '../../lib/problems.svelte';
  import { Resource } from '../../lib/resource.svelte';
  import { session } from '../../lib/session.svelte';
  import { formatTime, formatDay, formatRecent, offsetIfNeeded } from '../../lib/time';
  import { t } from '../../texts';
  import SitePairs from '../pairs/SitePairs.svelte';
  import RecentGaps from '../problems/RecentGaps.svelte';
  import NextStep from '../rollout/NextStep.svelte';
  import Actions from './Actions.svelte';
  import Gateways from './Gateways.svelte';
  import Holds from './Holds.svelte';
  import Line from './Line.svelte';
  import Retention from './Retention.svelte';
  import Settings from './Settings.svelte';
  import SiteCameras from './SiteCameras.svelte';

  import { describeStandby, figures } from '../sites/summary';

  let { site }: { site: string } = $props();

  const STEPS_MAX = 8;
  // The frame shows this page only for a site that is listed.
  const summary = $derived(fleet.get(site)!);
  const isCopy = $derived(fleet.isCopy(site));
  const isTechnical = $derived(!session.isShopkeeper);
  const state = $derived(summary.state);
  const zone = $derived(fleet.zone(site));
  const readiness = $derived(t.updates.readiness[summary.updates ?? '']);
  const shown = $derived(figures([summary]));
  const why = new Resource(
    () => (session.isHub ? ok(api.GET('/sites/{site}/why', { params: { path: { site } } })) : undefined),
    { everyMs: 3000 },
  );
  const lastDrill = $derived(
    Object.values(why.value?.known.drilled ?? {})
      .sort((a, b) => b.begun - a.begun)
      .at(0),
  );
  const troubles = $derived(
    (session.isHub || isCopy ? causesOf(problems.bySite.get(site) ?? []) : problems.causes).map(({ group }) => group),
  );
  const others = $derived(session.isHub ? [] : fleet.options.filter(([other]) => other !== site));

  $effect(() => {
    if (state && untrack(() => why.value)) void why.reload();
  });
</script>

<main id="main">
  <div class="head">
    <div>
      <div class="trail">
        {#if session.isHub}<a href="/">{t.sites.title}</a> / {site}{:else}{isCopy
            ? t.pairs.atPartner
            : t.site.local}{/if}
      </div>
      <div class="title">
        <h1>{fleet.name(site)}</h1>
        <span role="status"><SiteState {state} /></span>
      </div>
      <p>
        {sentence(summary.description)}
        {#if summary.since_us}{t.common.since(formatRecent(summary.since_us, clock.tickUs, zone))}.{/if}
        {#if state === 'recording'}{sentence(summary.late ?? '')}{/if}
      </p>
      {#if others.length}
        <p>
          {t.pairs.others}
          {#each others as [other, name], index}{index ? ', ' : ''}<a href="/sites/{other}">{name}</a>{/each}
        </p>
      {/if}
    </div>
    <div class="row">
      <a class="btn" href={href('/live', { site })}><Icon name="live" />{t.live.title}</a>
      <a class="btn" href={href('/timeline', { site })}><Icon name="timeline" />{t.timeline.title}</a>
      {#if session.isHub && session.may('administer', site)}
        <a class="btn" href="/sites/{site}/support">{t.support.link}</a>
      {/if}
    </div>
  </div>

  <NextStep {site} />

  <dl class="facts">
    {#if !isCopy && isTechnical}
      <div>
        <dt>{t.sites.delay}</dt>
        <dd>{shown.delay}</dd>
      </div>
      <div>
        <dt>{t.sites.backlog}</dt>
        <dd>{shown.backlog}</dd>
      </div>
      <div>
        <dt>{t.sites.storage}</dt>
        <dd class={{ bad: summary.first_loss_us }}>{shown.storage}</dd>
      </div>
    {/if}
    <div>
      <dt>{t.site.stored}</dt>
      <dd>
        {formatBytes(summary.bytes)}
        {#if summary.first}<small>{t.site.storedSince(formatDay(Date.parse(summary.first) * 1000, zone))}</small>{/if}
      </dd>
    </div>
    {#if session.isHub}
      <Retention {site} />
    {/if}
    {#if session.isHub && isTechnical && !session.isGuard}
      <div>
        <dt>{t.sites.standby}</dt>
        <dd>{describeStandby(summary)} <small>{summary.standby?.host}</small></dd>
      </div>
      <div>
        <dt>{t.site.lastDrill}</dt>
        <dd>
          {#if lastDrill?.order}<a href="/drills/{lastDrill.order.id}">{t.drills.result(lastDrill.good)}</a>
            <small>{formatDay(lastDrill.begun, zone)}</small>
          {:else}{why.value ? t.common.none : t.common.unknown}{/if}
        </dd>
      </div>
    {/if}
    {#if !isCopy && isTechnical}
      <div>
        <dt>{t.common.version}</dt>
        <dd>
          {summary.version ?? t.common.unknown}
          {#if summary.outdated}<small>{t.common.outdated}</small>{/if}
        </dd>
      </div>
    {/if}
    {#if readiness && isTechnical}
      {const [how, reason] = $derived(readiness)}
      <div>
        <dt>{t.updates.title}</dt>
        <dd>
          {#if summary.updates === 'ready' && session.may('administer')}<a href="/updates">{how}</a>{:else}{how}{/if}
          <small>{reason}</small>
        </dd>
      </div>
    {/if}
  </dl>

  <div class={{ split: session.isHub }}>
    <div class="parts">
      {#if !isCopy && isTechnical}<Line {site} why={why.value} onchange={why.reload} />{/if}
      <SiteCameras {site} why={why.value} />
      {#if why.value && isTechnical}<Gateways {site} why={why.value} onchange={why.reload} />{/if}
      {#if session.isHub && isTechnical}{#key site}<SitePairs {site} />{/key}{/if}
      {#if troubles.length}
        <section>
          <h2>{t.problems.title}</h2>
          <ul class="notices">
            {#each troubles as group}<li>
                <a href="/problems">{titleOf(group)}</a>
                <p class="soft"><Prose text={group[0].advice} /></p>
              </li>{/each}
          </ul>
        </section>
      {/if}
      <RecentGaps {site} />
      {#if session.isHub && why.value}<Holds {site} />{#if isTechnical}<Settings {site} />{/if}{/if}
    </div>
    {#if session.isHub}
      <div class="acting">
        <Loaded of={why}>
          {#snippet children(explanation)}
            <Actions {site} why={explanation} onchange={why.reload} />
            {#if explanation.evidence.length && isTechnical}
              <section>
                <h2>{t.site.evidence}</h2>
                <ol class="log steps">
                  {#each explanation.evidence.slice(-STEPS_MAX) as step}
                    {const day = $derived(formatDay(step.at_us, zone))}
                    <li class={{ turn: step.is_decision }}>
                      <time>
                        {day === formatDay(clock.tickUs, zone) ? '' : day}
                        {formatTime(step.at_us, zone, 'tenths')}
                        {offsetIfNeeded(step.at_us, zone)}
                      </time>
                      <span>{sentence(step.text)}</span>
                    </li>
                  {/each}
                </ol>
              </section>
            {/if}
          {/snippet}
        </Loaded>
      </div>
    {/if}
  </div>
</main>
