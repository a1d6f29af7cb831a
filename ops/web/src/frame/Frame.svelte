<!-- @component Everything that a signed-in user sees. -->
<script lang="ts">
  import AlarmWatch from '../events/AlarmWatch.svelte';
  import { fleet } from '../lib/fleet.svelte';
  import { keepFocus } from '../lib/focus';
  import { isShortcut } from '../lib/keys';
  import { problems } from '../lib/problems.svelte';
  import { router } from '../lib/router.svelte';
  import { session } from '../lib/session.svelte';
  import { sight } from '../lib/sight.svelte';
  import { t } from '../texts';
  import Banner from './Banner.svelte';
  import DeadEnd from './DeadEnd.svelte';
  import TopBar from './TopBar.svelte';

  import { loadUnjoinedSite, mayOpen, resolve, type Route } from './routes';

  const route = $derived(resolve(router.path));
  const title = $derived(route?.params.site ? fleet.name(route.params.site) : (route?.title ?? t.frame.notFound));

  $effect(() => fleet.follow(session.isHub));
  $effect(() => sight.follow());
  $effect(keepFocus);
  $effect(() => (session.isLiveOnly ? session.keepSignedIn() : undefined));
  $effect(() => {
    if (fleet.sites) void problems.reload();
  });
  $effect(() => () => (problems.value = undefined));

  $effect.pre(() => {
    if (router.path === '/' && session.isShopkeeper)
      router.go(`/live?site=${fleet.sites?.[0].site}`, { replace: true });
  });

  function moveThroughRows(event: KeyboardEvent) {
    const step = { j: 1, k: -1 }[event.key];
    if (!step || !isShortcut(event)) return;
    const rows = [...document.querySelectorAll<HTMLElement>('.goes .name')];
    rows[rows.indexOf(document.activeElement as HTMLElement) + step]?.focus();
  }
</script>

<svelte:head><title>{title} · Holdfast</title></svelte:head>
<svelte:window onkeydown={moveThroughRows} />

{#snippet page(load: Route['load'], params: Record<string, string>)}
  {#await load() then { default: Page }}
    <Page {...params} />
  {:catch}
    <DeadEnd title={t.frame.notLoaded} text={t.frame.reload} />
  {/await}
{/snippet}

<a class="skip" href="#main">{t.frame.skip}</a>
<TopBar />
<Banner />
{#if session.maySomewhere('watch')}<AlarmWatch />{/if}
<p class="only-read" aria-live="polite">{title}</p>
<div class={{ stale: session.silentSinceUs || fleet.error }}>
  {#if !route}
    <DeadEnd title={t.frame.notFound} />
  {:else if !fleet.sites}
    <main id="main"><p class="pending" role="status">{t.common.loading}</p></main>
  {:else if route.params.site && fleet.isUnjoined(route.params.site)}
    {#key route}{@render page(loadUnjoinedSite, route.params)}{/key}
  {:else if route.params.site && !fleet.get(route.params.site)}
    <DeadEnd title={t.frame.noSuchSite(route.params.site)} />
  {:else if !mayOpen(router.path)}
    <DeadEnd title={t.frame.forbidden} text={t.frame.askAdministrator} />
  {:else}
    {#key route}{@render page(route.load, route.params)}{/key}
  {/if}
</div>
{#if sight.asking}
  {#await import('../pages/approvals/AskDialog.svelte') then { default: AskDialog }}
    <AskDialog footage={sight.asking} onclose={() => (sight.asking = undefined)} ondone={sight.reload} />
  {/await}
{/if}
