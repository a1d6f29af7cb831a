<script lang="ts">
  import { SvelteSet } from 'svelte/reactivity';
  import Icon from '../components/Icon.svelte';
  import Loaded from '../components/Loaded.svelte';
  import AlarmList from '../events/AlarmList.svelte';
  import { alarms, keyOfAlarm } from '../events/alarms.svelte';
  import SoundSwitch from '../events/SoundSwitch.svelte';
  import { API, listCameras, type Schemas } from '../lib/api';
  import { clock } from '../lib/clock.svelte';
  import { fleet } from '../lib/fleet.svelte';
  import { splitList } from '../lib/format';
  import { href } from '../lib/links';
  import { recall, remember } from '../lib/remembered';
  import { Resource } from '../lib/resource.svelte';
  import { router } from '../lib/router.svelte';
  import { MINUTE, SECOND } from '../lib/time';
  import { watching } from '../lib/watching.svelte';
  import { LiveConnection } from '../player/live-connection';
  import type { LiveView } from '../player/live-view.svelte';
  import LiveTile from '../player/LiveTile.svelte';
  import Pager from '../player/Pager.svelte';
  import SiteOptions from '../player/SiteOptions.svelte';
  import WallDialog from '../player/WallDialog.svelte';
  import { t } from '../texts';
  import AlarmView from './alarms/AlarmView.svelte';
  import { ChosenAlarm } from './alarms/chosen.svelte';

  const SIZES = [1, 4, 9, 16];
  const TAKEN_SHOWN_MS = 10_000;

  // The address describes the whole wall, so a bookmark saves it.
  const site = $derived(router.query.get('site') ?? '');
  const list = new Resource(() => listCameras(site || undefined), { everyMs: 60_000 });
  // The cameras of a site that the hub hasn't heard from yet look like removed ones, and must not disappear.
  const available = $derived.by(() => {
    const all = list.value ?? [];
    const reporting = new Set(all.filter((one) => one.state !== 'not configured').map((one) => one.site));
    return all.filter((one) => one.state !== 'not configured' || !reporting.has(one.site));
  });
  const idOf = ({ site, camera }: Schemas['Camera']) => `${site}/${camera}`;
  const byId = $derived(new Map(available.map((one) => [idOf(one), one])));
  const chosen = $derived(
    [
      ...new Set(splitList(router.query.get('cameras') ?? recall<string>('localStorage', `wall of ${site}`) ?? '')),
    ].filter((id) => byId.has(id)),
  );
  const enlarged = $derived(
    available.find((one) => [one.camera, idOf(one)].includes(router.query.get('camera') ?? '')),
  );
  const cameras = $derived(
    chosen.length && (!enlarged || chosen.includes(idOf(enlarged))) ? chosen.map((id) => byId.get(id)!) : available,
  );
  const named = $derived(enlarged ? cameras.indexOf(enlarged) : -1);
  const fitting = $derived(SIZES.find((n) => n >= cameras.length) ?? 9);
  const size = $derived(enlarged ? 1 : (SIZES.find((n) => n === Number(router.query.get('tiles'))) ?? fitting));
  const wanted = $derived(
    enlarged ? named : Math.max(0, Math.min(Number(router.query.get('first')) || 0, cameras.length - 1)),
  );
  const first = $derived(wanted - (wanted % size));
  const small = $derived(size > 4);

  const opened = new ChosenAlarm(() => alarms.open.filter((alarm) => !site || alarm.site === site), { onlyNew: true });
  const views = new SvelteSet<LiveView>();
  const sources = $derived([...views].flatMap((view) => view.source ?? []));
  const large = $derived(size === 1 ? cameras.at(first) : undefined);
  let isChoosing = $state(false);
  let wall = $state<HTMLElement>();
  let visibilityState = $state(document.visibilityState);
  let connection = $state.raw<LiveConnection>();

  $effect(() => {
    if (visibilityState === 'hidden') return;
    const socket = new LiveConnection(() => new WebSocket(`${location.origin.replace('http', 'ws')}${API}/live`));
    connection = socket;
    return () => socket.close();
  });

  $effect(() => {
    if (list.value) watching.note(large?.site ?? site, large?.camera);
  });

  // A wall that nobody touches gets its room back once another guard has taken the alarm.
  const isTaken = $derived(!!opened.alarm?.acknowledged);
  $effect(() => {
    if (!isTaken) return;
    const timer = setTimeout(() => opened.choose(), TAKEN_SHOWN_MS);
    return () => clearTimeout(timer);
  });

  function choose(ids: string[]) {
    remember('localStorage', `wall of ${site}`, ids.join());
    router.setQuery({ cameras: ids, first: null, tiles: null });
  }

  function press(camera: Schemas['Camera']) {
    const at = Math.round(clock.nowUs()) - 10 * SECOND;
    if (large)
      router.go(href('/timeline', { site: camera.site, camera: camera.camera, at, span: 10 * MINUTE, play: 1 }));
    else router.go(href('/live', { ...Object.fromEntries(router.query), camera: site ? camera.camera : idOf(camera) }));
  }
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
        <button
          class="btn"
          aria-pressed={tiles === size}
          onclick={() => router.setQuery({ tiles, first, camera: null })}
        >
          {tiles}
        </button>
      {/each}
    </div>
    <Pager
      {first}
      {size}
      total={cameras.length}
      onchange={(first) => router.setQuery(enlarged ? { camera: idOf(cameras[first]) } : { first, tiles: size })}
    />
    {#if large}<button class="btn" onclick={() => press(large)}><Icon name="back" />{t.live.replay}</button>{/if}
    {#if enlarged}<button class="btn" onclick={() => router.setQuery({ camera: null })}>{t.live.wall}</button>
    {:else if available.length > 1}<button class="btn" onclick={() => (isChoosing = true)}>{t.live.choose}</button>{/if}
    <span class="soft small hide" role="status">
      {#if views.size}{t.live.summary(
          sources.length,
          views.size,
          sources.filter((one) => one.recorder === 'standby').length,
          sources.filter((one) => one.recorder === 'partner').length,
        )}{/if}
    </span>
    <span class="far"><SoundSwitch /></span>
    {#if document.fullscreenEnabled && !large}
      <button class="btn quiet" aria-label={t.live.fullScreen} onclick={() => wall?.requestFullscreen()}>
        <Icon name="full" /><span class="hide">{t.live.fullScreen}</span>
      </button>
    {/if}
  </div>
  <div class="monitor" bind:this={wall}>
    <AlarmList {site} zone={fleet.zone(site)} onopen={(alarm) => opened.choose(alarm)} />
    <div class="watched">
      <Loaded of={list}>
        <div class="wall" data-n={size}>
          {#each cameras.slice(first, first + size) as camera (idOf(camera))}
            <LiveTile
              of={camera}
              {connection}
              {small}
              large={!!large}
              onpress={() => press(camera)}
              zone={fleet.zone(site)}
              {views}
              alarm={alarms.of(camera.site, camera.camera)}
            />
          {:else}
            <p class="soft">{t.live.noCameras(site && fleet.name(site))}</p>
          {/each}
        </div>
      </Loaded>
      {#if opened.alarm}
        {#key keyOfAlarm(opened.alarm)}<AlarmView alarm={opened.alarm} onclose={() => opened.choose()} />{/key}
      {/if}
    </div>
  </div>
</main>

{#if isChoosing}
  {const nameOf = (one: Schemas['Camera']) => (site ? '' : `${fleet.name(one.site)}, `) + (one.name || one.camera)}
  <WallDialog
    names={new Map(available.map((one) => [idOf(one), nameOf(one)]))}
    {chosen}
    onchange={choose}
    onclose={() => (isChoosing = false)}
  />
{/if}
