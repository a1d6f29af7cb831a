<!-- @component Edits an account, or creates one. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import Dialog from '../../components/Dialog.svelte';
  import Field from '../../components/Field.svelte';
  import Form from '../../components/Form.svelte';
  import { api, ok, type Schemas } from '../../lib/api';
  import { session } from '../../lib/session.svelte';
  import { t } from '../../texts';
  import GrantFields from './GrantFields.svelte';
  import NewPassword from './NewPassword.svelte';

  import { fromDraft, toDraft } from './grants';

  let { account, onclose }: { account?: Schemas['UserView']; onclose: () => void } = $props();
  let user = $state('');
  let password = $state('');
  let drafts = $state(untrack(() => account?.grants.map(toDraft) ?? [toDraft()]));

  async function submit() {
    const grants = drafts.map(fromDraft);
    if (account) {
      const params = { path: { user: account.user } };
      await ok(api.PUT('/users/{user}/grants', { params, body: grants }));
      if (password) await ok(api.PUT('/users/{user}/password', { params, body: { password } }));
    } else {
      await ok(api.POST('/users', { body: { user: user.trim(), password: password || undefined, grants } }));
    }
    onclose();
  }
</script>

<Dialog title={account ? t.common.editOf(account.user) : t.accounts.add} {onclose}>
  <Form label={account ? t.common.save : t.accounts.create} {submit} oncancel={onclose}>
    {#if account}
      <NewPassword label={t.accounts.newPassword} ifEmpty={t.common.keepPassword} bind:value={password} />
    {:else}
      <Field label={t.common.userName} required bind:value={user} />
      <NewPassword
        label={t.common.password}
        ifEmpty={session.about?.has_openid ? t.accounts.openIdOnly : ''}
        bind:value={password}
      />
    {/if}
    <GrantFields bind:drafts />
  </Form>
</Dialog>
