<script lang="ts">
  import { SvelteSet } from 'svelte/reactivity';
  import Icon from '../components/Icon.svelte';
  import Loaded from '../components/Loaded.svelte';
  import AlarmList from '../events/AlarmList.svelte';
  import { Alarms } from '../events/alarms.svelte';
  import { API, listCameras } from '../lib/api';
  import { fleet } from '../lib/fleet.svelte';
  import { href } from '../lib/links';
  import { Resource } from '../lib/resource.svelte';
  import { router } from '../lib/router.svelte';
  import { LiveConnection } from '../player/live-connection';
  import type { LiveView } from '../player/live-view.svelte';
  import LiveTile from '../player/LiveTile.svelte';
  import Pager from '../player/Pager.svelte';
  import SiteOptions from '../player/SiteOptions.svelte';
  import { t } from '../texts';

  const SIZES = [1, 4, 9, 16];

  // The address describes the whole wall, so a bookmark saves it.
  const site = $derived(router.query.get('site') ?? '');
  const list = new Resource(() => listCameras(site || undefined), { everyMs: 60_000 });
  // The cameras of a site that the hub hasn't heard from yet look like removed ones, and must not disappear.
  const cameras = $derived.by(() => {
    const all = list.value ?? [];
    const reporting = new Set(all.filter((one) => one.state !== 'not configured').map((one) => one.site));
    return all.filter((one) => one.state !== 'not configured' || !reporting.has(one.site));
  });
  const named = $derived(cameras.findIndex((one) => one.camera === router.query.get('camera')));
  const fitting = $derived(named >= 0 ? 1 : (SIZES.find((n) => n >= cameras.length) ?? 9));
  const size = $derived(SIZES.find((n) => n === Number(router.query.get('tiles'))) ?? fitting);
  const wanted = $derived(Math.max(0, named, Math.min(Number(router.query.get('first')) || 0, cameras.length - 1)));
  const first = $derived(wanted - (wanted % size));
  const small = $derived(size > 4);

  const alarms = new Alarms(() => site);
  const views = new SvelteSet<LiveView>();
  const sources = $derived([...views].flatMap((view) => view.source ?? []));
  let wall = $state<HTMLElement>();
  let visibilityState = $state(document.visibilityState);
  let connection = $state.raw<LiveConnection>();

  $effect(() => {
    if (visibilityState === 'hidden') return;
    const opened = new LiveConnection(() => new WebSocket(`${location.origin.replace('http', 'ws')}${API}/live`));
    connection = opened;
    return () => opened.close();
  });
</script>

<svelte:document bind:visibilityState />

<main id="main" class="live">
  <div class="row walls">
    <h1 class="only-read">{t.live.title}</h1>
    <select
      aria-label={t.timeline.site}
      value={site}
      onchange={(event) => router.go(href('/live', { site: event.currentTarget.value }))}
    >
      <option value="">{t.live.allSites}</option>
      <SiteOptions />
    </select>
    <div class="set" role="group" aria-label={t.live.tiles}>
      {#each SIZES as tiles}
        <button class="btn" aria-pressed={tiles === size} onclick={() => router.setQuery({ tiles })}>{tiles}</button>
      {/each}
    </div>
    <Pager
      {first}
      {size}
      total={cameras.length}
      onchange={(first) => router.setQuery({ first, tiles: size, camera: null })}
    />
    <span class="soft small hide" role="status">
      {#if views.size}{t.live.summary(
          sources.length,
          views.size,
          sources.filter((one) => one.recorder === 'standby').length,
          sources.filter((one) => one.recorder === 'partner').length,
        )}{/if}
    </span>
    {#if document.fullscreenEnabled}
      <button class="btn quiet far" aria-label={t.live.fullScreen} onclick={() => wall?.requestFullscreen()}>
        <Icon name="full" /><span class="hide">{t.live.fullScreen}</span>
      </button>
    {/if}
  </div>
  <AlarmList {alarms} {cameras} {site} zone={fleet.zone(site)} />
  <Loaded of={list}>
    <div class="wall" data-n={size} bind:this={wall}>
      {#each cameras.slice(first, first + size) as camera (`${camera.site}/${camera.camera}`)}
        <LiveTile
          of={camera}
          {connection}
          {small}
          zone={fleet.zone(site)}
          {views}
          alarm={alarms.of(camera.site, camera.camera)}
        />
      {:else}
        <p class="soft">{t.live.noCameras(site && fleet.name(site))}</p>
      {/each}
    </div>
  </Loaded>
</main>
