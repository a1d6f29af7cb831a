<script lang="ts">
  import Head from '../../components/Head.svelte';
  import Icon from '../../components/Icon.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import Prose from '../../components/Prose.svelte';
  import { api, API, ok } from '../../lib/api';
  import { fleet } from '../../lib/fleet.svelte';
  import { formatBytes } from '../../lib/format';
  import { problems, titleOf } from '../../lib/problems.svelte';
  import { Resource } from '../../lib/resource.svelte';
  import { session } from '../../lib/session.svelte';
  import { t } from '../../texts';
  import Domains from './Domains.svelte';
  import InviteDialog from './InviteDialog.svelte';
  import KeptSites from './KeptSites.svelte';
  import NodeRow from './NodeRow.svelte';
  import { headline, spareVoters } from './nodes';
  import { isInUse } from './store';
  import Store from './Store.svelte';

  const hub = new Resource(() => ok(api.GET('/nodes')), { everyMs: 2000 });
  const store = new Resource(() => ok(api.GET('/store')), { everyMs: 3000 });
  const status = new Resource(() => ok(api.GET('/status')), { everyMs: 10_000 });
  const copies = $derived(status.value && 'single_copy' in status.value ? status.value : undefined);
  const uncounted = $derived(Object.values(copies?.sites ?? {}).filter((site) => !site.single_copy).length);
  const troubles = $derived(problems.causes.map(({ group }) => group).filter(([{ node, site }]) => node ?? !site));
  let isInviting = $state(false);
  let done = $state('');

  function ondone({ message }: { message: string }) {
    done = message;
    void hub.reload();
    void fleet.reload();
  }
</script>

{#snippet figure(label: string, bytes?: number)}
  <div>
    <dt>{label}</dt>
    <dd>
      {bytes === undefined ? t.common.unknown : formatBytes(bytes)}
      {#if uncounted && bytes !== undefined}<small>{t.hub.partly(uncounted)}</small>{/if}
    </dd>
  </div>
{/snippet}

<main id="main">
  <Loaded of={hub}>
    {#snippet children({ nodes })}
      <Head title={headline(nodes, store.value?.state)}>
        <p>{t.hub.majority(spareVoters(nodes))}</p>
        {#snippet buttons()}
          {#if session.may('administer')}
            <a class="btn" href="/alerts">{t.alerts.title}</a>
            <a class="btn" href="{API}/control/export" download="hub.json" title={t.hub.backupHint}>
              <Icon name="download" />{t.hub.backup}
            </a>
            <button class="btn primary" onclick={() => (isInviting = true)}>{t.hub.invite}</button>
          {/if}
        {/snippet}
      </Head>
      <dl class="facts">
        {@render figure(t.hub.onlyAtSites, copies?.single_copy?.at_site_bytes)}
        {@render figure(t.hub.onlyAtHub, copies?.single_copy?.at_hub_bytes)}
      </dl>
      {#if done}<p class="preview" role="status"><Prose text={done} /></p>{/if}

      <section class="stack">
        <h2 id="nodes">{t.hub.nodes}</h2>
        <table class="list nodes" aria-labelledby="nodes">
          <thead>
            <tr>
              <th>{t.hub.node}</th><th>{t.common.state}</th><th>{t.hub.role}</th><th>{t.hub.version}</th>
              <th>{t.hub.disks}</th><th class="n">{t.hub.daysLeft}</th><th class="n">{t.hub.sitesKept}</th>
              <th class="n">{t.hub.standbyRoom}</th><td></td>
            </tr>
          </thead>
          <tbody>
            {#each nodes as node (node.id)}<NodeRow {node} {nodes} isCache={isInUse(store.value)} {ondone} />{/each}
          </tbody>
        </table>
      </section>

      {#if nodes.some(({ domain }) => domain)}<Domains />{/if}

      <Loaded of={store}>{#snippet children(value)}<Store store={value} />{/snippet}</Loaded>

      {#if troubles.length}
        <section>
          <h2>{t.problems.title}</h2>
          <ul class="notices">
            {#each troubles as group, index (index)}<li>
                <a href="/problems">{titleOf(group)}</a>
                <p class="soft"><Prose text={group[0].advice} /></p>
              </li>{/each}
          </ul>
        </section>
      {/if}
      {#if fleet.sites?.length}<KeptSites {nodes} {ondone} />{/if}
    {/snippet}
  </Loaded>
</main>
{#if isInviting}<InviteDialog onclose={() => (isInviting = false)} />{/if}
