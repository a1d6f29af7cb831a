<script lang="ts">
  import Dialog from '../../components/Dialog.svelte';
  import Head from '../../components/Head.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import Pager from '../../components/Pager.svelte';
  import { api, ok } from '../../lib/api';
  import { fleet } from '../../lib/fleet.svelte';
  import { Resource } from '../../lib/resource.svelte';
  import { router } from '../../lib/router.svelte';
  import { session } from '../../lib/session.svelte';
  import { t } from '../../texts';
  import DrillForm from './DrillForm.svelte';
  import DrillTable from './DrillTable.svelte';

  const cursor = $derived(router.query.get('cursor') ?? undefined);
  const list = new Resource(() => ok(api.GET('/drills', { params: { query: { cursor, limit: 50 } } })), {
    everyMs: 5000,
  });
  let isStarting = $state(false);
  const close = () => (isStarting = false);
</script>

<main id="main">
  <Loaded of={list}>
    {#snippet children({ drills, next })}
      <Head title={cursor ? t.drills.title : drills.length ? t.drills.headline(drills[0].ok) : t.drills.none}>
        <p>{t.drills.text}</p>
        {#snippet buttons()}
          {#if fleet.sites?.some(({ site }) => session.may('operate', site))}<button
              class="btn primary"
              onclick={() => (isStarting = true)}
            >
              {t.drills.run}
            </button>{/if}
        {/snippet}
      </Head>
      {#if drills.length}<DrillTable {drills} />{/if}
      <Pager {next} />
    {/snippet}
  </Loaded>
</main>

{#if isStarting}<Dialog title={t.drills.run} onclose={close}><DrillForm oncancel={close} /></Dialog>{/if}
