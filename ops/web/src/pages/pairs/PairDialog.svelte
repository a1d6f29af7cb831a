<!-- @component Without `site`, it first asks for one. -->
<script lang="ts">
  import Choice from '../../components/Choice.svelte';
  import Dialog from '../../components/Dialog.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { t } from '../../texts';
  import { administered } from './administered';
  import PairFields from './PairFields.svelte';
  import { settingsOf, type Pair } from './pairs';

  let { site, pairs, onclose }: { site?: string; pairs: Pair[]; onclose: (message?: string) => void } = $props();

  let picked = $state('');
  const chosen = $derived(site ?? picked);
  const pair = $derived(pairs.find((pair) => pair.site === chosen));
  const title = $derived(site ? (pair ? t.pairs.changeOf : t.pairs.pairOf)(fleet.name(site)) : t.pairs.pairASite);
</script>

<Dialog {title} onclose={() => onclose()}>
  <div class="fields">
    {#if !site}
      <Choice label={t.common.site} options={[['', t.pairs.choose], ...administered()]} bind:value={picked} />
    {/if}
    {#key chosen}
      {#if chosen}<PairFields site={chosen} present={pair && settingsOf(pair)} {onclose} />
      {:else}<div class="row"><button class="btn" onclick={() => onclose()}>{t.common.cancel}</button></div>{/if}
    {/key}
  </div>
</Dialog>
