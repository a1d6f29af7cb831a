<script lang="ts">
  import Field from '../../components/Field.svelte';
  import Form from '../../components/Form.svelte';
  import { api, ok } from '../../lib/api';
  import { router } from '../../lib/router.svelte';
  import { session } from '../../lib/session.svelte';
  import { t } from '../../texts';
  import NewPassword from '../accounts/NewPassword.svelte';
  import Entrance from './Entrance.svelte';

  let user = $state('');
  let password = $state('');

  async function submit() {
    await ok(api.POST('/welcome', { body: { link: location.hash.slice(1), user: user.trim(), password } }));
    await session.signIn(user, password);
    router.go('/', { replace: true });
  }
</script>

<Entrance title={t.welcome.title} text={t.welcome.text}>
  <Form label={t.accounts.create} {submit}>
    <Field label={t.common.userName} autocomplete="username" required autofocus bind:value={user} />
    <NewPassword label={t.common.password} bind:value={password} />
  </Form>
</Entrance>
