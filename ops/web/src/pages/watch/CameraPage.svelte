<script lang="ts">
  import Head from '../../components/Head.svelte';
  import Icon from '../../components/Icon.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import OutOfSight from '../../components/OutOfSight.svelte';
  import { listCameras } from '../../lib/api';
  import { fleet } from '../../lib/fleet.svelte';
  import { href } from '../../lib/links';
  import { Resource } from '../../lib/resource.svelte';
  import { momentOf, sight } from '../../lib/sight.svelte';
  import { t } from '../../texts';
  import Multicast from './Multicast.svelte';
  import RtspAddresses from './RtspAddresses.svelte';

  let { site, camera }: { site: string; camera: string } = $props();

  const list = new Resource(() => listCameras(site), { everyMs: 10_000 });
  const info = $derived(list.value?.find((one) => one.camera === camera));
  // The list leaves out the cameras that a role lacks. For those, the time makes no difference.
  const footage = $derived(momentOf({ site, camera }, 0));
  const isForbidden = $derived(list.value && !info && sight.limitOn(footage)?.kind === 'camera');
  const isUnknown = $derived(list.value && !info && !isForbidden);
</script>

<main id="main">
  <Head
    trail={[[fleet.name(site), `/sites/${site}`]]}
    title={isUnknown ? t.rtsp.noSuchCamera(fleet.name(site), camera) : info?.name || camera}
  >
    {#snippet buttons()}
      {#if info}
        <a class="btn" href={href('/live', { site, camera })}><Icon name="live" />{t.live.title}</a>
        <a class="btn" href={href('/timeline', { site, camera })}><Icon name="timeline" />{t.timeline.title}</a>
      {/if}
    {/snippet}
  </Head>
  <Loaded of={list}>
    {#if info}
      <div class="parts watching">
        <RtspAddresses camera={info} />
        <Multicast cameras={[info]} />
      </div>
    {:else if isForbidden}<OutOfSight {footage} />{/if}
  </Loaded>
</main>
