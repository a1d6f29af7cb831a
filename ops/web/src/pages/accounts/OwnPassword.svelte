<script lang="ts">
  import Dialog from '../../components/Dialog.svelte';
  import Field from '../../components/Field.svelte';
  import Form from '../../components/Form.svelte';
  import { api, ok } from '../../lib/api';
  import { session } from '../../lib/session.svelte';
  import { t } from '../../texts';
  import NewPassword from './NewPassword.svelte';

  let { onclose }: { onclose: () => void } = $props();
  const body = $state({ old: '', new: '' });

  async function submit() {
    const { user } = await ok(api.PUT('/session/password', { body }));
    if (!(await session.signIn(user, body.new))) await session.refresh();
    onclose();
  }
</script>

<Dialog title={t.accounts.changeOwnPassword} {onclose}>
  <Form label={t.common.save} {submit} oncancel={onclose}>
    <Field
      label={t.accounts.oldPassword}
      type="password"
      autocomplete="current-password"
      required
      bind:value={body.old}
    />
    <NewPassword label={t.accounts.newPassword} bind:value={body.new} />
    <p class="small soft">{t.accounts.sessionsEnd}</p>
  </Form>
</Dialog>
