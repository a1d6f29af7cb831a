<!-- @component A camera's recording from a time on, or without one its live picture. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import Time from '../../components/Time.svelte';
  import { API, listCameras } from '../../lib/api';
  import { fleet } from '../../lib/fleet.svelte';
  import { href } from '../../lib/links';
  import { Resource } from '../../lib/resource.svelte';
  import { router } from '../../lib/router.svelte';
  import { SECOND } from '../../lib/time';
  import { LiveConnection } from '../../player/live-connection';
  import LiveTile from '../../player/LiveTile.svelte';
  import { t } from '../../texts';
  import Footage from '../masking/Footage.svelte';

  let { site, camera, from }: { site: string; camera: string; from?: number } = $props();

  const LENGTH = 30 * SECOND;
  const zone = $derived(fleet.zone(site));
  const list = new Resource(() => listCameras(site));
  const info = $derived(list.value?.find((one) => one.camera === camera));
  // On a thin line, only the small stream is at the hub at once.
  const stream = $derived(info?.streams.some((one) => one.stream === 'sub') ? 'sub' : undefined);
  const isLive = $derived(from === undefined);
  let at = $state(untrack(() => from ?? 0));
  let playing = $state(true);
  let connection = $state.raw<LiveConnection>();

  $effect(() => {
    if (!isLive) return;
    const opened = new LiveConnection(() => new WebSocket(`${location.origin.replace('http', 'ws')}${API}/live`));
    connection = opened;
    return () => opened.close();
  });
</script>

{#if !info}
  <span class="picture still" aria-busy={!list.value && !list.error}></span>
{:else if from === undefined}
  {const onpress = () => router.go(href('/live', { site, camera }))}
  <LiveTile of={info} {connection} small large={false} {onpress} {zone} views={new Set()} />
{:else}
  <Footage {site} {camera} {stream} end={from + LENGTH} waits bind:at bind:playing>
    <span class="caption">
      <button class="btn" onclick={() => ([at, playing] = [from, true])}>{t.alarms.again}</button>
      <Time us={at} {zone} />
    </span>
  </Footage>
{/if}
