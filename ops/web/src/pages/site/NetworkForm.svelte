<!-- @component Where a standby may connect to a site's cameras. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import Field from '../../components/Field.svelte';
  import Icon from '../../components/Icon.svelte';
  import Previewed from '../../components/Previewed.svelte';
  import { api, ok, type Schemas } from '../../lib/api';
  import { splitAddresses } from '../../lib/typed';
  import { t } from '../../texts';

  interface Props {
    site: string;
    view: Schemas['CameraNetworkView'];
    hasGateway: boolean;
    ondone: (answer: { message: string }) => unknown;
  }
  let { site, view, hasGateway, ondone }: Props = $props();

  let typed = $state(untrack(() => view.networks.join(', ')));
  const networks = $derived(splitAddresses(typed));
  const proposed = $derived(view.proposed.filter((range) => !networks.includes(range)));

  function send(body: Schemas['CameraNetworks'], dry_run: boolean) {
    return ok(api.PUT('/camera-networks/{site}', { params: { path: { site }, query: { dry_run } }, body }));
  }
</script>

<Previewed
  label={t.common.save}
  request={networks.join() === view.networks.join() ? undefined : { networks }}
  basis={view}
  {send}
  {ondone}
>
  <p class="small soft">
    {t.network.text}
    {#if hasGateway}{t.network.gateway}{/if}
    {#if view.configured.length}{t.network.configured(view.configured)}{/if}
  </p>
  {#if view.outside.length}<p class={['small', { bad: !hasGateway }]}>{t.network.outside(view.outside)}</p>{/if}
  <Field label={t.network.field} hint={t.network.hint} bind:value={typed} />
  {#if proposed.length}
    <div class="field">
      <div>
        <button type="button" class="btn wraps" onclick={() => (typed = [...networks, ...proposed].join(', '))}>
          <Icon name="plus" />{t.network.proposed(proposed)}
        </button>
      </div>
      <small>{t.network.proposedText}</small>
    </div>
  {/if}
</Previewed>
