<script lang="ts">
  import Banner from './frame/Banner.svelte';
  import Frame from './frame/Frame.svelte';
  import { router } from './lib/router.svelte';
  import { session } from './lib/session.svelte';
  import { takeTarget } from './lib/signOn';
  import FirstAccount from './pages/start/FirstAccount.svelte';
  import MustEnrol from './pages/start/MustEnrol.svelte';
  import RecoveryCodes from './pages/start/RecoveryCodes.svelte';
  import SignIn from './pages/start/SignIn.svelte';

  const REFRESH_MS = 3000;

  async function keepRefreshing() {
    await session.refresh();
    setTimeout(keepRefreshing, REFRESH_MS);
  }
  void keepRefreshing();

  $effect(() => {
    if (!session.user) return;
    const target = takeTarget();
    if (router.path === '/sign-in' || (router.path === '/' && target)) router.go(target ?? '/', { replace: true });
  });
</script>

{#if session.user === undefined}
  <Banner />
{:else if session.recoveryCodes}
  <RecoveryCodes codes={session.recoveryCodes} />
{:else if router.path === '/welcome'}
  <FirstAccount />
{:else if session.user?.must_enrol}
  <MustEnrol />
{:else if session.user}
  <Frame />
{:else}
  <SignIn />
{/if}
