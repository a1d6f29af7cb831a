<script lang="ts">
  import { DropdownMenu } from 'bits-ui';
  import Icon from '../components/Icon.svelte';
  import Refusal from '../components/Refusal.svelte';
  import { Task } from '../lib/resource.svelte';
  import { session } from '../lib/session.svelte';
  import { takeSignOnRefusal } from '../lib/signOn';
  import GrantList from '../pages/accounts/GrantList.svelte';
  import OwnPassword from '../pages/accounts/OwnPassword.svelte';
  import OwnSecondFactor from '../pages/accounts/OwnSecondFactor.svelte';
  import OwnSignOn from '../pages/accounts/OwnSignOn.svelte';
  import { factorTexts } from '../pages/accounts/texts';
  import { t } from '../texts';

  import { mayOpen } from './routes';

  let changesPassword = $state(false);
  let showsFactor = $state(false);
  // Linking leads through the provider's pages, and back to here.
  const refusal = takeSignOnRefusal();
  let signOn = $state.raw<{ refusal?: string } | undefined>(refusal ? { refusal } : undefined);
  const signingOut = new Task();
</script>

{#snippet link(href: string, text: string)}
  {#if mayOpen(href)}<DropdownMenu.Item>
      {#snippet child({ props })}<a {...props} {href}>{text}</a>{/snippet}
    </DropdownMenu.Item>{/if}
{/snippet}

<DropdownMenu.Root>
  <DropdownMenu.Trigger class="btn quiet only" aria-label={t.frame.menu} title={t.frame.menu}>
    <Icon name="user" />
  </DropdownMenu.Trigger>
  <DropdownMenu.Portal>
    <DropdownMenu.Content class="menu" aria-label={t.frame.menu} align="end" sideOffset={8} preventScroll={false}>
      <DropdownMenu.Item disabled>
        <b>{session.user?.name}</b>
        {#if session.isHub}<div class="small weak"><GrantList grants={session.user?.grants ?? []} /></div>{/if}
      </DropdownMenu.Item>
      {@render link('/accounts', t.accounts.title)}
      {@render link('/alerts', t.alerts.title)}
      {@render link('/approvals', t.approvals.title)}
      {@render link('/audit', t.audit.title)}
      {#if session.isHub}
        <DropdownMenu.Item onSelect={() => (changesPassword = true)}>{t.accounts.changeOwnPassword}</DropdownMenu.Item>
        <DropdownMenu.Item onSelect={() => (showsFactor = true)}>{factorTexts.title}</DropdownMenu.Item>
      {/if}
      {#if session.about?.has_openid}
        <DropdownMenu.Item onSelect={() => (signOn = {})}>{t.signOn.title}</DropdownMenu.Item>
      {/if}
      <DropdownMenu.Item closeOnSelect={false} onSelect={() => signingOut.run(() => session.signOut())}>
        {t.frame.signOut}
        <Refusal error={signingOut.error} />
      </DropdownMenu.Item>
    </DropdownMenu.Content>
  </DropdownMenu.Portal>
</DropdownMenu.Root>
{#if changesPassword}<OwnPassword onclose={() => (changesPassword = false)} />{/if}
{#if showsFactor}<OwnSecondFactor onclose={() => (showsFactor = false)} />{/if}
{#if signOn}<OwnSignOn refusal={signOn.refusal} onclose={() => (signOn = undefined)} />{/if}
