<!-- @component Links one's own account to single sign-on, or unlinks it. -->
<script lang="ts">
  import Dialog from '../../components/Dialog.svelte';
  import Field from '../../components/Field.svelte';
  import Form from '../../components/Form.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import Refusal from '../../components/Refusal.svelte';
  import { api, ok } from '../../lib/api';
  import { Resource } from '../../lib/resource.svelte';
  import { t } from '../../texts';

  let { refusal, onclose }: { refusal?: string; onclose: () => void } = $props();
  const own = new Resource(() => ok(api.GET('/session/identity')));
  let password = $state('');

  async function link() {
    const { url } = await ok(api.POST('/session/identity', { body: { password } }));
    location.assign(url);
  }

  async function unlink() {
    await ok(api.DELETE('/session/identity'));
    location.assign('/');
  }
</script>

<Dialog title={t.signOn.title} {onclose}>
  {#if refusal}<Refusal error={{ message: refusal }} />{/if}
  <Loaded of={own}>
    {#snippet children({ identity, has_password })}
      {#if identity}<p>{t.signOn.linkedTo(identity.subject, identity.issuer)}</p>{/if}
      {#if !has_password}
        <p class="soft">{t.signOn.onlyWayIn}</p>
        <div class="row"><button class="btn" onclick={onclose}>{t.common.cancel}</button></div>
      {:else if identity}
        <Form label={t.signOn.unlink} submit={unlink} oncancel={onclose}>
          <p class="small soft">{t.signOn.unlinkText}</p>
        </Form>
      {:else}
        <Form label={t.signOn.link} submit={link} oncancel={onclose}>
          <p>{t.signOn.linkText}</p>
          <Field
            label={t.accounts.oldPassword}
            type="password"
            autocomplete="current-password"
            required
            bind:value={password}
          />
        </Form>
      {/if}
    {/snippet}
  </Loaded>
</Dialog>
