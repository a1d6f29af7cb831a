<script lang="ts">
  import Dialog from '../../components/Dialog.svelte';
  import Previewed from '../../components/Previewed.svelte';
  import { api, ok, type Schemas } from '../../lib/api';
  import { clock } from '../../lib/clock.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { formatBytes } from '../../lib/format';
  import { session } from '../../lib/session.svelte';
  import { DAY, HOUR, formatLength, formatRecent } from '../../lib/time';
  import { t } from '../../texts';
  import DrainProgress from './DrainProgress.svelte';
  import { freeStreams, takesSites, type HubNode } from './nodes';

  interface Props {
    node: HubNode;
    nodes: HubNode[];
    /** The hub has an object store. */
    isCache: boolean;
    ondone: (answer: { message: string }) => void;
  }
  let { node, nodes, isCache, ondone }: Props = $props();

  const SHAPES = { up: 'plain', down: 'dark', unknown: 'unknown' };
  const { name, report, standby } = $derived(node);
  const vault = $derived(node.role === 'full' ? report?.vault : undefined);
  const used = $derived(vault?.disks.filter((disk) => disk.in_use) ?? []);
  const daysLeft = $derived(vault?.storage?.days_left);
  const mayDrain = $derived(
    session.may('administer') &&
      (node.draining || (takesSites(node) && nodes.some((other) => other !== node && takesSites(other)))),
  );
  /** What the dialog was opened for, which stays if the node changes meanwhile. */
  let asked = $state<{ cancel: boolean }>();
  const close = () => (asked = undefined);

  const send = (request: Schemas['NodeRequest'], dry_run: boolean) =>
    ok(api.POST('/nodes', { body: { ...request, dry_run } }));
</script>

<tr>
  <td><span class="name">{name}</span><small>{node.address}</small></td>
  <td>
    {#if report?.trouble}
      <span class="state loses">{t.hub.troubledState}</span><small>{report.trouble}</small>
    {:else}
      <span class="state {SHAPES[node.state]}">{t.hub.states[node.state]}</span>
      {#if node.since_us}<small>{t.common.since(formatRecent(node.since_us, clock.tickUs, fleet.zone()))}</small>{/if}
    {/if}
    {#if node.draining}<DrainProgress {name} />{/if}
  </td>
  <td data-label={t.hub.role}>
    {t.hub.roles[node.leader ? 'leader' : node.voter ? 'voter' : 'learner']}
    {#if node.role === 'witness'}<small>{t.hub.witness}</small>{/if}
  </td>
  <td data-label={t.hub.version}>
    {report?.version ?? t.common.unknown}
    {#if report?.commit}<small><code>{report.commit}</code></small>{/if}
    {#if node.outdated}<small>{t.common.outdated}</small>{/if}
  </td>
  <td data-label={t.hub.disks}>
    {#if vault}
      {t.hub.free(formatBytes(vault.retention.free_bytes))}
      <small>{t.hub.stored(formatBytes(vault.bytes), used.length)}</small>
      {#if vault.stopped}<p class="bad">{vault.stopped}</p>{/if}
      {#each vault.disks.filter((disk) => !disk.in_use && !disk.given_up) as { dir, detail } (dir)}
        <p class="bad">{t.hub.unusedDisk(dir, detail)}</p>
      {/each}
    {:else}{t.common.unknown}{/if}
  </td>
  <td class="n" data-label={t.hub.daysLeft}>
    {#if isCache && vault}
      {#if report?.store && !report.store.failure}
        {t.hub.neverFull}<small>{t.hub.makesRoom}</small>
      {:else if report?.store?.hours_left != null}
        {formatLength(report.store.hours_left * HOUR)}<small>{t.hub.whileStoreFails}</small>
      {:else}{t.common.unknown}{/if}
    {:else if daysLeft != null}{formatLength(daysLeft * DAY)}{:else}{vault?.storage
        ? t.hub.neverFull
        : t.common.unknown}{/if}
  </td>
  <td class="n" data-label={t.hub.sitesKept}>{t.number(node.sites_kept)}</td>
  <td class="n" data-label={t.hub.standbyRoom}>
    {#if standby && node.state !== 'down'}
      {t.hub.room(freeStreams(standby), standby.capacity.streams)}
      {#if standby.at_work.streams}<small>{t.hub.atWork(standby.at_work.streams)}</small>{/if}
    {:else}{t.common.unknown}{/if}
  </td>
  <td class="buttons">
    {#if mayDrain}
      <button
        class="btn quiet"
        aria-label={node.draining ? t.hub.stopDrainOf(name) : t.hub.drainOf(name)}
        onclick={() => (asked = { cancel: node.draining })}
      >
        {node.draining ? t.hub.stopDrain : t.hub.drain}
      </button>
    {/if}
    {#if asked}
      <Dialog title={asked.cancel ? t.hub.stopDrainOf(name) : t.hub.drainOf(name)} onclose={close}>
        <Previewed
          label={asked.cancel ? t.hub.stopDrain : t.hub.drain}
          request={{ action: asked.cancel ? 'cancel-drain' : 'drain', name }}
          {send}
          oncancel={close}
          ondone={(answer) => (close(), ondone(answer))}
        >
          {#if !asked.cancel}<p>{t.hub.drainText}</p>{/if}
        </Previewed>
      </Dialog>
    {/if}
  </td>
</tr>
