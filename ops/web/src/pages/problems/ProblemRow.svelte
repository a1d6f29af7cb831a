<script lang="ts">
  import { cameraNames } from '../../lib/camera-names.svelte';
  import { titleOf, type Problem } from '../../lib/problems.svelte';
  import Prose from '../../components/Prose.svelte';
  import { clock } from '../../lib/clock.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { session } from '../../lib/session.svelte';
  import { formatLength, formatRecent } from '../../lib/time';
  import { t } from '../../texts';
  import Silenced from './Silenced.svelte';
  import { silencedIn } from './silences';

  interface Props {
    group: Problem[];
    /** Problems that have the same cause. */
    parts: Problem[][];
    onsilence: (problems: Problem[]) => void;
    onchange: () => unknown;
  }
  let { group, parts, onsilence, onchange }: Props = $props();

  const PARTS_SHOWN = 3;
  const { site, node, kind, severity, summary, title, message, since_us, consequence, advice } = $derived(group[0]);
  const isStandby = $derived(kind === 'standby_records' || kind === 'standby_has_authority');
  const told = $derived(message === summary ? (title ?? summary) : message.replace(`${summary}: `, ''));
  const reason = $derived((isStandby && fleet.get(site ?? '')?.description) || told);
  // The server puts what a camera or the system said in brackets, after the plain reason.
  const plain = $derived(/^([^(]{20,}) \(.{40,}/.exec(reason)?.[1]);
  const announcesDestruction = $derived(kind === 'deletion_waits' || kind === 'retention_shortens');
  const isOfChannels = $derived(['alerts_failing', 'report_failing', 'alert_rules_differ'].includes(kind));
  const isCritical = $derived(
    (!isStandby && severity === 'critical') || parts.some(([part]) => part.severity === 'critical'),
  );
  // The hub silences its own findings with their cause, but not what a site reports.
  const silenceable = $derived([...group, ...parts.flat().filter(({ reported_kind }) => reported_kind)]);
  const unsilenced = $derived(silenceable.filter(({ silenced }) => !silenced && !announcesDestruction));
  const reasonOf = ({ message, summary }: Problem) => message.slice(summary.length).replace(/^: /, '');
</script>

<article class="problem">
  <div>
    <h2>
      <span class={['state', { standby: isStandby && !isCritical, loses: isCritical }]}>
        {titleOf(group)}
      </span>
    </h2>
    {#if group[0].camera}<p class="since">
        {t.problems.cameras(group.map(({ camera }) => cameraNames.of(site, camera ?? '')))}
      </p>{/if}
    {#if since_us}<p class="since">
        {t.common.since(formatRecent(since_us, clock.tickUs, fleet.zone(site)))} · {formatLength(
          clock.tickUs - since_us,
        )}
      </p>{/if}
    {#if group[0].reported_kind}<p class="since">{t.problems.reported}</p>{/if}
  </div>
  <dl>
    <dt>{t.problems.meaning}</dt>
    <dd>
      <Prose text={plain ?? reason} />
      {#if plain}<details class="soft"><summary>{t.problems.details}</summary><Prose text={reason} /></details>{/if}
    </dd>
    {#if parts.length}
      <dt class="parts">{t.problems.parts}</dt>
      {#each parts.slice(0, PARTS_SHOWN) as part (part[0].id)}
        <dd>
          {titleOf(part)}. {#if reasonOf(part[0])}<Prose text={reasonOf(part[0])} />{/if}
        </dd>
      {/each}
      {#if parts.length > PARTS_SHOWN}<dd>{t.problems.moreParts(parts.length - PARTS_SHOWN)}</dd>{/if}
    {/if}
  </dl>
  <dl>
    <dt>{t.problems.consequence}</dt>
    <dd><Prose text={consequence} /></dd>
  </dl>
  <dl>
    <dt>{t.problems.advice}</dt>
    <dd><Prose text={advice} /></dd>
  </dl>
  <div class="do">
    {#if kind === 'approval_waits' || kind === 'no_approver'}<a class="btn" href="/approvals">
        {t.approvals.title}
      </a>{/if}
    {#if site}<a class="btn" href="/sites/{site}">{t.problems.open(fleet.name(site))}</a>{/if}
    {#if (node ?? !site) && session.isHub && session.may('view')}<a class="btn" href="/hub">{t.hub.open}</a>{/if}
    {#if isOfChannels && session.may('administer')}<a class="btn" href="/alerts">{t.alerts.title}</a>{/if}
    {#if kind === 'update_stopped' && session.may('administer')}<a class="btn" href="/updates">
        {t.updates.title}
      </a>{/if}
    {#if unsilenced.length && session.isHub && session.may('operate', site ?? undefined)}
      <button class="btn quiet" onclick={() => onsilence(unsilenced)}>{t.silences.open}</button>
    {/if}
  </div>
  {#each silencedIn(silenceable) as silenced (silenced.silence.id)}
    <Silenced {silenced} site={site ?? undefined} {onchange} />
  {/each}
</article>
