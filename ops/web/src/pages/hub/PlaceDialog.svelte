<!-- @component Chooses the node that a site uploads to, or the one that should stand by for it. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import Choice from '../../components/Choice.svelte';
  import Dialog from '../../components/Dialog.svelte';
  import Previewed from '../../components/Previewed.svelte';
  import { api, ok, type Schemas } from '../../lib/api';
  import { fleet } from '../../lib/fleet.svelte';
  import { Resource } from '../../lib/resource.svelte';
  import { t } from '../../texts';

  interface Props {
    site: string;
    what: 'move' | 'prefer';
    choices: string[];
    ondone: (answer: { message: string }) => void;
    onclose: () => void;
  }
  let { site, what, choices, ondone, onclose }: Props = $props();

  let node = $state(untrack(() => choices[0]));
  const params = $derived({ path: { site } });
  const isMove = $derived(what === 'move');
  const why = new Resource(() => (isMove ? undefined : ok(api.GET('/sites/{site}/why', { params }))));
  const options = $derived(choices.map((name) => [name, name] as const));
  const request = $derived<Schemas['SiteRequest']>(
    isMove ? { action: 'move-vault', to: node } : { action: 'prefer', hosts: node ? [node] : [] },
  );

  function finish(answer: { message: string }) {
    ondone(answer);
    onclose();
  }
</script>

<Dialog title={(isMove ? t.hub.moveOf : t.hub.preferOf)(fleet.name(site))} {onclose}>
  <Previewed
    label={isMove ? t.hub.move : t.common.save}
    {request}
    send={(request, dry_run) => ok(api.POST('/sites/{site}/actions', { params, body: { ...request, dry_run } }))}
    ondone={finish}
    oncancel={onclose}
  >
    {#if isMove}
      <Choice label={t.hub.moveTo} {options} bind:value={node} />
    {:else}
      <Choice label={t.hub.preferred} options={[...options, ['', t.hub.noPreference]]} bind:value={node} />
      {#if why.value}<p class="soft small">{t.hub.preferredNow(why.value.known.spec.prefer)}</p>{/if}
    {/if}
  </Previewed>
</Dialog>
