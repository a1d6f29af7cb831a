<!-- @component Pairs, the worst first, each with the cameras that it doesn't protect and what to do. -->
<script lang="ts">
  import Dialog from '../../components/Dialog.svelte';
  import Previewed from '../../components/Previewed.svelte';
  import Prose from '../../components/Prose.svelte';
  import { api, ok, sentence } from '../../lib/api';
  import { cameraNames } from '../../lib/camera-names.svelte';
  import { fleet } from '../../lib/fleet.svelte';
  import { session } from '../../lib/session.svelte';
  import { t } from '../../texts';
  import PairDialog from './PairDialog.svelte';

  import { summarize, troublesOf, type Pair } from './pairs';

  let { pairs, onchange }: { pairs: Pair[]; onchange: (message: string) => unknown } = $props();

  const SHAPES = { refused: 'offline', incomplete: 'offline', unknown: 'unknown', protected: 'plain' };
  const rank = ({ state }: Pair) => Object.keys(SHAPES).indexOf(state);
  let changing = $state<string>();
  let ending = $state.raw<Pair>();

  function close(message?: string) {
    changing = ending = undefined;
    if (message) onchange(message);
  }

  const unpair = (site: string, dry_run: boolean) =>
    ok(api.DELETE('/sites/{site}/partner', { params: { path: { site }, query: { dry_run } } })).then(summarize);
</script>

{#snippet link(site: string)}
  {#if fleet.get(site)}<a href="/sites/{site}">{fleet.name(site)}</a>{:else}{fleet.name(site)}{/if}
{/snippet}

<table class="list pairs">
  <thead>
    <tr>
      <th>{t.common.site}</th><th>{t.pairs.partner}</th><th>{t.common.state}</th><th>{t.pairs.twice}</th><td></td>
    </tr>
  </thead>
  {#each pairs.toSorted((a, b) => rank(a) - rank(b)) as pair (pair.site)}
    {const { site, partner, state, cameras } = $derived(pair)}
    <tbody>
      <tr>
        <td><b>{@render link(site)}</b></td>
        <td data-label={t.pairs.partner}>{@render link(partner)}</td>
        <td><span class="state {SHAPES[state]}">{t.pairs.states[state]}</span></td>
        <td data-label={t.pairs.twice}>
          {t.pairs.ofCameras(cameras.filter(({ state }) => state === 'protected').length, cameras.length)}
          <small>{t.pairs.copy(pair.stream === 'sub', pair.keep_days_max, pair.keep_gb_max)}</small>
        </td>
        <td class="buttons">
          {#if session.may('administer', site) && session.may('administer', partner)}
            <button class="btn quiet" aria-label={t.pairs.changeOf(fleet.name(site))} onclick={() => (changing = site)}>
              {t.pairs.change}
            </button>
            <button class="btn quiet" aria-label={t.pairs.unpairOf(fleet.name(site))} onclick={() => (ending = pair)}>
              {t.pairs.unpair}
            </button>
          {/if}
        </td>
      </tr>
      {#if state === 'refused' || pair.troubles?.length || (state !== 'protected' && !cameras.length)}
        <tr class="trouble">
          <td colspan="5">
            {sentence(pair.description)}
            {#if state === 'refused'}<p class="soft"><Prose text={t.pairs.refused(site, partner)} /></p>{/if}
          </td>
        </tr>
      {:else}
        {#each troublesOf(pair) as group (group[0].state)}
          {const cause = $derived(group[0].state)}
          <tr class="trouble">
            <td colspan="5">
              <b class={{ bad: cause === 'disconnected_at_both' }}>{t.pairs.cameraStates[cause]}:</b>
              {group.map(({ id }) => cameraNames.of(site, id)).join(', ')}
              {#each new Set(group.map(({ detail }) => detail).filter(Boolean)) as detail (detail)}
                <small>{sentence(detail)}</small>
              {/each}
              <p class="soft"><Prose text={group[0].advice ?? ''} /></p>
            </td>
          </tr>
        {/each}
      {/if}
    </tbody>
  {/each}
</table>

{#if changing}<PairDialog site={changing} {pairs} onclose={close} />{/if}
{#if ending}
  <Dialog title={t.pairs.unpairOf(fleet.name(ending.site))} onclose={() => close()}>
    <Previewed
      label={t.pairs.unpair}
      request={ending?.site}
      send={unpair}
      ondone={() => close(t.common.saved)}
      oncancel={() => close()}
    >
      {#if ending}<p>{t.pairs.unpairText(fleet.name(ending.site), fleet.name(ending.partner))}</p>{/if}
    </Previewed>
  </Dialog>
{/if}
