<script lang="ts">
  import Confirm from '../../components/Confirm.svelte';
  import Copyable from '../../components/Copyable.svelte';
  import Dialog from '../../components/Dialog.svelte';
  import Field from '../../components/Field.svelte';
  import Form from '../../components/Form.svelte';
  import Prose from '../../components/Prose.svelte';
  import { api, ok, sentence, type Schemas } from '../../lib/api';
  import { fleet } from '../../lib/fleet.svelte';
  import { session } from '../../lib/session.svelte';
  import { formatInstant } from '../../lib/time';
  import { t } from '../../texts';

  let { site, why, onchange }: { site: string; why: Schemas['SiteExplanation']; onchange: () => unknown } = $props();
  const REFUSALS_MAX = 3;
  let isAdding = $state(false);
  let name = $state('gateway-1');
  let invitation = $state.raw<Schemas['CreatedJoinToken']>();
  const mayChange = $derived(session.may('administer'));

  async function invite() {
    invitation = await ok(api.POST('/gateway-tokens', { body: { site, name: name.trim() } }));
  }

  async function revoke(name: string) {
    await ok(api.DELETE('/gateways/{site}/{name}', { params: { path: { site, name } } }));
    await onchange();
  }

  function close() {
    isAdding = false;
    invitation = undefined;
  }
</script>

{#if why.gateways.length || why.needs_gateway}
  <section class="stack">
    <div class="row">
      <h2>{t.gateways.title}</h2>
      {#if mayChange}<button class="btn quiet far" onclick={() => (isAdding = true)}>{t.gateways.add}</button>{/if}
    </div>
    {#if why.needs_gateway}<p class="soft">{t.gateways.needed}</p>{:else}
      <table class="list">
        <tbody>
          {#each why.gateways as gateway (gateway.name)}
            <tr>
              <td><b>{gateway.name}</b></td>
              <td class={{ bad: gateway.state !== 'connected' }}>{t.gateways.states[gateway.state]}</td>
              <td class="soft">
                {gateway.detail ? sentence(gateway.detail) : t.gateways.facts(gateway.line, gateway.version)}
                {#if gateway.outdated}{t.common.outdated}{/if}
                {#if gateway.uplink_full}{t.gateways.uplinkFull}{/if}
                {#each gateway.refusals.slice(-REFUSALS_MAX) as { at_us, node, detail, needs_attention }}
                  <p class={['small', { bad: needs_attention }]}>
                    {t.gateways.refused(formatInstant(at_us, fleet.zone(site)), node)}
                    {sentence(detail)}
                  </p>
                {/each}
              </td>
              {#if mayChange}
                <td class="buttons">
                  <Confirm
                    label={t.gateways.revoke}
                    title={t.gateways.revokeOf(gateway.name)}
                    text={t.gateways.revokeText}
                    run={() => revoke(gateway.name)}
                  />
                </td>
              {/if}
            </tr>
          {/each}
        </tbody>
      </table>
    {/if}
  </section>
{/if}
{#if isAdding}
  <Dialog title={t.gateways.add} onclose={close}>
    {#if invitation}
      <div class="stack">
        <p>{t.gateways.run}</p>
        <Copyable text="sudo {invitation.command}" />
        <p class="soft"><Prose text={invitation.message} /></p>
        <p class="soft">{t.join.validUntil(formatInstant(invitation.expires_us, fleet.zone(site)))}</p>
        <div class="row"><button class="btn" onclick={close}>{t.gateways.done}</button></div>
      </div>
    {:else}
      <Form label={t.join.invite} submit={invite} oncancel={close}>
        <Field label={t.gateways.name} required bind:value={name} />
      </Form>
    {/if}
  </Dialog>
{/if}
