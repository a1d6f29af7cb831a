<script lang="ts">
  import Head from '../../components/Head.svelte';
  import Icon from '../../components/Icon.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import { api, ok } from '../../lib/api';
  import { Resource } from '../../lib/resource.svelte';
  import { session } from '../../lib/session.svelte';
  import { t } from '../../texts';
  import PairDialog from './PairDialog.svelte';
  import PairTable from './PairTable.svelte';

  const list = new Resource(() => ok(api.GET('/pairs')), { everyMs: 3000 });
  let isAdding = $state(false);
  let done = $state('');

  function changed(message = '') {
    [isAdding, done] = [false, message];
    void list.reload();
  }
</script>

<main id="main">
  <Loaded of={list}>
    {#snippet children({ pairs })}
      <Head
        trail={[[t.sites.title, '/']]}
        title={t.pairs.headline(pairs.filter(({ state }) => state === 'protected').length, pairs.length)}
      >
        <p>{t.pairs.text}</p>
        {#snippet buttons()}
          {#if session.maySomewhere('administer')}
            <button class="btn" onclick={() => (isAdding = true)}><Icon name="plus" />{t.pairs.pairASite}</button>
          {/if}
        {/snippet}
      </Head>
      {#if done}<p class="small" role="status">{done}</p>{/if}
      {#if pairs.length}<PairTable {pairs} onchange={changed} />{/if}
      {#if isAdding}<PairDialog {pairs} onclose={changed} />{/if}
    {/snippet}
  </Loaded>
</main>
