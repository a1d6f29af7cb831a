<script lang="ts">
  import Copyable from '../../components/Copyable.svelte';
  import Field from '../../components/Field.svelte';
  import Form from '../../components/Form.svelte';
  import Refusal from '../../components/Refusal.svelte';
  import { API } from '../../lib/api';
  import { router } from '../../lib/router.svelte';
  import { session } from '../../lib/session.svelte';
  import { keepTarget, takeSignOnRefusal } from '../../lib/signOn';
  import { t } from '../../texts';
  import { factorTexts } from '../accounts/texts';
  import Entrance from './Entrance.svelte';

  // The demo's link fills in the form. It is never submitted unasked: a link could sign somebody into a foreign account.
  const offered = new URLSearchParams(location.hash.slice(1));
  let user = $state(offered.get('user') ?? '');
  let password = $state(offered.get('password') ?? '');
  let code = $state('');
  let needsCode = $state(false);

  async function submit() {
    needsCode = !(await session.signIn(user, password, code || undefined));
  }

  // Except that of `holdfast try`, whose hub is on loopback. Only an administrator can give another hub this account.
  if (offered.get('user') === 'try' && location.origin.startsWith('http://127.0.0.1:')) {
    router.go(location.pathname, { replace: true });
    // If it fails, the form is there to say why.
    submit().catch(() => undefined);
  }

  const refused = router.query.get('refused');
  const reason = takeSignOnRefusal();
  const text = $derived(session.hasExpired ? t.signIn.expired : session.isHub ? undefined : t.signIn.atSite);
</script>

<Entrance title={t.signIn.title} {text}>
  {#if refused}<Refusal error={{ message: refused === '403' ? t.signIn.noAccount : t.signIn.providerFailed }} />{/if}
  {#if reason}<p class="small soft">{reason}</p>{/if}
  {#if session.about?.is_new}
    <div class="stack">
      <p class="soft">{t.signIn.isNew}</p>
      <Copyable text="sudo holdfast admin link" />
    </div>
  {/if}
  {#if session.about?.has_openid}<a class="btn primary" href="{API}/openid/sign-in" onclick={keepTarget}>
      {t.signIn.openId}
    </a>{/if}
  <Form label={t.signIn.title} primary={!session.about?.has_openid} {submit}>
    <Field label={t.common.userName} autocomplete="username" required autofocus bind:value={user} />
    <Field
      label={session.isHub ? t.common.password : t.site.accessCode}
      type="password"
      autocomplete="current-password"
      required
      bind:value={password}
    />
    {#if needsCode}
      <Field
        label={factorTexts.code}
        hint={factorTexts.codeHint}
        autocomplete="one-time-code"
        required
        {@attach (input: HTMLElement) => input.focus()}
        bind:value={code}
      />
    {/if}
  </Form>
</Entrance>
