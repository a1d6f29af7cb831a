<script lang="ts">
  import Head from '../../components/Head.svelte';
  import Icon from '../../components/Icon.svelte';
  import Loaded from '../../components/Loaded.svelte';
  import Prose from '../../components/Prose.svelte';
  import { api, listCameras, ok } from '../../lib/api';
  import { fleet } from '../../lib/fleet.svelte';
  import { href } from '../../lib/links';
  import { Resource } from '../../lib/resource.svelte';
  import { session } from '../../lib/session.svelte';
  import { t } from '../../texts';
  import HubRetention from './HubRetention.svelte';
  import Motion from './Motion.svelte';
  import RecordingHours from './RecordingHours.svelte';
  import SiteRetention from './SiteRetention.svelte';
  import Sound from './Sound.svelte';

  let { site, camera }: { site: string; camera: string } = $props();

  const REFRESH = { everyMs: 2000 };
  const params = $derived({ path: { site } });
  const catalog = new Resource(() => ok(api.GET('/sites/{site}/camera-settings', { params })), REFRESH);
  const view = new Resource(
    () => (session.isHub ? ok(api.GET('/sites/{site}/settings', { params })) : undefined),
    REFRESH,
  );
  const recorded = new Resource(() => listCameras(site), REFRESH);
  const configured = $derived(catalog.value?.cameras.find(({ id }) => id === camera));
  const info = $derived(recorded.value?.find((one) => one.camera === camera));
  const isInFile = $derived(!configured?.settings || configured.overridden);
  const delivery = $derived(view.value?.delivery);
</script>

<main id="main" class="settings">
  <Loaded of={catalog}>
    <Head
      trail={[
        [fleet.name(site), `/sites/${site}`],
        [t.cameras.title, `/sites/${site}/cameras`],
      ]}
      title={configured
        ? t.cameraSettings.linkOf(configured.name || camera)
        : t.rtsp.noSuchCamera(fleet.name(site), camera)}
    >
      {#if configured && delivery}
        <p class={{ bad: delivery.state === 'rejected' }} role="status">
          {t.settings.delivery[delivery.state]}
          <Prose text={delivery.detail} />
        </p>
      {:else if !session.isHub}<p>{t.cameraSettings.onlyAtHub}</p>{/if}
      {#snippet buttons()}
        {#if info}
          <a class="btn" href={href('/live', { site, camera })}><Icon name="live" />{t.live.title}</a>
          <a class="btn" href={href('/timeline', { site, camera })}><Icon name="timeline" />{t.timeline.title}</a>
        {/if}
      {/snippet}
    </Head>
    {#if configured}
      {#if isInFile && session.isHub}<p class="preview">{t.cameraSettings.inFile}</p>{/if}
      {#key `${site}/${camera}`}
        {#if session.isHub}
          <Loaded of={view}>
            {#snippet children(value)}
              <div class="split">
                <div class="watching">
                  <Motion {site} {camera} {info} view={value} {isInFile} reload={view.reload} />
                </div>
                <div class="parts">
                  <Sound {site} camera={configured} {isInFile} reload={catalog.reload} />
                  {#if !isInFile}<RecordingHours {site} {camera} view={value} reload={view.reload} />{/if}
                  <SiteRetention {site} {camera} view={value} reload={view.reload} />
                  <HubRetention {site} {camera} />
                </div>
              </div>
            {/snippet}
          </Loaded>
        {:else}<Sound {site} camera={configured} {isInFile} reload={catalog.reload} />{/if}
      {/key}
    {/if}
  </Loaded>
</main>
