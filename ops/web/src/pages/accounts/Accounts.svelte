<script lang="ts">
  import Confirm from '../../components/Confirm.svelte';
  import Head from '../../components/Head.svelte';
  import Icon from '../../components/Icon.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import { api, ok, type Schemas } from '../../lib/api';
  import { clock } from '../../lib/clock.svelte';
  import { href } from '../../lib/links';
  import { Resource } from '../../lib/resource.svelte';
  import { session } from '../../lib/session.svelte';
  import { LOCAL_ZONE, formatDate } from '../../lib/time';
  import { t } from '../../texts';
  import BindDialog from './BindDialog.svelte';
  import GrantList from './GrantList.svelte';
  import RemovalDialog from './RemovalDialog.svelte';
  import { factorTexts } from './texts';
  import TokenDialog from './TokenDialog.svelte';
  import UserDialog from './UserDialog.svelte';

  const users = new Resource(() => ok(api.GET('/users')), { everyMs: 10_000 });
  const tokens = new Resource(() => ok(api.GET('/tokens')), { everyMs: 10_000 });
  let editing = $state.raw<Schemas['UserView'] | 'new user' | 'new token'>();
  /** An auditor only reads. */
  const mayChange = $derived(session.may('administer'));
  let binding = $state<string>();
  let removing = $state.raw<{ kind: 'user' | 'token'; name: string }>();

  const unbind = (user: string) =>
    ok(api.DELETE('/users/{user}/identity', { params: { path: { user } } })).then(users.reload);
  const resetFactor = (user: string) =>
    ok(api.DELETE('/users/{user}/second-factor', { params: { path: { user } } })).then(users.reload);

  function onclose() {
    void users.reload();
    void tokens.reload();
    editing = binding = removing = undefined;
  }
</script>

{#snippet remove(kind: 'user' | 'token', name: string)}
  <button class="btn quiet" aria-label={t.common.removeOf(name)} onclick={() => (removing = { kind, name })}>
    {t.common.remove}
  </button>
{/snippet}

<main id="main">
  <Head title={t.accounts.title}>
    <p>{t.accounts.text} <a href="/audit">{t.audit.title}</a></p>
    {#snippet buttons()}{#if mayChange}<button class="btn primary" onclick={() => (editing = 'new user')}>
          <Icon name="plus" />{t.accounts.add}
        </button>{/if}{/snippet}
  </Head>
  <Loaded of={users}>
    {#snippet children(list)}
      <table class="list">
        <thead><tr><th class="c-first">{t.common.userName}</th><th>{t.accounts.rights}</th><td></td></tr></thead>
        <tbody>
          {#each list.users as account (account.user)}
            {const { user } = $derived(account)}
            <tr>
              <td>
                <b>{user}</b>
                {#if user === session.user?.name}<span class="weak">{t.accounts.you}</span>{/if}
                {#if session.about?.has_openid || account.identity}
                  <div class="small weak" title={account.identity?.issuer}>
                    {t.signOn.waysIn(account.has_password, account.identity?.subject)}
                  </div>
                {/if}
                {#if account.second_factor}<div class="small weak">{factorTexts.has}</div>{/if}
              </td>
              <td><GrantList grants={account.grants} /></td>
              <td class="buttons">
                <a class="btn quiet" href={href('/audit', { who: user })}>{t.accounts.activity}</a>
                {#if mayChange}
                  <button class="btn quiet" aria-label={t.common.editOf(user)} onclick={() => (editing = account)}>
                    {t.common.edit}
                  </button>
                  {#if session.about?.has_openid}
                    <button class="btn quiet" aria-label={t.signOn.bindOf(user)} onclick={() => (binding = user)}>
                      {t.signOn.bind}
                    </button>
                  {/if}
                  {#if account.identity}
                    <Confirm
                      label={t.signOn.unbind}
                      title={t.signOn.unbindOf(user)}
                      text={t.signOn.unbindText(account.has_password)}
                      run={() => unbind(user)}
                    />
                  {/if}
                  {#if account.second_factor}
                    <Confirm
                      label={factorTexts.reset}
                      title={factorTexts.resetOf(user)}
                      text={factorTexts.resetText}
                      run={() => resetFactor(user)}
                    />
                  {/if}
                  {@render remove('user', user)}
                {/if}
              </td>
            </tr>
          {/each}
        </tbody>
      </table>
    {/snippet}
  </Loaded>

  <section class="stack">
    <div class="row">
      <h2>{t.accounts.tokens}</h2>
      {#if mayChange}<button class="btn far" onclick={() => (editing = 'new token')}>
          <Icon name="plus" />{t.accounts.addToken}
        </button>{/if}
    </div>
    <Loaded of={tokens}>
      {#snippet children(list)}
        {#if list.tokens.length}
          <table class="list">
            <thead>
              <tr>
                <th class="c-first">{t.common.name}</th><th>{t.accounts.rights}</th><th>{t.accounts.createdBy}</th><th>
                  {t.accounts.expires}
                </th><td></td>
              </tr>
            </thead>
            <tbody>
              {#each list.tokens as { name, grants, posts_events, created_by, expires_us } (name)}
                <tr>
                  <td><b>{name}</b></td>
                  <td><GrantList {grants} postsEvents={posts_events} /></td>
                  <td data-label={t.accounts.createdBy}>{created_by}</td>
                  <td data-label={t.accounts.expires}>
                    {expires_us < clock.tickUs ? t.bar.expired : formatDate(expires_us, LOCAL_ZONE)}
                  </td>
                  <td class="buttons">
                    {#if mayChange}{@render remove('token', name)}{/if}
                  </td>
                </tr>
              {/each}
            </tbody>
          </table>
        {:else}<p class="soft">{t.accounts.noTokens}</p>{/if}
      {/snippet}
    </Loaded>
  </section>
</main>

{#if editing === 'new token'}
  <TokenDialog {onclose} />
{:else if removing}
  <RemovalDialog {...removing} {onclose} />
{:else if binding}
  <BindDialog user={binding} {onclose} />
{:else if editing}
  <UserDialog account={editing === 'new user' ? undefined : editing} {onclose} />
{/if}
