<!-- @component Sets up a second factor, or replaces it. -->
<script lang="ts">
  import Copyable from '../../components/Copyable.svelte';
  import Field from '../../components/Field.svelte';
  import Form from '../../components/Form.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import { api, ok } from '../../lib/api';
  import { Resource } from '../../lib/resource.svelte';
  import { session } from '../../lib/session.svelte';
  import { t } from '../../texts';
  import { factorTexts } from './texts';

  let { replaces = false, oncancel }: { replaces?: boolean; oncancel?: () => void } = $props();
  const offer = new Resource(() => ok(api.POST('/session/second-factor')));
  const typed = $state({ code: '', password: '', old_code: '' });

  async function submit(secret: string) {
    const enrolled = await ok(api.PUT('/session/second-factor', { body: { ...typed, secret } }));
    session.recoveryCodes = enrolled.recovery_codes;
  }
</script>

<Loaded of={offer}>
  {#snippet children({ secret, qr_svg })}
    <Form label={replaces ? factorTexts.replace : factorTexts.confirm} submit={() => submit(secret)} {oncancel}>
      <p>{factorTexts.scan}</p>
      <img src="data:image/svg+xml,{encodeURIComponent(qr_svg)}" alt={factorTexts.qrCode} width="196" height="196" />
      <Copyable text={secret.replace(/.{4}(?=.)/g, '$& ')} />
      <Field
        label={factorTexts.newCode}
        inputmode="numeric"
        autocomplete="one-time-code"
        required
        bind:value={typed.code}
      />
      {#if replaces}<Field label={factorTexts.oldCode} required bind:value={typed.old_code} />{/if}
      <Field
        label={t.accounts.oldPassword}
        type="password"
        autocomplete="current-password"
        required
        bind:value={typed.password}
      />
      <p class="small soft">{replaces ? t.accounts.sessionsEnd : factorTexts.ends}</p>
    </Form>
  {/snippet}
</Loaded>
