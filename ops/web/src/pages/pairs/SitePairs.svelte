<!-- @component The pairs to which one site belongs. -->
<script lang="ts">
  import Loaded from '../../components/Loaded.svelte';
  import { api, ok } from '../../lib/api';
  import { Resource } from '../../lib/resource.svelte';
  import { session } from '../../lib/session.svelte';
  import { t } from '../../texts';
  import { administered } from './administered';
  import PairDialog from './PairDialog.svelte';
  import PairTable from './PairTable.svelte';

  let { site }: { site: string } = $props();

  const list = new Resource(() => ok(api.GET('/pairs')), { everyMs: 5000 });
  const pairs = $derived(list.value?.pairs.filter((pair) => [pair.site, pair.partner].includes(site)) ?? []);
  const mayAdd = $derived(
    session.may('administer', site) && administered().length > 1 && !pairs.some((pair) => pair.site === site),
  );
  let isAdding = $state(false);
  let done = $state('');

  function changed(message = '') {
    [isAdding, done] = [false, message];
    void list.reload();
  }
</script>

{#if pairs.length || mayAdd}
  <section class="stack" aria-label={t.pairs.title}>
    <div class="row">
      <h2>{t.pairs.title}</h2>
      {#if mayAdd && list.value}
        <button class="btn quiet far" onclick={() => (isAdding = true)}>{t.pairs.add}</button>
      {/if}
    </div>
    {#if done}<p class="small" role="status">{done}</p>{/if}
    <Loaded of={list}>
      {#if pairs.length}<PairTable {pairs} onchange={changed} />{:else}<p class="soft">{t.pairs.withoutPartner}</p>{/if}
    </Loaded>
  </section>
{/if}
{#if isAdding}<PairDialog {site} {pairs} onclose={changed} />{/if}
