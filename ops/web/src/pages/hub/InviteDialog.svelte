<script lang="ts">
  import Copyable from '../../components/Copyable.svelte';
  import Dialog from '../../components/Dialog.svelte';
  import Field from '../../components/Field.svelte';
  import Form from '../../components/Form.svelte';
  import Prose from '../../components/Prose.svelte';
  import { api, ok, type Schemas } from '../../lib/api';
  import { fleet } from '../../lib/fleet.svelte';
  import { formatInstant } from '../../lib/time';
  import { t } from '../../texts';

  let { onclose }: { onclose: () => void } = $props();
  let name = $state('');
  let address = $state('');
  let witness = $state(false);
  let invitation = $state.raw<Schemas['CreatedJoinToken']>();

  async function submit() {
    invitation = await ok(api.POST('/node-tokens', { body: { name: name.trim(), address: address.trim(), witness } }));
  }
</script>

<Dialog title={t.hub.invite} {onclose}>
  {#if invitation}
    <div class="stack">
      <p role="status">{t.hub.run(invitation.name)}</p>
      <Copyable text="sudo {invitation.command}" />
      <p class="soft small">
        {t.join.validUntil(formatInstant(invitation.expires_us, fleet.zone()))}
        {#if invitation.message}<Prose text={invitation.message} />{/if}
      </p>
      <button class="btn" onclick={onclose}>{t.common.close}</button>
    </div>
  {:else}
    <Form label={t.join.invite} {submit} oncancel={onclose}>
      <Field label={t.common.name} placeholder="hub-2" required bind:value={name} />
      <Field
        label={t.hub.address}
        hint={t.hub.addressHint}
        placeholder="hub-2.example.com"
        required
        bind:value={address}
      />
      <label class="tick"><input type="checkbox" bind:checked={witness} />{t.hub.asWitness}</label>
    </Form>
  {/if}
</Dialog>
