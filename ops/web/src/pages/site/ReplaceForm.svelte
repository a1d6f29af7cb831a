<!-- @component Makes the command with which a new machine takes a site's place, and follows what becomes of it. -->
<script lang="ts">
  import Confirm from '../../components/Confirm.svelte';
  import Copyable from '../../components/Copyable.svelte';
  import Field from '../../components/Field.svelte';
  import Previewed from '../../components/Previewed.svelte';
  import Prose from '../../components/Prose.svelte';
  import { api, ok, type Schemas } from '../../lib/api';
  import { fleet } from '../../lib/fleet.svelte';
  import { Resource } from '../../lib/resource.svelte';
  import { formatInstant } from '../../lib/time';
  import { SITE_PORT, splitHosts } from '../../lib/typed';
  import { t } from '../../texts';

  let { site, onchange }: { site: string; onchange: () => unknown } = $props();

  let stolen = $state(false);
  let restore = $state(false);
  let address = $state('');
  let invitation = $state.raw<Schemas['CreatedJoinToken']>();
  const tokens = new Resource(() => ok(api.GET('/join-tokens')), { everyMs: 2000 });
  const ofSite = $derived(tokens.value?.tokens.filter(({ kind, name }) => kind === 'site' && name === site) ?? []);
  const open = $derived(ofSite.find(({ state }) => state === 'open'));
  // The token with which the old machine has joined is listed too.
  const progress = $derived(ofSite.find(({ expires_us }) => expires_us === invitation?.expires_us)?.state ?? 'open');

  function send(body: Schemas['SiteTokenRequest'], dry_run: boolean) {
    return ok(api.POST('/join-tokens', { params: { query: { dry_run } }, body }));
  }

  function ondone(created: Schemas['CreatedJoinToken']) {
    invitation = created;
    void tokens.reload();
    onchange();
  }

  async function withdraw() {
    await ok(api.DELETE('/join-tokens/{name}', { params: { path: { name: site } } }));
    await tokens.reload();
  }
</script>

{#snippet withdrawal()}
  <div>
    <Confirm label={t.join.withdraw} title={t.join.withdrawOf(site)} text={t.join.withdrawText} run={withdraw} />
  </div>
{/snippet}

{#if !invitation}
  {#if open}
    <p class="small">{t.machine.open(formatInstant(open.expires_us, fleet.zone(site)))}</p>
    {@render withdrawal()}
  {/if}
  <Previewed
    label={stolen ? t.machine.revokeAndInvite : t.machine.invite}
    request={{ site, replace: true, stolen, restore, https_names: splitHosts(address, SITE_PORT) }}
    {send}
    {ondone}
  >
    <p class="small soft">{t.machine.replaceText}</p>
    <label class="tick"><input type="checkbox" bind:checked={restore} />{t.machine.withFootage}</label>
    <label class="tick"><input type="checkbox" bind:checked={stolen} />{t.machine.stolen}</label>
    <Field label={t.join.address} hint={t.machine.addressHint} bind:value={address} />
  </Previewed>
{:else if progress === 'open'}
  <p class="small">{t.machine.run}</p>
  <Copyable text="sudo {invitation.command}" />
  <p class="small soft">
    {t.common.shownOnce}
    {t.join.validUntil(formatInstant(invitation.expires_us, fleet.zone(site)))}
    <Prose text={invitation.message} />
  </p>
  <p class="small" role="status"><b>{t.machine.waiting}</b></p>
  {@render withdrawal()}
{:else}
  <p class="small" role="status">{progress === 'used' ? t.machine.joined : t.machine.ended[progress]}</p>
{/if}
