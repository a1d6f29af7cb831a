<script lang="ts">
  import Icon from '../components/Icon.svelte';
  import Refusal from '../components/Refusal.svelte';
  import { Task } from '../lib/resource.svelte';
  import { session } from '../lib/session.svelte';
  import GrantList from '../pages/accounts/GrantList.svelte';
  import OwnPassword from '../pages/accounts/OwnPassword.svelte';
  import { t } from '../texts';

  import { mayOpen } from './routes';

  let menu: HTMLElement;
  let changesPassword = $state(false);
  const signingOut = new Task();
  const close = () => menu.hidePopover();
</script>

<button class="btn quiet only" popovertarget="user-menu" aria-label={t.frame.menu} title={t.frame.menu}>
  <Icon name="user" />
</button>
<div id="user-menu" class="menu" popover bind:this={menu}>
  <div>
    <b>{session.user?.name}</b>
    {#if session.isHub}<div class="small weak"><GrantList grants={session.user?.grants ?? []} /></div>{/if}
  </div>
  {#if mayOpen('/accounts')}<a href="/accounts" onclick={close}>{t.accounts.title}</a>{/if}
  {#if mayOpen('/audit')}<a href="/audit" onclick={close}>{t.audit.title}</a>{/if}
  {#if session.isHub}<button onclick={() => (changesPassword = true)}>{t.accounts.changeOwnPassword}</button>{/if}
  <button onclick={() => signingOut.run(() => session.signOut())}>{t.frame.signOut}</button>
  <Refusal error={signingOut.error} />
</div>
{#if changesPassword}<OwnPassword onclose={() => (changesPassword = false)} />{/if}
