<script lang="ts">
  import Prose from '../../components/Prose.svelte';
  import type { Schemas } from '../../lib/api';
  import { clock } from '../../lib/clock.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { formatRecent } from '../../lib/time';
  import { t } from '../../texts';

  interface Props {
    channel: Schemas['AlertChannel'];
    hasFailedTest?: boolean;
    ontest: () => void;
  }
  let { channel, hasFailedTest, ontest }: Props = $props();

  const { rule, purpose, severity, sites, cameras, kinds, failures, missing_at, waiting } = $derived(channel);
  const labels = $derived(Object.entries(channel.labels).map(([name, value]) => `${name} = ${value}`));
  const state = $derived(hasFailedTest || failures.length ? 'failing' : missing_at.length ? 'partly' : 'quiet');
</script>

<tr>
  <td>
    <b class="first-capital">{channel.channel}</b>
    {#if rule && !rule.startsWith(channel.channel)}<small>{t.alerts.rule(rule)}</small>{/if}
  </td>
  <td data-label={t.alerts.gets}>
    {t.alerts.purposes[purpose]}{severity ? `: ${t.alerts.severities[severity]}` : ''}
    {#if kinds.length}<small>{t.alerts.kinds(kinds.map((kind) => kind.replaceAll('_', ' ')))}</small>{/if}
    {#if sites.length}<small>{t.alerts.sites(sites.map((site) => fleet.name(site)))}</small>{/if}
    {#if labels.length}<small>{t.alerts.labels(labels)}</small>{/if}
    {#if cameras.length}<small>{t.alerts.cameras(cameras)}</small>{/if}
  </td>
  <td>
    <span class={['state', state === 'quiet' ? 'plain' : 'loses']}>{t.alerts.states[state]}</span>
    {#each failures as { message, since_us }, index (index)}
      <p>
        <Prose text={message} />
        {#if since_us}{t.common.since(formatRecent(since_us, clock.tickUs, fleet.zone()))}.{/if}
      </p>
    {/each}
    {#if hasFailedTest}<p>{t.alerts.testFailed}</p>{/if}
    {#if missing_at.length}<p>{t.alerts.missingAt(missing_at)}</p>{/if}
    {#if waiting}<small>{t.alerts.waiting(waiting)}</small>{/if}
  </td>
  <td class="buttons">
    <button class="btn" aria-label={t.alerts.testOf(rule ?? channel.channel)} onclick={ontest}>{t.alerts.test}</button>
  </td>
</tr>
