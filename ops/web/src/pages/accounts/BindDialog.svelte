<!-- @component Binds an account to a user of the OpenID provider. -->
<script lang="ts">
  import Dialog from '../../components/Dialog.svelte';
  import Field from '../../components/Field.svelte';
  import Form from '../../components/Form.svelte';
  import { api, ok } from '../../lib/api';
  import { t } from '../../texts';

  let { user, onclose }: { user: string; onclose: () => void } = $props();
  let subject = $state('');

  async function submit() {
    await ok(api.PUT('/users/{user}/identity', { params: { path: { user } }, body: { subject: subject.trim() } }));
    onclose();
  }
</script>

<Dialog title={t.signOn.bindOf(user)} {onclose}>
  <Form label={t.signOn.bind} {submit} oncancel={onclose}>
    <p>{t.signOn.bindText}</p>
    <Field label={t.signOn.subject} hint={t.signOn.subjectHint} required bind:value={subject} />
  </Form>
</Dialog>
